package storage

import "bytes"

// Pruner returns a function that undoes the writes since the call of Pruner to each row that ends with the value and the expiry which
// it had before. The log entry then has nothing that a watcher could take for a change of that row. The rules of Savepoint apply.
func (b *Batch) Pruner() (prune func()) {
	from := b.position()
	return func() { b.dropUnchanged(from) }
}

func (b *Batch) dropUnchanged(from savepoint) {
	// A key that the batch had written before is in the entry anyway, so only the writes that are the first of their key count.
	var unchanged map[string]bool
	for _, u := range b.journal[from.writes:] {
		if w := &b.all[u.slot]; u.first && isRow(w.key) && b.restoresRow(w) {
			if unchanged == nil {
				unchanged = make(map[string]bool)
			}
			unchanged[string(w.key[1:])] = true
		}
	}
	if unchanged == nil {
		return
	}
	var kept []write
	seen := make(map[int]bool)
	for _, u := range b.journal[from.writes:] {
		w := b.all[u.slot]
		if isDropped := u.first && changesData(w.key) && unchanged[string(w.key[1:])]; !isDropped && !seen[u.slot] {
			kept = append(kept, w)
		}
		seen[u.slot] = true
	}
	stats := b.expiryStats // what is dropped has not changed them
	b.rollbackTo(from)
	b.expiryStats = stats
	for _, w := range kept {
		again := b.put(Space(w.key[0]), w.key[1:], w.value, w.deleted)
		again.whole = again.whole || w.whole
	}
}

// isRow reports whether a key with its space belongs to a table. No watcher sees the keys that begin with a zero byte, and some are
// written only to announce work.
func isRow(key []byte) bool { return Space(key[0]) == Data && len(key) > 1 && key[1] != 0 }

// restoresRow reports whether a write leaves its row as it was when the batch began, with the same expiry.
func (b *Batch) restoresRow(w *write) bool {
	if !b.restores(w) {
		return false
	}
	b.setKey(Expiry, w.key[1:])
	expiry := b.find(b.view.store.seed.Hash(b.key))
	return expiry == nil || b.restores(expiry)
}

func (b *Batch) restores(w *write) bool {
	before, found := b.getBefore(w.key, w.hash)
	return found != w.deleted && bytes.Equal(before, w.value)
}
