package raftgroup

import (
	"cmp"
	"slices"
	"time"

	"github.com/quorate/quorate/internal/replication/transport"
	"github.com/quorate/quorate/internal/state/statemachine"
)

// spacingMin is the least time between two entries in flight. Timers are not finer, and an entry costs as much as
// dozens of calls. So the window is 1 below a round trip of twice that.
const spacingMin = time.Millisecond

// Window returns how many entries should be in flight, and the time between two of them.
func (g *Group) Window() (entries int, spacing time.Duration) {
	var answering []linkTimes
	voters := g.OtherVoters()
	if i := g.current.Load(); i != nil {
		for _, f := range i.transport.followers.of(voters) {
			if !f.accepted.IsZero() && time.Since(f.heartbeat) < g.config.ElectionTimeout {
				answering = append(answering, f.times)
			}
		}
	}
	return fitWindow(answering, (len(voters)+1)/2)
}

// RoundTrip returns how long the newest answered heartbeat to a member took; 0 if there was none.
func (g *Group) RoundTrip(member transport.Member) time.Duration {
	i := g.current.Load()
	if i == nil {
		return 0
	}
	return i.transport.followers.of([]transport.Member{member})[0].roundTrip
}

// fitWindow returns the window for the fastest followers, of which a commit needs so many. A follower syncs each
// append by itself, so more entries than it can sync during a commit would only wait there. A quarter of one counts as
// a whole: otherwise its disk would be idle for the whole round trip.
func fitWindow(followers []linkTimes, needed int) (entries int, spacing time.Duration) {
	if needed == 0 || len(followers) < needed {
		return 1, spacingMin
	}
	slices.SortFunc(followers, func(a, b linkTimes) int { return cmp.Compare(a.roundTrip()+a.sync(), b.roundTrip()+b.sync()) })
	var trip, sync time.Duration
	for _, f := range followers[:needed] {
		trip = max(trip, f.roundTrip())
		sync = max(sync, f.sync())
	}
	syncs := (trip + sync + sync*3/4) / max(sync, 1)
	n := max(min(syncs, trip/spacingMin, statemachine.WindowMax), 1)
	return int(n), max((trip+sync)/n, spacingMin)
}

// linkTimes is what a leader has measured of one follower.
type linkTimes struct {
	// trips holds the round trips of heartbeats, which wait for no disk.
	trips samples
	// syncs holds how long appends with entries took, without the round trip and the wait for earlier appends.
	syncs samples
	// appended is when the follower last accepted entries.
	appended time.Time
}

// tripsRecent and syncsRecent are how many samples describe the present.
const tripsRecent, syncsRecent = 4, 7

// noteHeartbeat is called when the follower has accepted a heartbeat.
func (f *follower) noteHeartbeat(sent time.Time) {
	f.heartbeat = sent
	f.roundTrip = time.Since(sent)
	f.times.trips.add(f.roundTrip)
}

// noteAppend is called when the follower has accepted entries of a pipeline.
func (f *follower) noteAppend(sent time.Time) {
	t := &f.times
	now := time.Now()
	t.syncs.add(max(min(now.Sub(sent)-f.roundTrip, now.Sub(t.appended)), 0))
	t.appended = now
}

// roundTrip returns the delay of the link. Busy processors delay heartbeats too, and more entries would make that
// worse. But such delays vary, so a rise counts early only as far as the recent samples agree.
func (t linkTimes) roundTrip() time.Duration {
	recent := t.trips.newest(tripsRecent)
	return max(slices.Min(t.trips.newest(samplesKept)), 2*slices.Min(recent)-slices.Max(recent))
}

// sync returns the median of the recent syncs, 0 before the first.
func (t linkTimes) sync() time.Duration {
	recent := t.syncs.newest(syncsRecent) // of a copy
	if len(recent) == 0 {
		return 0
	}
	slices.Sort(recent)
	return recent[len(recent)/2]
}

// samplesKept is the heartbeats of five election timeouts.
const samplesKept = 32

// samples holds the newest durations, the newest first.
type samples struct {
	all   [samplesKept]time.Duration
	count int
}

func (s *samples) add(d time.Duration) {
	copy(s.all[1:], s.all[:])
	s.all[0] = d
	s.count = min(s.count+1, samplesKept)
}

func (s *samples) newest(n int) []time.Duration { return s.all[:min(n, s.count)] }
