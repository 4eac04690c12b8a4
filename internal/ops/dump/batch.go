package dump

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/quorate/quorate"
)

// A batch of calls is sent when it reaches one of these sizes. It takes the leader less than a tenth of a second.
const (
	batchCallsMax    = 256
	batchBytesMax    = 512 << 10
	batchElementsMax = 4096
)

// importer is one import. It stores items, which are objects of a text or keys of another store, in their order and
// in batches.
type importer struct {
	Cluster
	Options
	ctx    context.Context
	report Report

	// batch has the calls that are not sent yet. bytes and elements are the sums of their sizes.
	batch           []queued
	bytes, elements int
	// refused is true if the cluster refused the last call of the previous batch, and its item was skipped.
	refused bool
	// stopped is the error that has ended the import. No call is sent after it.
	stopped error
	// skippedKey is a collection whose first line was skipped, or nil. Its later lines are skipped too, because they
	// would add to what the key holds now.
	skippedKey *string
	// mayUseMPut caches the result of canUseMPut. It is nil before the first call.
	mayUseMPut *bool
}

// queued is a call that waits in the batch. An item, such as a large collection, may need several calls.
type queued struct {
	call            quorate.Call
	bytes, elements int
	at              Position
	// optional is true if the import continues without the item when the cluster refuses this call.
	optional bool
	// counter points to the field of the report that counts the item. Only the last call of an item has one, so the item
	// counts when it is complete.
	counter *int
}

func (im *importer) warn(format string, args ...any) {
	im.report.Warnings = append(im.report.Warnings, fmt.Sprintf(format, args...))
}

// queue adds a call to the batch. It sends a full batch before it adds the call, and not after, so that endItem still
// finds the call there.
func (im *importer) queue(q queued) error {
	if err := im.flushIfFull(); err != nil {
		return err
	}
	im.batch = append(im.batch, q)
	im.bytes += q.bytes
	im.elements += q.elements
	return nil
}

// endItem marks the call that was just queued as the last call of its item.
func (im *importer) endItem(counter *int) error {
	im.batch[len(im.batch)-1].counter = counter
	return im.flushIfFull()
}

func (im *importer) flushIfFull() error {
	if len(im.batch) < batchCallsMax && im.bytes < batchBytesMax && im.elements < batchElementsMax {
		return im.stopped
	}
	return im.flush()
}

// flush sends the batch.
func (im *importer) flush() error {
	if im.stopped != nil || len(im.batch) == 0 {
		return im.stopped
	}
	calls := make([]quorate.Call, len(im.batch))
	for i := range im.batch {
		calls[i] = im.batch[i].call
	}
	replies := im.execute(im.ctx, calls...)
	for i, reply := range replies {
		q := &im.batch[i]
		im.refused = q.optional && isRefusalOfKey(reply.Err)
		switch {
		case im.refused:
			im.Omit(Omission{q.at, reply.Err.Error()})
		case reply.Err != nil:
			// The calls of a batch succeed or fail separately, so calls after the failed one may have taken effect.
			later := slices.ContainsFunc(replies[i:], func(r quorate.Reply) bool { return r.Err == nil || quorate.OutcomeUnknown(r.Err) })
			im.stopped = &StopError{Position: q.at, Err: &CallError{reply.Err}, Later: later}
			return im.stopped
		case q.counter != nil:
			*q.counter++
		}
	}
	im.batch = slices.Delete(im.batch, 0, len(im.batch))
	im.bytes, im.elements = 0, 0
	return nil
}

// isRefusalOfKey reports whether a call was refused because of its key or its size, so that other keys may still succeed.
func isRefusalOfKey(err error) bool {
	if err == nil || quorate.OutcomeUnknown(err) {
		return false
	}
	code := quorate.CodeOf(err)
	return code == quorate.CodeForbidden || code == quorate.CodeTooLarge
}

// finish stores what is queued, even if the source has failed with err. An error of the queued calls takes precedence,
// because their items came before the failure of the source.
func (im *importer) finish(err error) (Report, error) {
	if flushErr := im.flush(); flushErr != nil {
		err = flushErr
	}
	return im.report, err
}

// errRefused stops the reading of a key whose first call the cluster has refused. flush has already reported the key.
var errRefused = errors.New("the cluster refused the key")

// storeKey stores a key of another store, or omits it. read calls its argument with each part, and may return the
// errors of a source.
func (im *importer) storeKey(key string, read func(write func(part) error) error) error {
	at, count := im.position(key), 0
	err := read(func(p part) error {
		p.key = im.KeyPrefix + p.key
		calls, err := im.callsOf(p)
		if err != nil {
			return err
		}
		for _, q := range calls {
			if count == 1 {
				// The first call replaces the key, and the later calls add to it. If the first call is refused, they
				// would add to what the key holds now. So its reply is awaited before the second call is queued.
				if err := im.flush(); err != nil {
					return err
				}
				if im.refused {
					return errRefused
				}
			}
			q.at = at
			q.optional = count == 0
			if err := im.queue(q); err != nil {
				return err
			}
			count++
		}
		return nil
	})
	cause, omitted := errors.AsType[*keyError](err)
	switch {
	case err == nil:
		return im.endItem(&im.report.Stored)
	case omitted:
		im.Omit(Omission{at, cause.reason})
	case err == errGone:
		im.report.Expired++
	case err != errRefused:
		return err
	}
	return nil
}

// storePart is storeKey for a key that has one part.
func (im *importer) storePart(p part) error {
	return im.storeKey(p.key, func(write func(part) error) error { return write(p) })
}
