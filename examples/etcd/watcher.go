package main

import (
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/quorate/quorate"
)

// watcher is one watch of a stream.
type watcher struct {
	*pb.WatchCreateRequest
	// next is the first revision whose events it has not got.
	next int64
	// caughtUp is false until it has read the history from before its creation.
	caughtUp bool
	// quiet is true if it has got no event since the last progress notification was due.
	quiet bool
}

func (w *watcher) wants(e *mvccpb.Event) bool {
	filter := pb.WatchCreateRequest_NOPUT
	if e.Type == mvccpb.DELETE {
		filter = pb.WatchCreateRequest_NODELETE
	}
	return contains(w, e.Kv.Key) && !slices.Contains(w.Filters, filter)
}

// takeRecent returns the watcher's events in a page that includes its next revision.
func (w *watcher) takeRecent(p *page) (events []*mvccpb.Event) {
	for _, e := range p.since(w.next) {
		switch {
		case !w.wants(e):
		case w.PrevKv || e.PrevKv == nil:
			events = append(events, e)
		default:
			events = append(events, &mvccpb.Event{Type: e.Type, Kv: e.Kv})
		}
	}
	w.next = p.last + 1
	return events
}

// takeHistory returns the watcher's events in the next whole revisions, of about messageBytes.
func (w *watcher) takeHistory(s *store) (events []*mvccpb.Event) {
	compacted, size := s.compacted(), 0
	for at, c := range history.Range(s.view, quorate.From(position{Revision: w.next})) {
		if size > messageBytes && at.Number == 0 {
			w.next = at.Revision
			return events
		}
		e := c.event()
		if w.wants(e) {
			if w.PrevKv {
				e.PrevKv = s.previous(&c, compacted)
			}
			events = append(events, e)
		}
		size += sizeOf(e)
	}
	w.next = max(w.next, s.base+1)
	w.caughtUp = true
	return events
}
