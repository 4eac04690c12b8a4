// Package watchstep is the protocol of watches.
//
// A watch is a series of queries. Each is a Step, and its result a Page, which says where the next step
// begins. So the watcher has all state of its watch, and any node can answer its next step.
package watchstep

import (
	"context"
	"encoding/binary"
	"math"
	"strconv"
	"time"
)

// Step asks for the next changes of a table, or for the next of its rows.
type Step struct {
	// After is the revision after which changes are wanted; 0 for all rows.
	After uint64
	// Start and End bound the keys of the state.
	Start, End []byte
	// From is the Next of the page before. If it is not empty, the step asks for the rows of revision After
	// from this key on.
	From []byte
	// Wait is how long the step waits for a change. A step that does not wait reflects all writes that
	// were acknowledged before it.
	Wait time.Duration
	// Unpaid is that of the page before.
	Unpaid int64
	// Eager makes the step end as soon as the revision has moved, and exempts it from pacing.
	Eager bool
}

// FromNow is quorate.FromNow. It never is the After of a Step.
const FromNow uint64 = math.MaxUint64

// StepWaitMax bounds Step.Wait. It is also how long a watcher takes to notice that its node is gone.
const StepWaitMax = 5 * time.Second

const (
	// ListingTimeMax is for how long a node keeps the snapshot of a listing. The space of deleted keys is not freed meanwhile.
	ListingTimeMax = 10 * time.Minute
	// ListingShareMax is the age up to which a new listing may share the snapshot of another, and so has less time.
	ListingShareMax = time.Minute
)

// Page is the result of a Step.
type Page struct {
	// Revision is the one up to which the page has all changes, or that of its rows.
	Revision uint64
	// Reset marks the first page of all rows.
	Reset bool
	// Next is the key at which the next page of rows begins; empty after the last row, and for changes.
	Next []byte
	// Current means that the page reaches the revision which the node had when the step began.
	Current bool
	// Unpaid is the number of rows that the watcher has yet to wait for while writers are busy.
	Unpaid int64
	// Changes holds one change after the other, from AppendChange.
	Changes []byte
}

// PageCopies is how often a page may be in memory on its way to a client: as it is read, in its reply, and decoded or as JSON.
const PageCopies = 3

// Change is a key of the state and what became of it.
type Change struct {
	Key, Value       []byte
	Deleted, Expired bool // an expired key is deleted too
}

// Kinds of a change.
const (
	changePut = iota
	changeDeleted
	changeExpired
)

// AppendChange appends the kind of a change as a byte, and its key and its value, each after its length as
// a uvarint.
func AppendChange(dst []byte, c Change) []byte {
	kind := byte(changePut)
	if c.Expired {
		kind = changeExpired
	} else if c.Deleted {
		kind = changeDeleted
	}
	dst = append(binary.AppendUvarint(append(dst, kind), uint64(len(c.Key))), c.Key...)
	return append(binary.AppendUvarint(dst, uint64(len(c.Value))), c.Value...)
}

// ReadChange decodes the first change in data, whose memory it shares. It returns false if there is none.
func ReadChange(data []byte) (c Change, rest []byte, ok bool) {
	if len(data) == 0 || data[0] > changeExpired {
		return Change{}, nil, false
	}
	c.Deleted, c.Expired, rest = data[0] != changePut, data[0] == changeExpired, data[1:]
	for _, into := range []*[]byte{&c.Key, &c.Value} {
		size, n := binary.Uvarint(rest)
		if n <= 0 || size > uint64(len(rest)-n) {
			return Change{}, nil, false
		}
		end := n + int(size)
		*into, rest = rest[n:end:end], rest[end:]
	}
	return c, rest, true
}

// Affinity keeps the steps for the pages of all rows on one node, since no other has their snapshot.
type Affinity struct {
	// Node is what a client has noted of the node that is to get the next step; nil for any.
	Node any
}

// StepTimeout is the cause with which the context of a step expires. That deadline is not the caller's, so a client may
// continue to receive a page until Watch ends.
type StepTimeout struct{ Watch context.Context }

// Error implements error.
func (*StepTimeout) Error() string { return context.DeadlineExceeded.Error() }

// Unwrap returns context.DeadlineExceeded.
func (*StepTimeout) Unwrap() error { return context.DeadlineExceeded }

// affinityKey is the context key of WithAffinity.
type affinityKey struct{}

// WithAffinity returns the context for a step of a watch.
func WithAffinity(ctx context.Context, a *Affinity) context.Context {
	return context.WithValue(ctx, affinityKey{}, a)
}

// AffinityOf returns the argument of WithAffinity, or one without a node.
func AffinityOf(ctx context.Context) *Affinity {
	if a, ok := ctx.Value(affinityKey{}).(*Affinity); ok {
		return a
	}
	return new(Affinity)
}

// JSONWatch says what a watch with JSON as its result yields.
type JSONWatch struct {
	// After is a revision, 0 for all rows, or FromNow.
	After uint64
	// Prefix further limits the keys of a table whose keys are strings or bytes.
	Prefix string
	// Follow is false if the watch ends when it has reached the present.
	Follow bool
	// ShowKey, if not nil, gets a pointer to each key, and reports whether the watch yields it.
	ShowKey func(key any) bool
}

// ParseAfter reads JSONWatch.After from a decimal number or the word now.
func ParseAfter(text string) (uint64, error) {
	if text == "now" {
		return FromNow, nil
	}
	after, err := strconv.ParseUint(text, 10, 64)
	return min(after, FromNow-1), err // a number that no cluster has reached gets all rows
}

// JSONChanges is a quorate.Changes whose keys and rows are JSON.
type JSONChanges struct {
	Revision uint64
	Reset    bool
	Rows     []Change
}

// AppendJSON appends the changes as one object:
//
//	{"revision":17,"rows":[{"key":"a","row":5},{"key":"b","row":null,"deleted":true}]}
func (c *JSONChanges) AppendJSON(dst []byte) []byte {
	dst = strconv.AppendUint(append(dst, `{"revision":`...), c.Revision, 10)
	if c.Reset {
		dst = append(dst, `,"reset":true`...)
	}
	dst = append(dst, `,"rows":[`...)
	for i, row := range c.Rows {
		if i > 0 {
			dst = append(dst, ',')
		}
		dst = append(append(append(dst, `{"key":`...), row.Key...), `,"row":`...)
		switch {
		case row.Expired:
			dst = append(dst, `null,"deleted":true,"expired":true}`...)
		case row.Deleted:
			dst = append(dst, `null,"deleted":true}`...)
		default:
			dst = append(append(dst, row.Value...), '}')
		}
	}
	return append(dst, "]}"...)
}
