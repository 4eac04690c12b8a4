package raftgroup

import (
	"cmp"
	"math"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/quorate/quorate/internal/base/logtime"
	"github.com/quorate/quorate/internal/calls/entry"
	"github.com/quorate/quorate/internal/replication/raftgroup/snapshots"
	"github.com/quorate/quorate/internal/replication/raftgroup/wire"
	"github.com/quorate/quorate/internal/state/statemachine"
	"github.com/quorate/quorate/internal/storage"
	"github.com/quorate/quorate/internal/storage/wal"
)

// LogEnd is the newest entry that a node has.
type LogEnd struct {
	Term  uint64 `json:"term"`
	Index uint64 `json:"index"`
	// Complete is a time before which no write was acknowledged that is missing; zero if none is known. Most
	// times are by the clock of the leader.
	Complete time.Time `json:"complete,omitzero"`
	// Led is true if this node has led that term, and so has every write that was acknowledged in it. It is
	// false after a restart.
	Led bool `json:"led,omitempty"`
	// Contact is when this node last heard from another node as the leader; zero if it has not since it was
	// started, or is an observer that has fallen behind. AtRisk is about how many writes that leader has acknowledged after Complete, at the rate before, if
	// it was lost before its next heartbeat.
	Contact time.Time `json:"contact,omitzero"`
	AtRisk  uint64    `json:"at_risk,omitempty"`
}

// Compare is above 0 if a log that ends with e is newer than one that ends with other. Voters compare the
// logs of candidates in the same way.
func (e LogEnd) Compare(other LogEnd) int {
	return cmp.Or(cmp.Compare(e.Term, other.Term), cmp.Compare(e.Index, other.Index))
}

// EndOf returns the newest entry that a node has: in its state, its log or its newest snapshot.
func EndOf(log *wal.Log, store *snapshots.Store, state storage.Meta) LogEnd {
	return endOf(log, store, state, LogEnd{})
}

// EndOfRemains is EndOf for the only member of a group, whose log is too damaged to open. See wal.ReadRemains.
func EndOfRemains(log wal.Options, store *snapshots.Store, state storage.Meta) (LogEnd, error) {
	index, term := store.Last()
	end := LogEnd{Term: max(term, state.Term), Index: max(index, state.Index)}
	if state.Index > 0 {
		end.Complete = state.Clock.Time.Date(state.Clock.Offset)
	}
	err := wal.ReadRemains(log, end.Index, func(e wal.Entry) error {
		end = LogEnd{Term: e.Term, Index: e.Index, Complete: wire.FromNanos(e.Time)}
		return nil
	})
	return end, err
}

// endOf is EndOf, given an earlier result. It reads no entry if the log still ends there.
func endOf(log *wal.Log, store *snapshots.Store, state storage.Meta, earlier LogEnd) LogEnd {
	if store.IsAheadOf(log, state) {
		return LogEnd{Term: state.Term, Index: state.Index}
	}
	index, term := store.Last()
	snapshot := LogEnd{Term: term, Index: index}
	index = log.LastIndex()
	summary, ok := log.Summary(index)
	end := LogEnd{Term: summary.Term, Index: index}
	switch {
	case !ok || end.Compare(snapshot) < 0:
		return snapshot
	case end.Compare(earlier) == 0:
		return earlier
	}
	if last, err := log.Entry(index); err == nil {
		end.Complete = wire.FromNanos(newestProven(log, last).Time)
	}
	return end
}

// newestProven returns the newest entry of which the log proves that no later leader acknowledged a write
// before it was written. The last entry may be that of a leader which was cut off, while the others went on.
//
//   - An entry of an earlier term than the last one is proven: the leader of the last term had it when it was
//     elected, with all that was acknowledged until then.
//   - So is an entry that was committed when a command of the same term was executed: a leader that was elected
//     after that has it. That holds for the no-op entry, and for commands that are too far back to have been in flight.
func newestProven(log *wal.Log, last wal.Entry) wal.Entry {
	commands := 0           // after the entry
	var newest logtime.Time // the stamp of the last of them
	for e, err := last, error(nil); err == nil; e, err = log.Entry(e.Index - 1) {
		if e.Term < last.Term {
			return e
		}
		h, _, err := entry.Read(e.Data)
		switch {
		case raft.LogType(e.Kind) != raft.LogCommand || err != nil || h.Term != e.Term:
		case commands > 0 && (h.NoOp || commands >= statemachine.WindowMax || newest.Sub(h.Time) >= statemachine.FlightTimeMax):
			return e
		case !h.NoOp:
			commands = commands + 1
			newest = max(newest, h.Time)
		}
	}
	return wal.Entry{}
}

// CurrentEnd returns the end of the log of a node that is in the group. Its state reflects all that was acknowledged
// before confirmed.
func (g *Group) CurrentEnd(confirmed time.Time) LogEnd {
	earlier, _ := g.logEnd.Load().(LogEnd)
	end := endOf(g.config.WAL, g.config.Snapshots, g.config.Machine.Meta(), earlier)
	g.logEnd.Store(end)
	for _, complete := range []time.Time{confirmed, g.Configurations.majorityContact()} {
		if complete.After(end.Complete) {
			end.Complete = complete
		}
	}
	end.Led = g.noOpTerm.Load() == end.Term
	if end.Led {
		return end
	}
	if g.Observes() && (g.contact.lags() || g.Aside.Err() != nil) {
		return end // it may have heard heartbeats long after its last entry, so the rate of its entries says nothing
	}
	if i := g.current.Load(); i != nil {
		end.Contact = i.raft.LastContact()
		// raft pauses for up to a fifth of the timeout between two heartbeats (replication.go: heartbeat).
		end.AtRisk = writesAfter(g.config.WAL, end, end.Contact.Add(g.config.ElectionTimeout/5))
	}
	return end
}

// majorityContact returns a time at which a majority of the voters, with this node, knew no later term than one
// that this node led; zero if it has not led. Later leaders were elected after that.
func (c *Configurations) majorityContact() time.Time {
	var contacts []time.Time
	for _, m := range c.group.OtherVoters() {
		contacts = append(contacts, c.LastContact(m.ID))
	}
	if len(contacts) == 0 {
		return time.Time{}
	}
	slices.SortFunc(contacts, func(a, b time.Time) int { return b.Compare(a) })
	return contacts[(len(contacts)+1)/2-1]
}

// rateEntries is the number of log entries from which the rate of writes is estimated. An entry that is not in
// memory is read only if it has at most rateEntryBytesMax, so an estimate reads at most 64 KiB.
const rateEntries, rateEntryBytesMax = 64, 1 << 10

// writesAfter estimates how many writes were acknowledged from end.Complete to another time.
func writesAfter(log *wal.Log, end LogEnd, to time.Time) uint64 {
	var newest, oldest uint64 // revisions
	var since time.Time
	for index := end.Index; index > 0 && end.Index-index < rateEntries; index-- {
		if s, _ := log.Summary(index); !s.Cached && s.Bytes > rateEntryBytesMax {
			break
		}
		e, err := log.Entry(index)
		if err != nil {
			break
		}
		if h, _, err := entry.Read(e.Data); raft.LogType(e.Kind) == raft.LogCommand && err == nil && !h.NoOp {
			newest = max(newest, h.Base+h.Count)
			oldest = h.Base
			since = wire.FromNanos(e.Time)
		}
	}
	if !end.Complete.After(since) || to.Before(end.Complete) {
		return 0
	}
	return uint64(math.Ceil(float64(newest-oldest) * float64(to.Sub(end.Complete)) / float64(end.Complete.Sub(since))))
}
