package readindex_test

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate/internal/replication/readindex"
)

// link is a leader at a distance.
type link struct {
	mu sync.Mutex
	// trip returns how long the n-th round takes, from 1.
	trip                     func(n int) time.Duration
	rounds, inFlight, atOnce int
}

func (l *link) ask(ctx context.Context) (readindex.Answer, error) {
	l.mu.Lock()
	l.rounds++
	l.inFlight++
	l.atOnce = max(l.atOnce, l.inFlight)
	trip := l.trip(l.rounds)
	l.mu.Unlock()
	select {
	case <-time.After(trip):
	case <-ctx.Done():
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.inFlight--
	return readindex.Answer{}, ctx.Err()
}

// load begins reads at an interval, and returns the longest wait for the beginning of a round.
func (l *link) load(t *testing.T, r *readindex.Coalescer, reads int, interval time.Duration) (waited time.Duration) {
	var reading sync.WaitGroup
	for range reads {
		reading.Go(func() {
			began := time.Now()
			confirmed, err := r.Index(t.Context())
			if err != nil || confirmed.Asked.Before(began) {
				t.Errorf("a read got a round that began %v before it: %v", began.Sub(confirmed.Asked), err)
			}
			l.mu.Lock()
			defer l.mu.Unlock()
			waited = max(waited, confirmed.Asked.Sub(began))
		})
		time.Sleep(interval)
	}
	reading.Wait()
	return waited
}

func TestCoalescer_Index_PaceFollowsTheRoundTrip(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := new(link)
		r := readindex.ForFollower(l.ask)
		defer r.Close()
		for _, c := range []struct {
			trip, wait time.Duration
			atOnce     int
		}{
			{200 * time.Microsecond, 200 * time.Microsecond, 1},
			{40 * time.Millisecond, 2500 * time.Microsecond, 16},
			{2 * time.Millisecond, 500 * time.Microsecond, 4},
			{160 * time.Millisecond, 10 * time.Millisecond, 16},
			{900 * time.Microsecond, 900 * time.Microsecond, 1},
		} {
			l.trip = func(int) time.Duration { return c.trip }
			l.load(t, r, 10, 50*time.Millisecond)
			l.atOnce = 0
			waited := l.load(t, r, 150, c.trip/50)
			// At the instant at which one round ends, the next may begin first.
			if waited > c.wait || l.atOnce < c.atOnce || l.atOnce > c.atOnce+min(c.atOnce-1, 1) {
				t.Errorf("at a round trip of %v, a read waited %v, and %d rounds were in flight; want %v and %d", c.trip, waited, l.atOnce, c.wait, c.atOnce)
			}
		}
	})
}

func TestCoalescer_Index_SlowRoundsOfNearNodesDoNotOverlap(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := &link{trip: func(n int) time.Duration {
			if n%20 == 1 {
				return 200 * time.Microsecond
			}
			return 5 * time.Millisecond
		}}
		r := readindex.ForFollower(l.ask)
		defer r.Close()
		l.load(t, r, 500, time.Millisecond)
		if l.atOnce != 1 {
			t.Errorf("%d rounds were in flight", l.atOnce)
		}
	})
}

func TestCoalescer_Index_RoundsInFlightAreLimited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := &link{trip: func(n int) time.Duration {
			if n == 1 {
				return 16 * time.Millisecond
			}
			return time.Second
		}}
		r := readindex.ForFollower(l.ask)
		defer r.Close()
		l.load(t, r, 100, time.Millisecond)
		if l.atOnce != 32 {
			t.Errorf("%d rounds were in flight, want 32", l.atOnce)
		}
	})
}

func TestCoalescer_Close_WhileRoundsOverlap(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := &link{trip: func(int) time.Duration { return 160 * time.Millisecond }}
		r := readindex.ForFollower(l.ask)
		l.load(t, r, 1, 0)
		var reads []chan error
		for range 10 {
			time.Sleep(4 * time.Millisecond)
			reads = append(reads, read(t.Context(), r))
		}
		r.Close()
		for _, answered := range reads {
			if err := <-answered; err == nil {
				t.Error("a read was confirmed after Close")
			}
		}
	})
}
