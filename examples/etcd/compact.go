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

// garbage lists the rows of history in the order in which compactions make them unreadable. For a deletion, it has the key.
var garbage = quorate.NewTable[garbageKey, []byte]("garbage")

type garbageKey struct {
	Compacted int64 // the first revision that does not need the change
	Change    position
}

// noteGarbage is called when a key gets its next version.
func noteGarbage(tx *quorate.Tx, key []byte, old, next version) {
	if old.Count > 0 {
		garbage.Overwrite(tx, garbageKey{next.At.Revision, old.At}, nil)
	}
	if next.Count == 0 { // a watch may start at the compacted revision, and needs its deletions
		garbage.Overwrite(tx, garbageKey{next.At.Revision + 1, next.At}, key)
	}
}

// sweepRows is how many changes a run of sweep deletes. It reads no values, and takes a few milliseconds.
const sweepRows = 200

// sweep is the trigger that deletes compacted history. It deletes rows that it has read, so it runs again until none is left.
// The leader paces those runs while clients write. It only frees space, so it also runs on a full disk.
func sweep(tx *quorate.Tx) error {
	compacted, _ := marks.Get(tx, markCompacted)
	rows := 0
	for at, deletedKey := range garbage.Range(tx, quorate.Before(garbageKey{Compacted: compacted + 1})) {
		garbage.Delete(tx, at)
		history.Delete(tx, at.Change)
		if len(deletedKey) > 0 {
			if head, _ := heads.Get(tx, deletedKey); head.At == at.Change {
				heads.Delete(tx, deletedKey)
			}
		}
		rows++
		if rows == sweepRows {
			break
		}
	}
	return nil
}
