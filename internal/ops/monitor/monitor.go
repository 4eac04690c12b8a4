// Package monitor turns one status of a cluster after the other into what people look at: calls a second,
// latency, and events in sentences. What needs attention is decided by package node.
//
// It knows only what is in a status, so it works the same beside a node, for the dashboard, and beside a client,
// for quorate top. What happens and is over between two statuses is not seen. Calls through a member are not counted
// while it does not answer.
package monitor

import (
	"cmp"
	"strings"
	"time"

	"github.com/quorate/quorate/internal/base/sorting"
	"github.com/quorate/quorate/internal/stats"
	"github.com/quorate/quorate/node"
)

const (
	// SamplesMax bounds the history: 15 minutes of one sample a second.
	SamplesMax = 900
	// EventsMax bounds the events that are kept.
	EventsMax = 50
	// sampleMin is the least time between two samples. It is below a second, since tickers are not exact.
	sampleMin = 900 * time.Millisecond
)

// Sample is the calls through all members in about one second.
type Sample struct {
	// Time is its end, in milliseconds since 1970.
	Time int64 `json:"time"`
	// Reads, Writes and Failed are calls a second.
	Reads  float32 `json:"reads"`
	Writes float32 `json:"writes"`
	Failed float32 `json:"failed"`
	// P50 and P99 are milliseconds, estimated from a histogram; 0 if there were no calls.
	P50 float32 `json:"p50"`
	P99 float32 `json:"p99"`
}

// Member is a member as it is shown.
type Member struct {
	node.Member
	// Duty is the result of RoleOf.
	Duty string `json:"duty"`
	// Rate is the calls a second through the member.
	Rate float32 `json:"rate"`
}

// View is a cluster at one moment, with its history. Its slices are never modified.
type View struct {
	// Summary is the state in a sentence, and Health the same in a word: OK, Degraded or Down.
	Summary string `json:"summary"`
	Health  string `json:"health"`
	// Backups is the result of DescribeBackups.
	Backups string `json:"backups,omitempty"`
	Facts   []Fact `json:"facts,omitempty"`
	// Status has no members: they are in Members, in the order of CompareMembers.
	Status  node.Status `json:"status"`
	Members []Member    `json:"members"`
	// Samples and Events have the newest last.
	Samples []Sample `json:"samples"`
	Events  []Event  `json:"events"`
}

// Monitor has the history of a cluster. The zero value has none. It is for one goroutine.
type Monitor struct {
	view View
	// last is the newest status, and sampled that of the newest sample, from the time sampledAt.
	last, sampled node.Status
	sampledAt     time.Time
	rates         map[string]float32 // by member id
	roster        roster
	concerns      openConcerns
	// wasUp is true once a status had no outage.
	wasUp bool
}

// Observe adds the status of a moment, and returns the cluster as it is then.
func (m *Monitor) Observe(now time.Time, status node.Status) View {
	if m.sampledAt.IsZero() {
		m.sampled, m.sampledAt = status, now
		m.note(Event{now.UnixMilli(), Info, "Started monitoring: " + describeBriefly(status)})
		m.roster.observe(now, status) // the first status is no change
	} else {
		m.note(m.roster.observe(now, status)...)
	}
	if len(status.Members) > 0 { // every node begins without members, which is no event
		m.note(m.concerns.observe(now, status, sameLeader(m.last, status), m.wasUp)...)
	}
	m.wasUp = m.wasUp || health(status) != Down
	if now.Sub(m.sampledAt) >= sampleMin {
		m.sample(now, status)
	}
	m.last = status
	m.view.Summary, m.view.Health, m.view.Members = Describe(status), health(status), nil
	for _, member := range status.Members {
		shown := Member{member, RoleOf(status, member), m.rates[member.ID]}
		shown.Calls = node.Calls{}
		m.view.Members = append(m.view.Members, shown)
	}
	sorting.Stable(m.view.Members, func(a, b Member) int { return CompareMembers(a.Member, b.Member) })
	m.view.Backups, m.view.Status = DescribeBackups(status.Backups), status
	m.view.Status.Members = nil
	m.view.Facts = factsOf(cmp.Or(status.Time, now), status)
	return m.view
}

// describeBriefly is Describe without the long advice of a node that waits.
func describeBriefly(s node.Status) string {
	switch {
	case len(s.Members) > 0:
		return Describe(s)
	case s.Cluster == "":
		return "the node has no cluster yet"
	}
	return "the node does not know its members yet"
}

func (m *Monitor) note(events ...Event) { m.view.Events = newest(m.view.Events, EventsMax, events...) }

// sample adds the calls since the last sample.
func (m *Monitor) sample(now time.Time, status node.Status) {
	perSecond := func(calls uint64) float32 { return float32(float64(calls) / now.Sub(m.sampledAt).Seconds()) }
	s := Sample{Time: now.UnixMilli()}
	var durations []uint64
	m.rates = make(map[string]float32)
	for _, member := range status.Members {
		before, _ := find(m.sampled, member.ID)
		calls, ok := since(before.Calls, member.Calls)
		if !ok {
			continue
		}
		s.Reads, s.Writes, s.Failed = s.Reads+perSecond(calls.Reads), s.Writes+perSecond(calls.Writes), s.Failed+perSecond(calls.Failed)
		m.rates[member.ID] = perSecond(calls.Reads + calls.Writes)
		for i, count := range calls.Durations {
			if i == len(durations) {
				durations = append(durations, 0)
			}
			durations[i] += count
		}
	}
	s.P50, s.P99 = float32(stats.Quantile(durations, 0.5).Seconds()*1000), float32(stats.Quantile(durations, 0.99).Seconds()*1000)
	m.view.Samples = newest(m.view.Samples, SamplesMax, s)
	m.sampled, m.sampledAt = status, now
}

// since returns the calls between two counts of a member. It returns false if the member did not answer both times,
// or was restarted.
func since(before, now node.Calls) (calls node.Calls, ok bool) {
	if len(now.Durations) == 0 || len(now.Durations) != len(before.Durations) || now.Reads < before.Reads || now.Writes < before.Writes || now.Failed < before.Failed {
		return node.Calls{}, false
	}
	calls = node.Calls{Reads: now.Reads - before.Reads, Writes: now.Writes - before.Writes, Failed: now.Failed - before.Failed}
	for i, count := range now.Durations {
		if count < before.Durations[i] {
			return node.Calls{}, false
		}
		calls.Durations = append(calls.Durations, count-before.Durations[i])
	}
	return calls, true
}

// newest appends to a list and returns its last elements, at most limit. It changes no element that the list has.
func newest[T any](list []T, limit int, more ...T) []T {
	list = append(list, more...)
	return list[max(0, len(list)-limit):]
}

// Serves reports whether a member answers and can serve.
func Serves(m node.Member) bool { return m.Reached && m.NotReady == "" }

// IsObserver reports whether a member has the role observer. A voter with NeverVote has that role only after it has given up its vote.
func IsObserver(m node.Member) bool { return m.NeverVote && !m.Voter }

// CompareMembers orders members by name, with the observers last.
func CompareMembers(a, b node.Member) int {
	switch {
	case IsObserver(a) == IsObserver(b):
		return cmp.Or(strings.Compare(a.Name, b.Name), strings.Compare(a.ID, b.ID))
	case IsObserver(a):
		return 1
	}
	return -1
}
