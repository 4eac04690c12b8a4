package feed

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"time"

	"github.com/quorate/quorate/internal/acl"
	"github.com/quorate/quorate/internal/base/backoff"
	"github.com/quorate/quorate/internal/base/share"
	"github.com/quorate/quorate/internal/calls/callreply"
	"github.com/quorate/quorate/internal/core/watchstep"
	"github.com/quorate/quorate/internal/state/statemachine"
	"github.com/quorate/quorate/internal/storage"
)

// All pages are from one revision. Listing at moving revisions would need no snapshot, but an export would contain rows twice.
// Small pages with a time limit each would cost a fast watcher many round trips, and a slow watcher could still miss the limit.

const (
	// listingBytesMax is the size at which a page of rows ends.
	listingBytesMax = 256 << 10
	// copiedPerUnit is how many bytes of a row are copied in one unit of share.Work.
	copiedPerUnit = 512
	// flushInterval is the least time between two snapshots for listings, each of which is a flush.
	flushInterval = time.Second
	// A snapshot is released after watchstep.ListingTimeMax, so there are at most 600. Once its listings have ended, it is kept
	// only for snapshotIdleMax, in which a watcher may ask for the last page again.
	snapshotIdleMax = time.Minute
)

// listings reads all rows of one moment, in pages. Rows that fit one page need no snapshot. Others are read from
// what is on disk, so a slow watcher keeps no memtable in memory.
type listings struct {
	machine *statemachine.Machine
	turns   share.Turns
	// flushing is held while a snapshot is taken. It guards flushed.
	flushing chan struct{}
	flushed  time.Time

	// mu guards the fields below, and the snapshots.
	mu        sync.Mutex
	snapshots map[uint64]*snapshot // by revision; nil after close
	newest    uint64
}

// snapshot is a state that watchers read.
type snapshot struct {
	view    *storage.View
	taken   time.Time
	timer   *time.Timer
	readers int // that use the view at this moment
	// unfinished counts the listings that have read their first page and not their last. A repeated last page makes it too low.
	unfinished int
}

func newListings(machine *statemachine.Machine) *listings {
	return &listings{machine: machine, turns: share.NewTurns(), flushing: make(chan struct{}, 1), snapshots: make(map[uint64]*snapshot)}
}

// listingStep is what a step asks of a listing.
type listingStep struct {
	keys acl.Ranges
	// turns is that of the caller's server, or zero.
	turns  share.Turns
	memory *reservation
}

// first returns the first page of the rows of the current state, or of a later one.
func (l *listings) first(ctx context.Context, step listingStep) (watchstep.Page, error) {
	view := l.machine.View()
	page, err := l.list(view, nil, step)
	view.Release()
	if err == nil && len(page.Next) > 0 {
		revision := page.Revision
		page = watchstep.Page{} // many steps may wait for one snapshot
		step.memory.release()
		if revision, err = l.take(ctx, revision); err == nil {
			page, err = l.next(revision, nil, step)
		}
	}
	page.Reset = true
	return page, err
}

// next returns the rows of a revision from a key on; nil begins a listing. The error is ErrGone if this node does not have that state.
func (l *listings) next(revision uint64, from []byte, step listingStep) (watchstep.Page, error) {
	l.mu.Lock()
	s := l.snapshots[revision]
	if s != nil {
		s.readers++
		if from == nil {
			s.unfinished++
		}
	}
	l.mu.Unlock()
	if s == nil {
		return watchstep.Page{}, ErrGone
	}
	page, err := l.list(s.view, from, step)
	if err == callreply.ErrNoMemory {
		l.finish(s, from == nil) // the watcher repeats this step, and a repeated first step counts as a new listing
		return page, err
	}
	l.finish(s, len(page.Next) == 0)
	if err != nil {
		return page, ErrGone // a snapshot from another node has replaced the state
	}
	return page, nil
}

// finish notes that a page has been read, and whether it is the last of its listing.
func (l *listings) finish(s *snapshot, last bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if last && s.unfinished > 0 {
		s.unfinished--
	}
	left := watchstep.ListingTimeMax - time.Since(s.taken)
	if last && s.unfinished == 0 {
		left = min(left, snapshotIdleMax)
	}
	if s.readers--; l.snapshots[s.view.Meta().Revision] == s {
		s.timer.Reset(left)
	} else if s.readers == 0 {
		s.view.Release()
	}
}

// take returns the revision of a snapshot that is not before another revision, which the state has reached.
func (l *listings) take(ctx context.Context, atLeast uint64) (uint64, error) {
	select {
	case l.flushing <- struct{}{}:
		defer func() { <-l.flushing }()
	case <-ctx.Done():
		return 0, ctx.Err()
	}
	if revision, ok := l.reuse(atLeast); ok {
		return revision, nil
	}
	if !backoff.Sleep(ctx, flushInterval-time.Since(l.flushed)) {
		return 0, ctx.Err()
	}
	view, err := l.machine.FlushedView()
	if err != nil {
		return 0, err
	}
	l.flushed = time.Now()
	return view.Meta().Revision, l.keep(view)
}

// reuse returns the newest snapshot if it is not before a revision, and has most of its time left.
func (l *listings) reuse(atLeast uint64) (revision uint64, ok bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	s := l.snapshots[l.newest]
	return l.newest, s != nil && l.newest >= atLeast && time.Since(s.taken) < watchstep.ListingShareMax && s.view.Err() == nil
}

// keep makes a view the newest snapshot.
func (l *listings) keep(view *storage.View) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.snapshots == nil {
		view.Release()
		return errors.New("the node is closing")
	}
	l.newest = view.Meta().Revision
	s := &snapshot{view: view, taken: time.Now()}
	if same := l.snapshots[l.newest]; same != nil {
		s.unfinished = same.unfinished // those listings continue in the new snapshot
		l.drop(same)
	}
	s.timer = time.AfterFunc(snapshotIdleMax, func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.drop(s)
	})
	l.snapshots[l.newest] = s
	return nil
}

// drop forgets a snapshot. The caller holds mu.
func (l *listings) drop(s *snapshot) {
	if revision := s.view.Meta().Revision; l.snapshots[revision] == s {
		delete(l.snapshots, revision)
	}
	if s.timer.Stop(); s.readers == 0 {
		s.view.Release()
	}
}

func (l *listings) close() {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, s := range l.snapshots {
		l.drop(s)
	}
	l.snapshots = nil
}

// list returns a page of the rows of a view that have not expired, from a key on. The page ends early if the caller
// lacks the memory for more. The error is callreply.ErrNoMemory if it lacks the memory for the first row.
func (l *listings) list(view *storage.View, from []byte, step listingStep) (watchstep.Page, error) {
	work := cmp.Or(step.turns, l.turns).Work()
	defer work.Pause()
	meta := view.Meta()
	page := watchstep.Page{Revision: meta.Revision}
	anyExpired := meta.NextExpiry != 0 && meta.NextExpiry <= meta.Clock.Time
	size := 0
	// A row is charged before it is copied: thousands of refused steps would otherwise fill the heap with their copies.
	fits := func(rowBytes int) bool { return size < listingBytesMax && step.memory.cover(size+rowBytes) }
	for _, r := range step.keys {
		start := max(r.Start, string(from))
		if start >= r.End {
			continue
		}
		for key, value := range view.ScanWanted([]byte(start), []byte(r.End), fits) {
			if value == nil {
				if size == 0 {
					return watchstep.Page{}, callreply.ErrNoMemory
				}
				page.Next = key
				return page, view.Err()
			}
			rowBytes := len(key) + len(value)
			work.Add(1 + rowBytes/copiedPerUnit)
			if size += rowBytes; anyExpired {
				if end := view.Expiry(key); end != 0 && end <= meta.Clock.Time {
					continue
				}
			}
			page.Changes = watchstep.AppendChange(page.Changes, watchstep.Change{Key: key, Value: value})
		}
	}
	page.Current = true
	return page, view.Err()
}
