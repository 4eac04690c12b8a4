package statemachine_test

import (
	"bytes"
	"testing"

	"github.com/quorate/quorate/internal/base/level"
	"github.com/quorate/quorate/internal/calls/entry"
	"github.com/quorate/quorate/internal/state/statemachine"
	"github.com/quorate/quorate/internal/storage"
)

// recordedLevel is a LevelRecord in memory.
type recordedLevel int

func (r *recordedLevel) Level() int { return int(*r) }

func (r *recordedLevel) RaiseLevel(to int) error {
	*r = max(*r, recordedLevel(to))
	return nil
}

// A leader begins with a no-op entry. The functions of quorate.OnRestore run before there is a leader.
func TestMachine_FirstEntry_RaisesAStoredLevel(t *testing.T) {
	for name, first := range map[string]func(*replica){
		"NoOp":       func(r *replica) { r.merge(t, r.machine.NoOp(r.stamp.Term)) },
		"ApplyAlone": func(r *replica) { must(t, r.machine.ApplyAlone(r.stamp, callOf("INC", "a"))) },
	} {
		r, record := newReplica(t, service, statemachine.DefaultLimits), recordedLevel(level.First)
		r.config.LevelRecord = &record
		r.restart(t)
		first(r)
		if got := r.machine.Meta().Level(); got != level.WrittenMin || record.Level() != level.WrittenMin {
			t.Errorf("after %s the state has level %d, and the node has recorded %d", name, got, record)
		}
		if h, _, err := entry.Read(r.machine.NoOp(2)); err != nil || h.Level != 0 {
			t.Errorf("after %s the next leader begins with %+v, %v", name, h, err)
		}
	}
}

// A cluster at level 1 has cached a reply under its id with the quotes.
func TestMachine_Execute_RetryOfAStoredQuotedID(t *testing.T) {
	r := newReplica(t, service, statemachine.DefaultLimits)
	call := withID(`"x"`, callOf("INC", "a"))
	first := r.apply(t, call)[0]
	view := r.machine.View()
	record, found := view.BeginRead().Get(storage.Replies, []byte("x"))
	record = bytes.Clone(record)
	view.Release()
	if !found {
		t.Fatal("the reply is not cached under the id without quotes")
	}
	r.replace(t, storage.Replies, "x", nil)
	r.replace(t, storage.Replies, `"x"`, record)
	if retry := r.apply(t, call)[0]; retry.Err != nil || retry.Revision != first.Revision || r.data("a") != "1" {
		t.Errorf("the retry gets %+v, and a is %s", retry, r.data("a"))
	}
}
