package integrity

import (
	"bytes"
	"context"
	"maps"
	"reflect"
	"slices"
	"strings"

	"github.com/quorate/quorate/internal/replication/raftgroup"
	"github.com/quorate/quorate/internal/replication/transport"
)

// A dispute is a difference that no independent majority has decided. Each member that hears of it records it, because a later
// comparison may lack the member that differs.

const (
	// keysMax bounds the keys of a table that differs, and of a suspicion. Once a list of differences has keysTotalMax keys, each
	// further table gets one. So a list has at most 23 keys, or 8 KiB of JSON.
	keysMax      = 8
	keysTotalMax = 16
	// KeyBytesMax is the length to which the key of a difference is cut.
	KeyBytesMax = 256

	disputeAdvice = "start the members that are down. If all run, compare the copies that `quorate verify` shows, " +
		"and write the right rows with `quorate rows put TABLE KEY ROW`, or keep the data of one member with `quorate verify --choose NAME`"
)

// IsDispute reports whether no majority has decided the difference.
func (d Difference) IsDispute() bool { return len(d.Odd) == 0 }

// WithDifferences returns a new list that also has some differences, within the limits.
func WithDifferences(all []Difference, added ...Difference) []Difference {
	all = slices.Clone(all)
	for _, d := range added {
		at := slices.IndexFunc(all, func(old Difference) bool { return old.Table == d.Table && slices.Equal(old.Odd, d.Odd) })
		if at < 0 && len(all) >= differencesMax {
			continue
		}
		if at < 0 {
			at, all = len(all), append(all, Difference{Table: d.Table, Odd: d.Odd})
		}
		merged := &all[at]
		merged.Index = max(merged.Index, d.Index)
		merged.Parties = slices.Compact(slices.Sorted(slices.Values(slices.Concat(merged.Parties, d.Parties))))
		for _, key := range d.Keys {
			if key = key[:min(len(key), KeyBytesMax)]; roomForKeys(all, d.Table) > 0 && !hasKey(merged.Keys, key) {
				merged.Keys = append(slices.Clip(merged.Keys), key)
			}
		}
	}
	return all
}

// roomForKeys returns how many more keys of a table a list of differences takes. A name in parentheses has no keys that
// people know, and needs one for reviewDisputes.
func roomForKeys(all []Difference, table string) int {
	own, total := 0, 0
	for _, d := range all {
		total += len(d.Keys)
		if d.Table == table {
			own += len(d.Keys)
		}
	}
	if strings.HasPrefix(table, "(") {
		return 1 - own
	}
	return max(1-own, min(keysMax-own, keysTotalMax-total))
}

func hasKey(keys [][]byte, key []byte) bool {
	return slices.ContainsFunc(keys, func(known []byte) bool { return bytes.Equal(known, key) })
}

func isSubset(some, all []transport.NodeID) bool { return len(intersection(some, all)) == len(some) }

// dispute tells all members of a contested slice of some size, and returns the difference. It looks for as many keys as fit
// beside the known differences.
func (m *Monitor) dispute(ctx context.Context, contested sliceResult, size int, known []Difference) Difference {
	d := Difference{Table: contested.table, Parties: contested.parties, Index: contested.index}
	if d.Table != positionName {
		d.Keys = m.findKeys(ctx, contested, size, roomForKeys(known, d.Table))
	}
	m.tell(ctx, m.parts.Group.Members(), report{Dispute: &d})
	return d
}

// findKeys returns up to some keys that differ in a slice. It compares ever smaller slices.
func (m *Monitor) findKeys(ctx context.Context, within sliceResult, size, most int) (keys [][]byte) {
	const narrowing = 4
	for from, step := within.first, size; len(keys) < most && from != nil && bytes.Compare(from, within.next) <= 0; {
		result := m.compareSlice(ctx, digestRequest{Slice: slice{from, step}}, within.parties)
		if result.incomplete || result.differs && result.table != within.table {
			break
		}
		if result.differs && step > 1 {
			step = max(step/narrowing, 1)
			continue
		}
		from = result.next
		// Equal rows have different digests if the next row is missing on a member.
		rows := slices.CompactFunc(slices.Collect(maps.Values(result.digests)), func(a, b digest) bool { return a.Hash == b.Hash })
		if len(rows) > 1 {
			keys, step = append(keys, result.first[:min(len(result.first), KeyBytesMax)]), size
		}
	}
	return keys
}

// takeDispute records a dispute that a member has found.
func (m *Monitor) takeDispute(d Difference) {
	before := m.config.Journal.Record().Disputes
	m.config.Journal.Change(func(r *Record) { r.addDispute(d, m.parts.Self) })
	if d.Index = 0; !reflect.DeepEqual(before, WithDifferences(before, d)) { // a suspect member repeats its report
		m.config.Journal.update(0, func(*Record) {})
	}
}

func (r *Record) addDispute(d Difference, self transport.NodeID) {
	r.Disputes = WithDifferences(r.Disputes, d)
	r.Contested = r.Contested || slices.Contains(d.Parties, self)
}

// addComparison records a whole comparison on a node whose state has a generation. A dispute from before it ends if a majority
// has decided its table, or if its parties were compared again with the same states.
func (r *Record) addComparison(c *Comparison, self transport.NodeID, generation uint64) {
	r.Compared, r.Comparing = c, nil
	r.Disputes = slices.DeleteFunc(slices.Clone(r.Disputes), func(d Difference) bool {
		since, contested := c.Since, false
		for _, found := range c.Differences {
			if found.IsDispute() && found.Table == d.Table { // it was reported before, and its keys replace the older ones
				since, contested = max(since, found.Index), true
			}
		}
		return d.Index <= since && (c.Decided && !contested || c.Intact && isSubset(d.Parties, c.Members))
	})
	r.Displaced = r.Displaced && len(r.Disputes) > 0
	for _, d := range c.Differences {
		if d.IsDispute() {
			// Stored(v0.4.0): a leader continues the comparison in its journal, in which that release has named no parties.
			if len(d.Parties) == 0 {
				d.Parties, d.Index = c.Members, c.Index
			}
			r.addDispute(d, self)
		}
	}
	if slices.Contains(c.Agreeing, self) && len(r.Disputes) == 0 {
		r.Agreed, r.Contested = c.Period, false
		if c.Generations[self] == generation {
			r.Confirmed = generation
		}
	}
}

// reviewDisputes compares the disputed keys, and all contents if that may end a dispute: a voter has returned, or the rows were
// written. It reports whether no dispute is left.
func (m *Monitor) reviewDisputes() bool {
	keys := &series{monitor: m}
	mayEnd := func(d Difference) bool {
		if len(d.Keys) == 0 {
			d.Keys = [][]byte{nil}
		}
		return !slices.ContainsFunc(d.Keys, func(key []byte) bool {
			result := keys.compare(m.ctx, digestRequest{Slice: slice{From: key, Bytes: 1}})
			return len(result.agreeing) == 0 && (result.differs || !result.intact || !isSubset(d.Parties, result.answered()))
		})
	}
	if slices.ContainsFunc(m.config.Journal.Record().Disputes, mayEnd) {
		_, _ = m.compareThoroughly() // its report ends the disputes
	}
	return len(m.config.Journal.Record().Disputes) == 0
}

// askDisputes returns the disputes of those among some members that answer. An observer may have missed the end of a dispute,
// and is not asked.
func (m *Monitor) askDisputes(ctx context.Context, members []raftgroup.Member) (all []Difference) {
	members = withoutObservers(members)
	conditions := m.conditions(ctx, members)
	for _, member := range members {
		all = WithDifferences(all, conditions[member.ID].Disputes...)
	}
	return all
}
