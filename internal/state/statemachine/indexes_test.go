package statemachine_test

import (
	"log/slog"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/base/logtime"
	"github.com/quorate/quorate/internal/state/statemachine"
	"github.com/quorate/quorate/internal/storage"
)

// Raft refuses an entry during a leadership transfer, and the term goes on if that fails.
func TestExecute_ReconcilesIndexes_AfterALostEntry(t *testing.T) {
	log := slog.New(slog.DiscardHandler)
	store, err := storage.Open(storage.Options{FS: vfs.NewMem(), Dir: "state", Log: log})
	if err != nil {
		t.Fatal(err)
	}
	index := quorate.NewIndex(quorate.NewTable[int, int]("t"), "x", func(_, n int) (int, bool) { return n, true })
	m := statemachine.New(statemachine.Config{Service: quorate.Define("s", index), Store: store, Limits: statemachine.DefaultLimits, Log: log})
	defer m.Close()
	var executed *statemachine.Execution
	for range 2 {
		if executed, err = m.Execute(logtime.Stamp{Time: 1, Term: 1}, nil); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := m.Merge([]statemachine.Entry{{Index: 1, Term: 1, Data: executed.Entry}}); err != nil {
		t.Fatal(err)
	}
	if tasks, reconciled := m.IndexTasks(); len(tasks) > 0 || !reconciled {
		t.Errorf("the index of an empty table is not ready: %v, %t", tasks, reconciled)
	}
}
