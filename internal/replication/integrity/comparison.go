package integrity

import (
	"bytes"
	"context"
	"errors"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/quorate/quorate/internal/base/backoff"
	"github.com/quorate/quorate/internal/replication/raftgroup"
	"github.com/quorate/quorate/internal/replication/transport"
)

// The state is compared in slices, each at its own index. So no view stays open for long, the work can be paced, and any
// leader can continue it.

const (
	// regularSliceBytes is half a second at the default rate, and demandSliceBytes saves round trips.
	regularSliceBytes = 1 << 20
	demandSliceBytes  = 16 << 20
	// sliceRetries is how often a slice is compared again if a member has not answered.
	sliceRetries = 2
	// differencesMax bounds Comparison.Differences.
	differencesMax = 8
)

// Comparison is the result of comparing all slices, or those before Next.
type Comparison struct {
	Period
	// Since is the index of the first slice, and Index that of the last one.
	Since uint64 `json:"since,omitempty"`
	Index uint64 `json:"index,omitempty"`
	// Members has those that have answered for each slice, and Agreeing those that were with a majority in each.
	Members     []transport.NodeID `json:"members,omitempty"`
	Agreeing    []transport.NodeID `json:"agreeing,omitempty"`
	Differences []Difference       `json:"differences,omitempty"`
	Next        []byte             `json:"next,omitempty"`
	// Generations has the generation of each member's state at the first slice. Decided is true if each slice was either
	// proven or contested, and Intact if each was verdict.intact.
	//
	// Stored(v0.4.0): a comparison from the journal of that release lacks all three, and so ends no dispute.
	Generations map[transport.NodeID]uint64 `json:"generations,omitempty"`
	Decided     bool                        `json:"decided,omitempty"`
	Intact      bool                        `json:"intact,omitempty"`
	// worked is how long the slowest members have worked for it, as far as this node has asked them.
	worked time.Duration
}

// Difference is a table in which members differ.
type Difference struct {
	Table string `json:"table"`
	// Odd has the members that differ from a majority. It is empty for a dispute, which alone has the other fields.
	Odd []transport.NodeID `json:"odd,omitempty"`
	// Parties has the members that were compared, and Index the newest entry at which they differed.
	Parties []transport.NodeID `json:"parties,omitempty"`
	Index   uint64             `json:"index,omitempty"`
	// Keys has some of the keys that differ, with their space, cut to KeyBytesMax.
	Keys [][]byte `json:"keys,omitempty"`
}

// sliceResult is the comparison of one slice.
type sliceResult struct {
	verdict
	index   uint64
	digests map[transport.NodeID]digest
	// parties has the members that have answered, without observers.
	parties []transport.NodeID
	// settled is true if all members but observers have answered, and those that differ have been told.
	settled bool
	// incomplete is true if a member was asked and has not answered.
	incomplete bool
}

// after returns the comparison with one more slice.
func (c Comparison) after(result sliceResult) Comparison {
	answered := result.answered()
	if c.Index == 0 {
		c.Members, c.Agreeing, c.Since, c.Decided, c.Intact = answered, result.agreeing, result.index, true, true
		c.Generations = make(map[transport.NodeID]uint64)
		for id, d := range result.digests {
			c.Generations[id] = d.Generation
		}
	}
	c.Members, c.Agreeing = intersection(c.Members, answered), intersection(c.Agreeing, result.agreeing)
	c.Decided, c.Intact = c.Decided && (result.differs || len(result.agreeing) > 0), c.Intact && result.intact
	c.Index, c.Next = result.index, result.next
	if len(result.odd) > 0 {
		c.Differences = WithDifferences(c.Differences, Difference{Table: result.table, Odd: result.odd})
	}
	return c
}

func (r sliceResult) answered() []transport.NodeID { return slices.Sorted(maps.Keys(r.digests)) }

func intersection(a, b []transport.NodeID) []transport.NodeID {
	return slices.DeleteFunc(slices.Clone(a), func(id transport.NodeID) bool { return !slices.Contains(b, id) })
}

// compareIfDue continues the comparison that the journal has, or begins the next one, if this node leads.
func (m *Monitor) compareIfDue(running time.Duration) {
	record, group := m.config.Journal.Record(), m.parts.Group
	progress := Comparison{Period: Period{Began: m.now()}}
	switch {
	case !group.IsLeader() || len(group.Members()) < 2:
		return
	case record.Comparing != nil && record.Comparing.Index > 0:
		progress = *record.Comparing
	case record.Compared != nil && !m.isDue(record.Compared.Ended, running), record.Compared == nil && running < m.config.Interval:
		return
	}
	if _, err := m.compareAll(m.ctx, progress, true); err != nil {
		m.log.Debug("the comparison of the members is interrupted", "error", err)
	}
}

var (
	errNotLeading    = errors.New("this node no longer leads")
	errTooFewMembers = errors.New("fewer than two members can compare their contents: the others are down, behind or damaged")
)

// compareAll compares the slices that a comparison lacks, and reports the result to all members.
func (m *Monitor) compareAll(ctx context.Context, c Comparison, regular bool) (Comparison, error) {
	size, pace := demandSliceBytes, pacer{}
	if regular {
		size, pace = regularSliceBytes, pacer{bytesPerSecond: m.config.BytesPerSecond}
	}
	all := series{monitor: m}
	for {
		request := digestRequest{Slice: slice{c.Next, size}}
		if regular {
			request.Progress = new(c)
		}
		result := all.compare(ctx, request)
		for range sliceRetries { // one missed slice would leave a member out of the whole result
			if len(result.digests) >= max(2, len(c.Members)) || !backoff.Sleep(ctx, m.parts.ElectionTimeout/4) {
				break
			}
			result = all.compareOnAll(ctx, request)
		}
		if len(result.digests) < 2 {
			return c, errors.Join(ctx.Err(), errTooFewMembers)
		}
		read, took := 0, time.Duration(0)
		for _, d := range result.digests {
			read, took = max(read, min(d.Bytes, 2*size)), max(took, min(d.Took, restMax))
		}
		c = c.after(result)
		if result.isContested() {
			c.Differences = WithDifferences(c.Differences, m.dispute(ctx, result, size, c.Differences))
		}
		c.worked += took
		if c.Next == nil {
			break
		}
		if err := pace.rest(ctx, read, took); err != nil {
			return c, err
		}
		if regular && !m.parts.Group.IsLeader() {
			return c, errNotLeading
		}
	}
	c.Ended = m.now()
	m.tell(ctx, m.parts.Group.Members(), report{Result: new(c)})
	return c, nil
}

// compareSlice compares one slice on the members that answer, and tells those that differ. It asks all if among is nil.
func (m *Monitor) compareSlice(ctx context.Context, request digestRequest, among []transport.NodeID) sliceResult {
	members, timeout := m.parts.Group.Members(), m.parts.ElectionTimeout
	asked := members
	if among != nil {
		asked = only(members, among)
	}
	request.Token = rand.Uint64()
	preparing, cancel := context.WithTimeout(ctx, prepareTimeouts*timeout)
	defer cancel()
	indexes, _ := prepareMethod.askAll(preparing, m, asked, request.Token)
	for _, index := range indexes {
		request.Index = max(request.Index, index)
	}
	digesting, cancel := context.WithTimeout(ctx, digestTimeouts*timeout)
	defer cancel()
	digests, _ := digestMethod.askAll(digesting, m, only(members, slices.Collect(maps.Keys(indexes))), request)
	maps.DeleteFunc(digests, func(_ transport.NodeID, d digest) bool { return !d.follows(request.Slice.From) })

	result := sliceResult{verdict: judge(members, digests), index: request.Index, digests: digests}
	possibleParties := idsOf(withoutObservers(members))
	result.parties = intersection(result.answered(), possibleParties)
	result.settled, result.incomplete = len(result.parties) == len(possibleParties), len(digests) < len(asked)
	if result.differs {
		m.logDifference(result)
	}
	if len(result.odd) > 0 && !m.tell(ctx, only(members, result.odd), report{Differs: &request.Slice}) {
		result.settled = false
	}
	return result
}

// logDifference logs a difference, unless it has just logged the same.
func (m *Monitor) logDifference(result sliceResult) {
	odd := m.names(result.odd)
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.loggedDifference == odd+result.table && time.Since(m.loggedAt) < time.Minute {
		return
	}
	m.loggedDifference, m.loggedAt = odd+result.table, time.Now()
	if odd == "" {
		m.log.Error("members differ, and no majority agrees: nothing is replaced", "table", result.table, "index", result.index)
	} else {
		m.log.Error("members differ from the majority", "members", odd, "table", result.table, "index", result.index)
	}
}

// follows reports whether a correct member could have sent a digest for the slice from a key.
func (d digest) follows(from []byte) bool {
	if d.First == nil {
		return d.Next == nil
	}
	return len(d.First) > 0 && bytes.Compare(d.First, from) >= 0 && bytes.Compare(d.Next, d.First) > 0
}

// tell sends a report, and returns whether all members have received it.
func (m *Monitor) tell(ctx context.Context, members []raftgroup.Member, r report) bool {
	ctx, cancel := context.WithTimeout(ctx, prepareTimeouts*m.parts.ElectionTimeout)
	defer cancel()
	_, errs := reportMethod.askAll(ctx, m, members, r)
	return len(errs) == 0
}

func only(members []raftgroup.Member, ids []transport.NodeID) []raftgroup.Member {
	return slices.DeleteFunc(slices.Clone(members), func(member raftgroup.Member) bool { return !slices.Contains(ids, member.ID) })
}

func (m *Monitor) names(ids []transport.NodeID) string {
	var names []string
	for _, id := range ids {
		names = append(names, m.parts.Name(id))
	}
	slices.Sort(names)
	return strings.Join(names, ", ")
}
