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
	marks.Put(tx, markCompacted, position{Revision: c.Revision})
	return s.base, nil
}

// A run of sweep ends after so many changes or bytes, which take a few milliseconds.
const sweepRows, sweepBytes = 200, 4 << 20

// sweep is the trigger that deletes compacted history. It has read the mark that it moves, so it runs again until nothing
// is left. The leader paces those runs while clients write.
func sweep(tx *quorate.Tx) error {
	swept, _ := marks.Get(tx, markSwept)
	compacted, _ := marks.Get(tx, markCompacted)
	rows, size := 0, 0
	for at, c := range history.Range(tx, quorate.After(swept), quorate.Before(compacted)) {
		history.Delete(tx, c.Version.Previous)
		if c.Version.Count == 0 {
			history.Delete(tx, at)
			if head, _ := heads.Get(tx, c.Key); head.At == at {
				heads.Delete(tx, c.Key)
			}
		}
		swept = at
		rows++
		size += len(c.Value)
		if rows == sweepRows || size >= sweepBytes {
			break
		}
	}
	if rows > 0 {
		marks.Put(tx, markSwept, swept)
	}
	return nil
}
