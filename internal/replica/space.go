package replica

import (
	"context"
	"encoding/binary"
	"errors"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/quorate/quorate/internal/admission"
	"github.com/quorate/quorate/internal/raftgroup"
	"github.com/quorate/quorate/internal/statemachine"
	"github.com/quorate/quorate/internal/storage"
	"github.com/quorate/quorate/internal/transport"
)

// A member whose disk is full stops, and disks of equal size are full at the same time. So each
// node watches its own disk, and the leader asks the voters for theirs. When one of them has no
// room left, the leader executes only what frees space, and a few small writes. A member without a vote does not hold up
// the others: it stops alone.

const (
	// spaceInterval is how often the free space is looked at, and spaceIntervalFull while a disk is
	// full. While much is written that is more often, but not more than every spaceIntervalMin.
	spaceInterval     = time.Second
	spaceIntervalFull = 200 * time.Millisecond
	spaceIntervalMin  = 10 * time.Millisecond
	// spacePatience is how long the leader waits for the headroom of another voter. One that does
	// not answer is left out.
	spacePatience = 250 * time.Millisecond
	// reclaimPause is how long Reclaim rests while the disk is not full, relative to how long it
	// took.
	reclaimPause = 4
	// spaceStep is the least that may be written between two checks, and the headroom that a full
	// disk must get before all calls are accepted again.
	spaceStep = 1 << 20
)

// space watches the free space.
type space struct {
	machine *statemachine.Machine
	group   *raftgroup.Group
	port    *transport.Transport
	self    transport.Member
	log     *slog.Logger

	// unchecked is how many more bytes may be written before the free space is looked at again.
	unchecked atomic.Int64
	woken     chan struct{}
	// full is whether there was no room at the last check. Only run uses it.
	full bool
	// reclaiming has an element while Reclaim runs. It guards restUntil.
	reclaiming chan struct{}
	restUntil  time.Time
	tasks      sync.WaitGroup
}

func newSpace(machine *statemachine.Machine, group *raftgroup.Group, port *transport.Transport, self transport.Member, log *slog.Logger) *space {
	return &space{machine: machine, group: group, port: port, self: self, log: log, woken: make(chan struct{}, 1), reclaiming: make(chan struct{}, 1)}
}

// noteWritten is called with the size of each entry before it is proposed.
func (s *space) noteWritten(bytes int) {
	if bytes > 0 && s.unchecked.Add(-int64(bytes)) < 0 {
		s.wake()
	}
}

// wake makes run look at the free space now.
func (s *space) wake() {
	select {
	case s.woken <- struct{}{}:
	default:
	}
}

// run looks at the free space until ctx ends.
func (s *space) run(ctx context.Context) {
	defer s.tasks.Wait()
	for {
		changed, written := s.group.Changed(), s.machine.Gate().Written()
		switch headroom, err := s.machine.DiskHeadroom(); {
		case errors.Is(err, errors.ErrUnsupported):
			return
		case err != nil:
			s.log.Debug("cannot find out the free space", "error", err)
		default:
			s.update(ctx, headroom, written)
		}
		if !sleep(ctx, spaceIntervalMin) {
			return
		}
		interval := spaceInterval
		if s.full {
			interval = spaceIntervalFull
		}
		select {
		case <-ctx.Done():
			return
		case <-s.woken:
		case <-changed:
		case <-time.After(interval):
		}
	}
}

// update decides how much the state may grow, given the headroom on this node and the bytes that were written
// before it was measured.
func (s *space) update(ctx context.Context, own storage.Headroom, written int64) {
	if own.Tight {
		s.reclaim(ctx, s.full || own.Reclaiming)
	}
	headroom := admission.Headroom{
		Total: own.Total, Replies: own.Replies, Sessions: own.Sessions, Reserve: own.Reserve, Reclaiming: own.Reclaiming,
		Member: s.self.String(), Since: written,
	}
	if s.group.IsLeader() {
		for _, other := range s.others(ctx) {
			headroom.Reserve = min(headroom.Reserve, other.Reserve)
			if other.Total < headroom.Total {
				headroom.Total, headroom.Reclaiming, headroom.Member = other.Total, other.Reclaiming, other.Member
			}
		}
	}
	if s.full && headroom.Total < spaceStep {
		headroom.Total = min(headroom.Total, 0) // do not accept one call and refuse the next
	}
	s.machine.Gate().SetHeadroom(headroom)
	next := headroom.Total
	for _, part := range [...]int64{headroom.Replies, headroom.Sessions} {
		if part > 0 {
			next = min(next, part)
		}
	}
	if next > 0 {
		next = max(next/2, spaceStep)
	} // else look again after each deletion
	s.unchecked.Store(next)
	if full := headroom.Total <= 0; full != s.full {
		s.full = full
		if full {
			s.log.Warn("a disk is nearly full: calls that need space are refused until keys are deleted or the disk gets more space", "member", headroom.Member)
		} else {
			s.log.Info("the disk has room again, and all calls are accepted")
		}
	}
}

// others returns the headroom on the other voters that answer.
func (s *space) others(ctx context.Context) (headrooms []admission.Headroom) {
	ctx, cancel := context.WithTimeout(ctx, spacePatience)
	defer cancel()
	var mu sync.Mutex
	var asking sync.WaitGroup
	for _, other := range s.group.OtherVoters() {
		asking.Go(func() {
			answer, err := s.port.Call(ctx, other, transport.Control, methodHeadroom, nil)
			if err != nil || len(answer) != headroomBytes {
				return
			}
			headroom := admission.Headroom{
				Total: int64(binary.LittleEndian.Uint64(answer)), Reclaiming: answer[8] == 1, Reserve: int64(binary.LittleEndian.Uint64(answer[9:])),
				Member: other.String(),
			}
			mu.Lock()
			defer mu.Unlock()
			headrooms = append(headrooms, headroom)
		})
	}
	asking.Wait()
	return headrooms
}

// headroomBytes is the length of the reply to methodHeadroom: Headroom.Total as i64, little-endian,
// a byte that is 1 if Headroom.Reclaiming is set, and Headroom.Reserve as i64.
const headroomBytes = 8 + 1 + 8

// serveHeadroom replies with the headroom on this node, which then looks at its disk too.
func (r *Replica) serveHeadroom(_ context.Context, _ transport.Member, _ []byte, reply func([]byte, error)) {
	accepted := r.calls.run(func(context.Context) {
		headroom, err := r.machine.DiskHeadroom()
		answer := append(binary.LittleEndian.AppendUint64(nil, uint64(headroom.Total)), 0)
		if headroom.Reclaiming {
			answer[8] = 1
		}
		if router := r.router.Load(); router != nil {
			router.proposer.space.wake()
		}
		reply(binary.LittleEndian.AppendUint64(answer, uint64(headroom.Reserve)), err)
	})
	if !accepted {
		reply(nil, closed())
	}
}

// reclaim frees the space of deleted data in the background, unless that is under way. If it is not
// urgent, it rests between two times.
func (s *space) reclaim(ctx context.Context, urgent bool) {
	select {
	case s.reclaiming <- struct{}{}:
	default:
		return
	}
	began := time.Now()
	if !urgent && began.Before(s.restUntil) {
		<-s.reclaiming
		return
	}
	s.tasks.Go(func() {
		defer func() { <-s.reclaiming }()
		if err := s.machine.Reclaim(ctx); err != nil {
			s.log.Debug("the space of deleted data could not be reclaimed", "error", err)
		}
		s.restUntil = time.Now().Add(reclaimPause * time.Since(began))
	})
}
