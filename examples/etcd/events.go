package main

import (
	"context"
	"sort"
	"sync/atomic"
	"time"

	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/node"
)

const (
	// recentBytesMax bounds the events that a server keeps for its watchers. One that is further behind reads history itself.
	recentBytesMax = 8 << 20
	// eventBytes is about the memory of an event without its keys and values.
	eventBytes = 320
)

func (c *change) event() *mvccpb.Event {
	e := &mvccpb.Event{Type: mvccpb.PUT, Kv: c.Version.keyValue(c.Key, c.Value)}
	if c.Version.Count == 0 {
		e.Type = mvccpb.DELETE
	}
	return e
}

// previous returns a key as it was before a change; nil if it did not exist, or that revision is compacted.
func (s *store) previous(c *change, compacted int64) *mvccpb.KeyValue {
	if c.Version.Count == 1 || c.Version.At.Revision <= compacted {
		return nil
	}
	old, _ := history.Get(s.view, c.Version.Previous)
	return old.Version.keyValue(c.Key, old.Value)
}

func sizeOf(e *mvccpb.Event) int {
	return eventBytes + len(e.Kv.Key) + len(e.Kv.Value) + len(e.PrevKv.GetValue())
}

// page holds all events of the revisions from first to last. It never changes once it is published.
type page struct {
	first, last int64
	events      []*mvccpb.Event
	size        int
	replaced    chan struct{} // closed when there is a newer page
}

func emptyPage(last int64) *page {
	return &page{first: last + 1, last: last, replaced: make(chan struct{})}
}

// since returns the events from a revision on.
func (p *page) since(revision int64) []*mvccpb.Event {
	return p.events[sort.Search(len(p.events), func(i int) bool { return p.events[i].Kv.ModRevision >= revision }):]
}

// advance returns the page that ends with the revision of a snapshot. It has the new events, and the older ones too if all fit.
func (p *page) advance(s *store) *page {
	next, compacted := emptyPage(s.base), s.compacted()
	if p.last < compacted {
		return next
	}
	for _, c := range history.Range(s.view, quorate.From(position{Revision: p.last + 1})) {
		e := c.event()
		e.PrevKv = s.previous(&c, compacted)
		next.events = append(next.events, e)
		next.size += sizeOf(e)
		if next.size > recentBytesMax {
			return emptyPage(s.base)
		}
	}
	next.first = p.last + 1
	if p.size+next.size <= recentBytesMax {
		next.first = p.first
		next.events = append(p.events, next.events...) // readers of p never look beyond its length
		next.size += p.size
	}
	return next
}

// recent lets all watchers of a server share one reading of the history.
type recent struct {
	page atomic.Pointer[page]
	// wanted has an element if a watcher may be waiting for the next page. Without watchers, nothing is read.
	wanted chan struct{}
}

func newRecent() *recent {
	r := &recent{wanted: make(chan struct{}, 1)}
	r.page.Store(emptyPage(0))
	return r
}

// current returns the newest page, and asks for the next one.
func (r *recent) current() *page {
	p := r.page.Load()
	select {
	case r.wanted <- struct{}{}:
	default:
	}
	return p
}

// follow replaces the page after each change, until ctx ends or the node stops.
func (r *recent) follow(ctx context.Context, n *node.Node) {
	for seen, err := n.AwaitRevision(ctx, 0); err == nil; seen, err = n.AwaitRevision(ctx, seen+1) {
		old := r.page.Load()
		next := old
		refresh := func(s *store) error {
			if s.base > old.last {
				next = old.advance(s)
			}
			return nil
		}
		for read(ctx, n, serializable, refresh) != nil {
			if ctx.Err() != nil {
				return
			}
			time.Sleep(50 * time.Millisecond) // the node is starting, or is replacing its state
		}
		if next == old {
			continue
		}
		r.page.Store(next)
		close(old.replaced)
		select {
		case <-r.wanted:
		case <-ctx.Done():
		}
	}
}
