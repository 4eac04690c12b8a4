package storage

import (
	"sync"
	"time"
)

// Deletions cause compactions: Pebble compacts level 0 after a few flushes, and a table that is dense with tombstones immediately, and
// the node reclaims the space of deleted data. Rows that are deleted in order have their entries all over an index, so each such
// compaction rewrites the whole index, mostly entries that are about to be deleted too. For a bulk deletion, that work would grow with
// the square of the table's size. So compactions are postponed during a burst of deletions, and one then serves many flushes.

const (
	// A burst lasts while each burstDeletes deletions take less than burstGapMax: 8,000 a second.
	burstDeletes = 16 << 10
	burstGapMax  = 2 * time.Second
	// A burst may never end, as in a busy queue, and tombstones cost space and the time of scans. So it postpones compactions only
	// until it may have deleted all keys that the state had at its start. Few keys take less than keyBytesMin of the state.
	keyBytesMin = 8
)

// deletionBurst tells from the deletions of a store whether compactions should be postponed. The zero value has seen none.
type deletionBurst struct {
	mu sync.Mutex // guards the fields below
	// deletes counts the deletions since continued.
	deletes int64
	// continued is when the newest burst last reached burstDeletes.
	continued time.Time
	// left is for how many more deletions the newest burst postpones compactions.
	left int64
}

// add notes the deletions of a commit to a state of some bytes.
func (b *deletionBurst) add(deletes, stateBytes int64) {
	if deletes == 0 {
		return
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.deletes += deletes
	if b.deletes < burstDeletes {
		return
	}
	now := time.Now()
	if now.Sub(b.continued) >= burstGapMax {
		b.left = stateBytes / keyBytesMin
	}
	b.left -= b.deletes
	b.deletes, b.continued = 0, now
}

// postpones reports whether compactions that no write needs should wait.
func (b *deletionBurst) postpones() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return time.Since(b.continued) < burstGapMax && b.left > 0
}

// postponesCompactions is false during a Reclaim, whose compaction would wait behind a postponed one. It is also false once level 0
// has a backlog, so that no write ever waits for a postponed compaction.
func (s *Store) postponesCompactions() bool {
	return s.reclaims.Load() == 0 && !s.l0Backlog.Load() && s.burst.postpones()
}
