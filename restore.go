package quorate

import "github.com/quorate/quorate/internal/engine"

// OnRestore returns a part of a service whose function runs as a transaction when a restore or a recovery begins a new
// cluster, before that serves any call. Its Tx.Revision is above every revision of the earlier clusters. So a service with
// numbers of its own can skip those that a lost write may have given out.
//
// The function has full rights and the limits of a command. Several functions run in the order of Define. They may run more
// than once for one restore. Tx.Now is the time of the last write before it. An error fails the restore, or the start of the node.
// No migration has run yet, so a function cannot use a table that this release would have to migrate first: restore with the
// earlier release then.
func OnRestore(name string, fn func(tx *Tx) error) Part {
	if name == "" || fn == nil {
		panic("quorate.OnRestore needs a name and a function")
	}
	name = "on restore " + name
	return &extension{engine.Extension{Name: name, Value: restoreFunc{name, fn}}}
}

type restoreFunc struct {
	name string
	run  func(*Tx) error
}

// restoreCalls implements the hook RestoreCalls.
func restoreCalls(s *Service) (calls []Call) {
	for _, value := range s.describe().Extensions {
		if f, ok := value.(restoreFunc); ok {
			op := functionOperation(s, f.run)
			op.name = f.name
			calls = append(calls, Call{Name: op.name, op: op})
		}
	}
	return calls
}
