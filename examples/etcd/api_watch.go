package main

import (
	"cmp"
	"context"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
)

const (
	// noWatcher is the id in a response for the whole stream, or for a watcher that was refused.
	noWatcher = -1
	// leaderPatience is how long a stream that requires a leader continues without one.
	leaderPatience = 3 * time.Second
)

// watchStream is the state of one gRPC stream. One goroutine owns it, so a slow client delays only itself.
type watchStream struct {
	*api
	stream   pb.Watch_WatchServer
	watchers map[int64]*watcher
	nextID   int64
	// progress is the revision that a requested progress notification must reach, or 0.
	progress int64
}

func (a *api) Watch(stream pb.Watch_WatchServer) (err error) {
	ctx, requests := stream.Context(), receive(stream, 0)
	s := &watchStream{api: a, stream: stream, watchers: make(map[int64]*watcher)}
	notify := time.Tick(a.progressInterval)
	var checkLeader <-chan time.Time
	if requiresLeader(ctx) {
		checkLeader = time.Tick(time.Second)
	}
	for healthy := time.Now(); err == nil; {
		p := a.recent.current()
		var more <-chan struct{}
		if more, err = s.deliver(ctx, p); err != nil {
			return err
		}
		select {
		case <-ctx.Done():
			err = ctx.Err()
		case <-more:
		case r, open := <-requests:
			if open {
				err = s.handle(ctx, r)
			} else {
				requests = nil // the client still listens
			}
		case <-notify:
			err = s.notifyQuiet(p.last)
		case <-checkLeader:
			if a.node.Health() == nil {
				healthy = time.Now()
			} else if time.Since(healthy) > leaderPatience {
				err = rpctypes.ErrGRPCNoLeader
			}
		}
	}
	return err
}

func (s *watchStream) send(revision int64, r *pb.WatchResponse) error {
	r.Header = s.header(revision)
	return s.stream.Send(r)
}

func (s *watchStream) handle(ctx context.Context, r *pb.WatchRequest) error {
	if c := r.GetCancelRequest(); c != nil {
		if s.watchers[c.WatchId] == nil {
			return nil
		}
		delete(s.watchers, c.WatchId)
		return s.send(s.recent.current().last, &pb.WatchResponse{WatchId: c.WatchId, Canceled: true})
	}
	var now int64 // the client may have written through another node
	err := read(ctx, s.node, linearizable, func(state *store) error {
		now = state.base
		return nil
	})
	if c := r.GetCreateRequest(); c != nil && err == nil {
		return s.create(c, now)
	}
	s.progress = now
	return err
}

func (s *watchStream) create(c *pb.WatchCreateRequest, now int64) error {
	reply := &pb.WatchResponse{WatchId: noWatcher, Created: true}
	switch {
	case c.StartRevision < 0:
		reply.CancelReason = rpctypes.ErrCompacted.Error()
	case !contains(c, c.Key):
		reply.CancelReason = "the range of the watcher is empty"
	case c.WatchId != 0 && s.watchers[c.WatchId] != nil:
		reply.CancelReason = "another watcher of the stream has this id"
	default:
		if c.WatchId == 0 {
			c.WatchId = s.newID()
		}
		s.watchers[c.WatchId] = &watcher{WatchCreateRequest: c, next: cmp.Or(c.StartRevision, now+1), quiet: true}
		reply.WatchId = c.WatchId
	}
	reply.Canceled = reply.CancelReason != ""
	return s.send(now, reply)
}

func (s *watchStream) newID() int64 {
	for s.watchers[s.nextID] != nil {
		s.nextID++
	}
	s.nextID++
	return s.nextID - 1
}

// deliver advances each watcher by one step, so that one which is far behind delays no other. Once all are at the end
// of the page, it answers a request for progress. more is closed when there is another step.
func (s *watchStream) deliver(ctx context.Context, p *page) (more <-chan struct{}, err error) {
	synced, behind := len(s.watchers) > 0, false
	for _, w := range s.watchers {
		if w.next <= p.last {
			if err := s.advance(ctx, w, p); err != nil {
				return nil, err
			}
		}
		synced = synced && w.next == p.last+1
		behind = behind || w.next <= p.last
	}
	if behind {
		now := make(chan struct{})
		close(now)
		return now, nil
	}
	if synced && s.progress != 0 && s.progress <= p.last {
		s.progress = 0
		err = s.send(p.last, &pb.WatchResponse{WatchId: noWatcher})
	}
	return p.replaced, err
}

// advance sends a watcher its next events, or cancels it if they are compacted.
func (s *watchStream) advance(ctx context.Context, w *watcher, p *page) error {
	if w.caughtUp && w.next >= p.first {
		return s.sendEvents(w, w.takeRecent(p))
	}
	var events []*mvccpb.Event
	var compacted int64
	err := read(ctx, s.node, serializable, func(state *store) error {
		if compacted = state.compacted(); w.next >= compacted {
			events = w.takeHistory(state)
		}
		return nil
	})
	if err != nil {
		return err
	}
	if w.next < compacted {
		delete(s.watchers, w.WatchId)
		return s.send(p.last, &pb.WatchResponse{WatchId: w.WatchId, Canceled: true, CompactRevision: compacted})
	}
	return s.sendEvents(w, events)
}

func (s *watchStream) sendEvents(w *watcher, events []*mvccpb.Event) error {
	for len(events) > 0 {
		n := len(events)
		if w.Fragment {
			n = fitting(events)
		}
		if err := s.send(w.next-1, &pb.WatchResponse{WatchId: w.WatchId, Events: events[:n], Fragment: n < len(events)}); err != nil {
			return err
		}
		events = events[n:]
		w.quiet = false
	}
	return nil
}

// notifyQuiet tells the revision to the watchers that have had no event, and want that.
func (s *watchStream) notifyQuiet(revision int64) (err error) {
	for id, w := range s.watchers {
		if w.ProgressNotify && w.quiet && w.next == revision+1 && err == nil {
			err = s.send(revision, &pb.WatchResponse{WatchId: id})
		}
		w.quiet = true
	}
	return err
}
