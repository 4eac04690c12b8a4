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

	// batch has the calls that are not sent yet, with so many bytes and elements.
	batch           []queued
	bytes, elements int
	// refused is true if the last call of the last batch was omitted.
	refused bool
	// stopped is the error of a batch. No call is sent after it.
	stopped error
	// skippedKey is the key of the current lines if its first line was omitted, and otherwise nil.
	skippedKey *string
	// mayUseMPut is nil until it is needed.
	mayUseMPut *bool
}

// queued is a call of an item.
type queued struct {
	call            quorate.Call
	bytes, elements int
	at              Position
	// optional is true if the import continues without the item when the cluster refuses this call.
	optional bool
	// counter is in the report. It is set for the last call of an item.
	counter *int
}

func (im *importer) warn(format string, args ...any) {
	im.report.Warnings = append(im.report.Warnings, fmt.Sprintf(format, args...))
}

// queue adds a call. It stays in the batch at least until the next call of a method.
func (im *importer) queue(q queued) error {
	if err := im.flushIfFull(); err != nil {
		return err
	}
	im.batch = append(im.batch, q)
	im.bytes += q.bytes
	im.elements += q.elements
	return nil
}

// endItem makes the call that was just queued the last one of its item.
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

// isRefusalOfKey reports whether a call was not applied for a reason that other keys need not share.
func isRefusalOfKey(err error) bool {
	if err == nil || quorate.OutcomeUnknown(err) {
		return false
	}
	code := quorate.CodeOf(err)
	return code == quorate.CodeForbidden || code == quorate.CodeTooLarge
}

// finish stores what is queued, also if the source has failed with an error. It returns the earlier of two errors.
func (im *importer) finish(err error) (Report, error) {
	if flushErr := im.flush(); flushErr != nil {
		err = flushErr
	}
	return im.report, err
}

// errRefused ends a key that flush has omitted.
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
			if count == 1 { // without the first call, later ones would add to what the key holds now
				if err := im.flush(); err != nil {
					return err
				}
				if im.refused {
					return errRefused
				}
			}
			q.at, q.optional = at, count == 0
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
