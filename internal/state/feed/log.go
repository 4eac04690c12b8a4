package feed

import (
	"bytes"
	"context"
	"slices"
	"sort"
	"sync"

	"github.com/quorate/quorate/internal/acl"
	"github.com/quorate/quorate/internal/calls/entry"
	"github.com/quorate/quorate/internal/core/watchstep"
	"github.com/quorate/quorate/internal/state/statemachine"
	"github.com/quorate/quorate/internal/storage"
)

const (
	// blockBytesMax is the size at which a block ends, after the entry that reaches it. It takes about a
	// millisecond to read.
	blockBytesMax = 256 << 10
	// changeBytes is the memory of a change without its key and value.
	changeBytes = 80
	// keysBytesUsual bounds the memory that is allocated for the keys of an entry in advance.
	keysBytesUsual = 8 << 10
	// cacheBlocksMax and blocks.bytesMax bound the blocks that are kept for the watchers that come next.
	cacheBlocksMax = 256
)

// change is what an entry did to a key.
type change struct {
	watchstep.Change
	// revision is the one after the entry.
	revision uint64
	// patch is set instead of the value if the entry has that as a change of another one.
	patch *entry.Patch
}

func (c *change) bytes() int {
	if c.patch != nil {
		return len(c.Key) + c.patch.Len()
	}
	return len(c.Key) + len(c.Value)
}

// block is the changes of consecutive entries. It is immutable.
type block struct {
	// after is the revision before the first entry, and end the position after the last.
	after   uint64
	end     statemachine.Position
	changes []change
	// least and greatest are the keys between which all changes are.
	least, greatest []byte
	// sorted returns the positions of the changes in the order of their keys. It sorts them when they are first
	// needed: most watchers want all of a block, or nothing.
	sorted func() []int32
	bytes  int
}

// find appends the positions of the changes within some keys to dst, in the order of the log.
func (b *block) find(dst []int32, keys acl.Ranges) []int32 {
	for _, r := range keys {
		if r.End <= string(b.least) || r.Start > string(b.greatest) {
			continue
		}
		if r.Start <= string(b.least) && r.End > string(b.greatest) {
			return b.appendAll(dst)
		}
		sorted := b.sorted()
		at := sort.Search(len(sorted), func(i int) bool { return string(b.changes[sorted[i]].Key) >= r.Start })
		for ; at < len(sorted) && string(b.changes[sorted[at]].Key) < r.End; at++ {
			dst = append(dst, sorted[at])
		}
	}
	slices.Sort(dst)
	return dst
}

// appendAll appends the positions of all changes.
func (b *block) appendAll(dst []int32) []int32 {
	dst = slices.Grow(dst, len(b.changes))
	for i := range b.changes {
		dst = append(dst, int32(i))
	}
	return dst
}

func (b *block) sort() []int32 {
	sorted := b.appendAll(nil)
	slices.SortFunc(sorted, func(i, j int32) int { return bytes.Compare(b.changes[i].Key, b.changes[j].Key) })
	return sorted
}

// add adds the writes of an entry that was merged.
func (b *block) add(h *entry.Header, writes []byte) error {
	first := len(b.changes)
	var expired map[string]bool
	b.bytes += len(writes)                                                     // the values keep the entry in memory
	b.changes = slices.Grow(b.changes, int(min(h.Count, uint64(len(writes))))) // most transactions write one key
	decoder := entry.NewWriteDecoder(writes, make([]byte, 0, min(2*len(writes), keysBytesUsual)))
	for w, ok := decoder.Next(); ok; w, ok = decoder.Next() {
		if storage.Space(w.Key[0]) == storage.Data {
			c := change{Change: watchstep.Change{Key: w.Key[1:], Value: w.Value, Deleted: w.Deleted}, revision: h.Base + h.Count, patch: w.Patch}
			if b.least == nil || bytes.Compare(c.Key, b.least) < 0 {
				b.least = c.Key
			}
			if bytes.Compare(c.Key, b.greatest) > 0 {
				b.greatest = c.Key
			}
			b.changes = append(b.changes, c)
			b.bytes += changeBytes + c.bytes() - len(c.Value)
		} else if key, ok := storage.ExpiredKey(&w, h.Time); ok {
			if expired == nil {
				expired = make(map[string]bool)
			}
			expired[string(key)] = true
		}
	}
	for i := first; expired != nil && i < len(b.changes); i++ {
		b.changes[i].Expired = b.changes[i].Deleted && expired[string(b.changes[i].Key)]
	}
	return decoder.Err()
}

// blocks reads blocks from the log, and keeps the newest.
type blocks struct {
	machine  *statemachine.Machine
	bytesMax int
	// lock guards the fields below. It is held while the log is read, so that watchers at the same revision
	// read it once, and all of them together with one processor.
	lock   chan struct{}
	log    recentLog // keeps entries only while the lock is held
	cached []*block  // in the order in which they were read
	bytes  int
}

func newBlocks(machine *statemachine.Machine, log Log, bytesMax int) *blocks {
	return &blocks{machine: machine, log: recentLog{Log: log}, bytesMax: bytesMax, lock: make(chan struct{}, 1)}
}

// after returns a block with the first entry after a revision, which is less than that of the state. It
// reports whether it had to read the log.
func (bs *blocks) after(ctx context.Context, revision uint64) (b *block, read bool, err error) {
	select {
	case bs.lock <- struct{}{}:
		defer func() { <-bs.lock }()
	case <-ctx.Done():
		return nil, false, ctx.Err()
	}
	var at statemachine.Position
	for _, b := range slices.Backward(bs.cached) {
		if b.after <= revision && revision < b.end.Revision {
			return b, false, nil
		} else if b.end.Revision == revision {
			at = b.end
		}
	}
	defer bs.log.forget()
	state := bs.machine.Position()
	if at.Revision == 0 {
		if at, err = bs.seek(ctx, revision, state); err != nil {
			return nil, false, err
		}
	}
	if b, err = bs.read(ctx, revision, at, state); err != nil {
		return nil, false, err
	}
	bs.cached, bs.bytes = append(bs.cached, b), bs.bytes+b.bytes
	for len(bs.cached) > cacheBlocksMax || bs.bytes > bs.bytesMax && len(bs.cached) > 1 {
		bs.bytes -= bs.cached[0].bytes
		bs.cached = slices.Delete(bs.cached, 0, 1)
	}
	return b, true, nil
}

// read reads the block that begins at a position, and ends after a revision.
func (bs *blocks) read(ctx context.Context, revision uint64, at, state statemachine.Position) (*block, error) {
	b := &block{after: min(revision, at.Revision)}
	for at.Index < state.Index && (b.bytes < blockBytesMax || at.Revision <= revision) {
		e, err := bs.log.Entry(ctx, at.Index+1)
		if err != nil {
			return nil, err
		}
		h, writes, merged, err := at.Advance(e)
		if err == nil && merged && followsRecovery(&h) {
			err = ErrGone
		}
		if err == nil && merged && !h.NoOp {
			err = b.add(&h, writes)
		}
		if err != nil {
			return nil, err
		}
	}
	if at.Revision <= revision {
		return nil, ErrGone // the log does not lead to the state: that is from a backup
	}
	b.end, b.sorted = at, sync.OnceValue(b.sort)
	return b, nil
}

// followsRecovery reports whether an entry follows a recovery. Watchers may have seen writes that were lost in it.
func followsRecovery(h *entry.Header) bool { return h.NoOp && h.Count > 1 }

// seek returns a position after which the log has all writes that follow a revision, and no entry with writes
// that ends before it.
//
// The log does not say which entries were skipped, but each entry with writes names the state on which it was
// executed. Their revisions never decrease. Of those with the same revision the first was merged, unless
// the log has lost the one that was; the hash of the next state tells.
func (bs *blocks) seek(ctx context.Context, revision uint64, state statemachine.Position) (statemachine.Position, error) {
	first := bs.log.FirstIndex()
	if first == 0 {
		return state, ErrGone
	}
	above := state // the first state after the revision on which an entry was executed
	for low, high := first, state.Index+1; low < high; {
		middle := low + (high-low)/2
		switch base, found, err := bs.nextBase(ctx, middle, high); {
		case err != nil:
			return state, err
		case !found:
			high = middle
		case base.Revision > revision:
			above, high = base, middle
		default:
			low = base.Index + 2
		}
	}
	for index, before := above.Index, above.Revision; index >= first; index-- {
		h, ok, err := bs.header(ctx, index)
		switch {
		case err != nil:
			return state, err
		case !ok:
		case followsRecovery(&h):
			return state, ErrGone
		case h.NoOp:
			if before--; before == revision {
				return above, nil // nothing was written in between
			}
		default:
			base := statemachine.Position{Index: index - 1, Revision: h.Base, Chain: h.Chain}
			if leads, err := bs.leadsTo(ctx, base, above); leads || err != nil {
				return base, err
			}
		}
	}
	return state, ErrGone
}

// nextBase returns the state on which the first entry with writes from one index up to another was executed.
func (bs *blocks) nextBase(ctx context.Context, from, before uint64) (base statemachine.Position, found bool, err error) {
	for index := from; index < before; index++ {
		if h, ok, err := bs.header(ctx, index); err != nil || ok && !h.NoOp {
			return statemachine.Position{Index: index - 1, Revision: h.Base, Chain: h.Chain}, true, err
		}
	}
	return base, false, nil
}

// header returns the header of an entry, and false for one that no state would merge.
func (bs *blocks) header(ctx context.Context, index uint64) (h entry.Header, ok bool, err error) {
	e, err := bs.log.Entry(ctx, index)
	if err != nil || e.Data == nil {
		return h, false, err
	}
	h, _, err = entry.Read(e.Data)
	return h, h.Term == e.Term, err
}

// leadsTo reports whether the entries between two positions turn the state of one into that of the other.
func (bs *blocks) leadsTo(ctx context.Context, at, to statemachine.Position) (bool, error) {
	for at.Index < to.Index {
		e, err := bs.log.Entry(ctx, at.Index+1)
		if err == nil {
			_, _, _, err = at.Advance(e)
		}
		if err != nil {
			return false, err
		}
	}
	return at == to, nil
}
