package main

import (
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/quorate/quorate"
)

// Compact gives up the history before a revision, and returns the current revision. It leaves the deletion to sweep.
type Compact struct{ Revision int64 }

// Apply implements quorate.Command.
func (c Compact) Apply(tx *quorate.Tx) (int64, error) {
	s := writing(tx)
	if c.Revision <= s.compacted() {
		return 0, refuse(rpctypes.ErrGRPCCompacted)
	}
	if c.Revision > s.base {
		return 0, refuse(rpctypes.ErrGRPCFutureRev)
	}
	marks.Put(tx, markCompacted, c.Revision)
	return s.base, nil
}

// garbage lists the rows of history in the order in which compactions make them unreadable. Its row is true for a deletion.
var garbage = quorate.NewTable[garbageKey, bool]("garbage")

type garbageKey struct {
	Compacted int64 // the first revision that does not need the change
	Change    position
}

// noteGarbage is called when a key gets its next version.
func noteGarbage(tx *quorate.Tx, old, next version) {
	if old.Count > 0 {
		garbage.Overwrite(tx, garbageKey{next.At.Revision, old.At}, false)
	}
	if next.Count == 0 { // a watch may start at the compacted revision, and needs its deletions
		garbage.Overwrite(tx, garbageKey{next.At.Revision + 1, next.At}, true)
	}
}

// sweepRows is how many changes a run of sweep deletes. It reads no values, and takes a few milliseconds.
const sweepRows = 200

// sweep is the trigger that deletes compacted history. It deletes rows that it has read, so it runs again until none is left.
// The leader paces those runs while clients write. It only frees space, so it also runs on a full disk.
func sweep(tx *quorate.Tx) error {
	compacted, _ := marks.Get(tx, markCompacted)
	rows := 0
	for at, isDeletion := range garbage.Range(tx, quorate.Before(garbageKey{Compacted: compacted + 1})) {
		if isDeletion {
			c, _ := history.Get(tx, at.Change)
			if head, _ := heads.Get(tx, c.Key); head.At == at.Change {
				heads.Delete(tx, c.Key)
			}
		}
		history.Delete(tx, at.Change)
		garbage.Delete(tx, at)
		rows++
		if rows == sweepRows {
			break
		}
	}
	return nil
}
