package storage

import (
	"bytes"
	"math"
	"slices"

	"github.com/cockroachdb/pebble/v2"
)

// The properties of a table say how much space its compaction would free, so the amount survives a restart:
//
//   - Its tombstones carry the size of the values that they delete in lower levels; see deleted.go.
//   - Pebble records the size of the deleted and overwritten values that it has kept in the table for an open view.
//
// Neither counts while a view may still read those values. A compaction without such a view leaves both at zero, so no
// table is rewritten twice for the same bytes.

// obsoleteData describes the space that a compaction of one table would free.
type obsoleteData struct {
	// bytes is measured before compression, so it may be too high.
	bytes int64
	// smallest is the first key of the table.
	smallest []byte
	// sequence is not older than any commit in the table. A view from that commit on reads none of the obsolete data.
	sequence uint64
}

// obsoleteByTable has an element for each table, by its file number. It never changes once it is shared.
type obsoleteByTable map[uint64]obsoleteData

// reclaimable returns the obsolete data that no view can read, and its total size. The caller has acquired the store.
func (s *Store) reclaimable() (tables []obsoleteData, total int64, err error) {
	all, err := s.measureTables()
	if err != nil {
		return nil, 0, err
	}
	oldest := uint64(math.MaxUint64)
	for p := range s.snapshots.Range {
		oldest = min(oldest, p.(*pebbleSnapshot).sequence)
	}
	for _, table := range all {
		if table.bytes > 0 && table.sequence <= oldest {
			tables = append(tables, table)
			total += table.bytes
		}
	}
	return tables, total, nil
}

// measureTables returns the obsolete data of the current tables. It reads properties only if there are new tables.
func (s *Store) measureTables() (obsoleteByTable, error) {
	var known obsoleteByTable
	if cached := s.obsolete.Load(); cached != nil {
		known = *cached
	}
	for {
		levels, err := s.db.SSTables()
		if err != nil {
			return nil, err
		}
		current := make(obsoleteByTable, len(known))
		var missing [][]byte
		for _, level := range levels {
			for _, table := range level {
				if data, ok := known[uint64(table.FileNum)]; ok {
					current[uint64(table.FileNum)] = data
				} else {
					missing = append(missing, table.Smallest.UserKey)
				}
			}
		}
		if len(missing) == 0 {
			s.obsolete.Store(&current)
			return current, nil
		}
		if err := s.readProperties(current, slices.MinFunc(missing, bytes.Compare), slices.MaxFunc(missing, bytes.Compare)); err != nil {
			return nil, err
		}
		known = current // a compaction may have replaced tables meanwhile
	}
}

// readProperties adds the missing tables that overlap the keys from first to last.
func (s *Store) readProperties(known obsoleteByTable, first, last []byte) error {
	levels, err := s.db.SSTables(pebble.WithProperties(), pebble.WithKeyRangeFilter(first, successor(last)))
	if err != nil {
		return s.noteScanError(err)
	}
	now := s.current.Load()
	sequence := now.pebble.sequence
	if m := now.immutable(); m != nil {
		sequence = m.sequence // Pebble may have it already
	}
	for _, table := range slices.Concat(levels...) {
		if _, ok := known[uint64(table.FileNum)]; ok {
			continue
		}
		p := table.Properties
		pinned := min(p.SnapshotPinnedKeySize+p.SnapshotPinnedValueSize, table.Size)
		// Not the sum: a pinned value is usually the one that a tombstone of the same table deletes.
		size := max(pinned, p.RawPointTombstoneValueSize)
		known[uint64(table.FileNum)] = obsoleteData{bytes: int64(size), smallest: table.Smallest.UserKey, sequence: sequence}
	}
	return nil
}

// markReclaimable makes the next compaction from start to end rewrite the tables with reclaimable data that begin in
// that range. The caller has acquired the store.
//
// Pebble rewrites a table only to merge it with an overlapping one, so it skips the last level, and it has no call that
// marks a table. The mark is therefore a deletion of range keys at the first key of the table. The state has no range
// keys, and such a deletion does not affect point keys, so it changes nothing and needs no order with flushes.
func (s *Store) markReclaimable(start, end []byte) error {
	tables, _, err := s.reclaimable()
	if err != nil {
		return err
	}
	for _, table := range tables {
		if bytes.Compare(table.smallest, start) < 0 || bytes.Compare(table.smallest, end) > 0 {
			continue
		}
		if err := s.db.RangeKeyDelete(table.smallest, successor(table.smallest), pebble.NoSync); err != nil {
			return err
		}
	}
	return nil
}
