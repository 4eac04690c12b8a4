package statemachine_test

import (
	"strings"
	"testing"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/state/statemachine"
)

// Only a write that may stem from a row which its command has read is logged as a patch.
func TestMachine_Execute_PatchesOnlyEdits(t *testing.T) {
	old := strings.Repeat("v", 5000)
	read := func(tx *quorate.Tx) { rows.Get(tx, "a") }
	put := func(tx *quorate.Tx) { rows.Put(tx, "a", old+"x") }
	edit := func(tx *quorate.Tx) { read(tx); put(tx) }
	for name, c := range map[string]struct {
		calls   []func(*quorate.Tx)
		patched bool
	}{
		"edit":                               {[]func(*quorate.Tx){edit}, true},
		"copy":                               {[]func(*quorate.Tx){func(tx *quorate.Tx) { read(tx); rows.Put(tx, "b", old) }}, true},
		"overwrite":                          {[]func(*quorate.Tx){func(tx *quorate.Tx) { read(tx); rows.Overwrite(tx, "a", old) }}, false},
		"edit after another overwrite":       {[]func(*quorate.Tx){func(tx *quorate.Tx) { read(tx); rows.Overwrite(tx, "b", ""); put(tx) }}, true},
		"put after the read of another call": {[]func(*quorate.Tx){read, put}, false},
		"put between edits":                  {[]func(*quorate.Tx){edit, put, edit}, false},
	} {
		t.Run(name, func(t *testing.T) {
			call := func(f func(*quorate.Tx)) quorate.Call {
				return function(func(tx *quorate.Tx) error { f(tx); return nil })
			}
			r := newPair(t, service, statemachine.DefaultLimits)
			r.apply(t, call(func(tx *quorate.Tx) { rows.Put(tx, "a", old) }))
			var calls []quorate.Call
			for _, f := range c.calls {
				calls = append(calls, call(f))
			}
			x := r.execute(t, calls...)
			if patched := len(x.Entry) < len(old); patched != c.patched || len(x.Replies) != len(calls) {
				t.Errorf("%d calls make an entry of %d bytes", len(x.Replies), len(x.Entry))
			}
			r.merge(t, x.Entry)
			r.mustAgree(t)
		})
	}
}

// The library reads the old row for the index, but the command has not seen it.
func TestMachine_Execute_PutInAnIndexedTable_IsWhole(t *testing.T) {
	texts := quorate.NewTable[int, string]("texts")
	byLength := quorate.NewIndex(texts, "by_length", func(_ int, text string) (int, bool) { return len(text), true })
	indexed := quorate.Define("test", texts, byLength)
	r, text := newReplica(t, indexed, statemachine.DefaultLimits), strings.Repeat("v", 5000)
	put := bridge.Function(indexed, func(tx *quorate.Tx) error { texts.Put(tx, 1, text); return nil })
	must(t, r.apply(t, put)[0].Err)
	if x := r.execute(t, put); len(x.Entry) < len(text) || x.Replies[0].Err != nil {
		t.Errorf("the entry has %d bytes (%v)", len(x.Entry), x.Replies[0].Err)
	}
}
