package workload

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/calls/entry"
	"github.com/quorate/quorate/internal/test/sim/disk"
	"github.com/quorate/quorate/internal/test/sim/service"
	"github.com/quorate/quorate/internal/test/sim/world"
)

// recordReply records the reply to one attempt.
func (o *Operation) recordReply(w *world.World, node int, reply quorate.Reply, floor uint64) {
	code := quorate.CodeOf(reply.Err)
	if code == quorate.CodeTooStale && !outlastedItsCaller(reply.Err) {
		w.Fail("stale-refused", "operation %d, a stale read through n%d, has failed while a linearizable read would still be retried: %v", o.Number, node, reply.Err)
	}
	switch {
	case quorate.OutcomeUnknown(reply.Err):
		o.recordUnknown(w, node)
		return
	case reply.Err != nil && (reply.Revision == 0 || code == quorate.CodeIDReused || code == quorate.CodeOverloaded || code == quorate.CodeTooLarge):
		o.recordRefused(w, node, string(code))
		return
	case reply.Revision == 0:
		w.Fail("answers", "operation %d was answered without a revision", o.Number)
		return
	}
	got := Answer{Value: contentOf(reply.Value), Code: code, Index: reply.Revision}
	if failure, ok := errors.AsType[*quorate.Error](reply.Err); ok {
		got.There = contentOf(failure.Value)
	}
	if o.Stale > 0 {
		o.recordStale(w, node, got, reply.Age, floor)
		return
	}
	o.recordAnswer(w, node, got, floor)
}

// recordAnswer records an answer of the state machine. All later ones must equal the first.
func (o *Operation) recordAnswer(w *world.World, node int, got Answer, floor uint64) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.Tries = append(o.Tries, try{w.Now().String(), node, string(got.Value) + string(got.Code), got.Index})
	if o.Outcome == Answered {
		if o.Writes() && got != o.Answer {
			w.Fail("answers", "operation %d under id %q was answered %+v and later %+v", o.Number, o.ID, o.Answer, got)
		}
		return
	}
	o.Outcome, o.Answer, o.Returned = Answered, got, world.StateOf[History](w).tick.Add(1)
	switch {
	case o.Writes() && got.Index <= o.floor:
		w.Fail("order", "operation %d took effect at revision %d, before revision %d, which was acknowledged before the call", o.Number, got.Index, o.floor)
	case !o.Writes() && got.Index < floor:
		w.Fail("order", "operation %d, a read through n%d, saw revision %d; a reply from revision %d had arrived before the call",
			o.Number, node, got.Index, floor)
	}
	w.ReplySeen(got.Index)
	if o.Writes() {
		checkDurable(w, o)
	}
}

// recordStale records the answer to a stale read. It must include everything that was acknowledged
// longer ago than the age that it reports.
func (o *Operation) recordStale(w *world.World, node int, got Answer, age time.Duration, floor uint64) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.Tries = append(o.Tries, try{w.Now().String(), node, string(got.Value) + string(got.Code), got.Index})
	o.Outcome, o.Answer, o.Returned = Answered, got, world.StateOf[History](w).tick.Add(1)
	w.Stats.CountStaleRead(age)
	if age > o.Stale {
		w.Fail("age", "operation %d, a read through n%d, allows an age of %v and got %v", o.Number, node, o.Stale, age)
	}
	if (age == o.Stale || age == o.leastStale) && got.Index >= floor { // a retry goes without its slice
		return // a linearizable read, which may have taken longer than that
	}
	w.CheckAge(o.Number, node, got.Index, age)
}

// outlastedItsCaller reports whether a call was retried until its context or its node ended.
func outlastedItsCaller(err error) bool {
	return errors.Is(err, context.DeadlineExceeded) || errors.Is(err, context.Canceled) || errors.Is(err, quorate.ErrClosed)
}

// recordUnknown records an attempt of unknown outcome.
func (o *Operation) recordUnknown(w *world.World, node int) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.Tries = append(o.Tries, try{At: w.Now().String(), Node: node, Said: "unknown"})
	if o.Outcome == NotApplied {
		o.Outcome = Unknown
	}
}

// recordRefused records an attempt without effect. The operation has none if no attempt had.
func (o *Operation) recordRefused(w *world.World, node int, said string) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.Outcome == Unknown && len(o.Tries) == 0 {
		o.Outcome = NotApplied
	}
	o.Tries = append(o.Tries, try{At: w.Now().String(), Node: node, Said: said})
}

// hasMark reports whether the entry contains the mark of an operation.
func hasMark(r disk.LogEntry, token int64) bool {
	_, writes, err := entry.Read(r.Data)
	decoder := entry.NewWriteDecoder(writes, nil)
	// A key of a table is its name, a zero byte and here an int64, whose first bit is flipped.
	key := binary.BigEndian.AppendUint64([]byte(service.MarkName+"\x00"), uint64(token)^1<<63)
	for one, ok := decoder.Next(); ok && err == nil; one, ok = decoder.Next() {
		if bytes.Equal(one.Key[1:], key) {
			return true
		}
	}
	return false
}

// checkDurable checks the first reply of an operation when it arrives: the synced disks of a majority
// must hold an entry with its transaction, or a snapshot that covers it. The majority is that of the
// configuration in the log before the entry, or of a later one. A destroyed disk counts with what it
// held before.
func checkDurable(w *world.World, o *Operation) {
	entries, configurations := w.EntriesOf(o.Answer.Index)
	var short []string
	for _, e := range entries {
		if o.Answer.Code == "" && !hasMark(e, o.Token) {
			continue
		}
		var before disk.Configuration
		for _, c := range configurations {
			if c.Index < e.Index && c.Index > before.Index && w.OnMajority(c.LogEntry, c) {
				before = c
			}
		}
		for _, c := range configurations {
			if c.Index < before.Index {
				continue
			}
			if w.OnMajority(e, c) {
				return
			}
			short = append(short, fmt.Sprintf("%d of %d", w.Holders(e, c.Voters), len(c.Voters)))
		}
	}
	w.Fail("durability", "operation %d was acknowledged at revision %d, whose entry is on the disks of %v voters", o.Number, o.Answer.Index, short)
}
