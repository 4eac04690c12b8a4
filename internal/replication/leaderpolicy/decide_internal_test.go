package leaderpolicy

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/quorate/quorate/internal/replication/transport"
)

// calm returns the situation of a leader with two healthy voters, a and b. The election timeout is a second.
func calm() Situation {
	return Situation{Now: time.Unix(1e9, 0), Timeout: time.Second, Voters: []Voter{
		{ID: "a", Healthy: true, HealthyFor: time.Minute}, {ID: "b", Healthy: true, HealthyFor: time.Minute},
	}}
}

type circumstance func(*Situation)

func claimed(reason Reason, to ...transport.NodeID) circumstance {
	return func(s *Situation) { s.Claims = append(s.Claims, Claim{reason, to}) }
}

// replaced says that a leader was replaced at some times, given in seconds before now.
func replaced(leader transport.NodeID, reason Reason, ago ...time.Duration) circumstance {
	return func(s *Situation) {
		for _, seconds := range ago {
			s.History = s.History.after(leader, reason, s.Now.Add(-seconds*time.Second), s.Timeout)
		}
	}
}

// damaged sets the conditions of the leader and of the two voters.
func damaged(own, a, b Condition) circumstance {
	return func(s *Situation) { s.Condition, s.Voters[0].Condition, s.Voters[1].Condition = own, a, b }
}

func TestDecide(t *testing.T) {
	type all = []circumstance
	preferB := func(s *Situation) { s.Voters[1].Priority = 5 }
	unhealthyA := func(s *Situation) { s.Voters[0].Healthy, s.Voters[0].HealthyFor = false, 0 }
	failingA := func(s *Situation) { s.Voters[0].Failing = true }
	newerUsed := func(ago time.Duration) circumstance { return func(s *Situation) { s.NewerUsed = s.Now.Add(-ago) } }
	slowDisk, migration, unknown := claimed(ReasonSlowDisk), claimed(ReasonMigration, "a"), claimed(ReasonUnknownOperation, "b")
	for name, c := range map[string]struct {
		given all
		want  string
	}{
		"no reason":                             {nil, ""},
		"the operator outranks health":          {all{slowDisk, claimed(ReasonOperator, "b")}, "operator [b]"},
		"health outranks space":                 {all{claimed(ReasonDiskSpace), slowDisk}, "slow-disk [a b]"},
		"space outranks releases":               {all{unknown, claimed(ReasonDiskSpace)}, "disk-space [a b]"},
		"an operation outranks a migration":     {all{migration, unknown}, "unknown-operation [b]"},
		"a migration outranks priority":         {all{preferB, migration}, "migration [a]"},
		"a failed attempt lets lower ones pass": {all{slowDisk, unknown, func(s *Situation) { s.Attempts.retryAt[ReasonSlowDisk] = s.Now.Add(1) }}, "unknown-operation [b]"},

		"damage outranks health":              {all{damaged(Distrusted, Sound, Sound), slowDisk}, "damaged [a b]"},
		"equal damage changes nothing":        {all{damaged(Distrusted, Distrusted, Unusable)}, ""},
		"the least damaged voter comes first": {all{damaged(Unusable, Distrusted, Sound)}, "damaged [b a]"},
		"a damaged voter is no successor":     {all{damaged(Sound, Distrusted, Sound), slowDisk}, "slow-disk [b]"},
		"unless the leader shuts down":        {all{damaged(Sound, Distrusted, Sound), claimed(ReasonShutdown)}, "shutdown [b a]"},
		"a leader that can serve cools down":  {all{damaged(Distrusted, Sound, Sound), replaced("a", ReasonDamaged, 1)}, ""},
		"a leader that cannot serve does not": {all{damaged(Unusable, Sound, Unusable), replaced("b", ReasonDamaged, 1)}, "damaged [a]"},

		"priority orders successors":         {all{preferB, claimed(ReasonShutdown)}, "shutdown [b a]"},
		"an unhealthy voter comes last":      {all{unhealthyA, claimed(ReasonShutdown)}, "shutdown [b a]"},
		"a slow voter comes last":            {all{preferB, func(s *Situation) { s.Voters[1].Slow = true }, claimed(ReasonShutdown)}, "shutdown [a b]"},
		"a failing voter is no successor":    {all{failingA, claimed(ReasonOperator, "a")}, ""},
		"unless the leader may be the cause": {all{failingA, claimed(ReasonNotCommitting)}, "not-committing [a b]"},
		"also on request":                    {all{failingA, claimed(ReasonNotCommitting), claimed(ReasonOperator, "a")}, "operator [a]"},
		"priority cancels no snapshot":       {all{preferB, func(s *Situation) { s.Snapshotting = true }}, ""},
		"a learner is no successor":          {all{claimed(ReasonUnknownOperation, "learner")}, ""},
		"two voters need the slow leader":    {all{slowDisk, func(s *Situation) { s.Voters = s.Voters[:1] }}, ""},
		"a full leader needs a majority":     {all{unhealthyA, claimed(ReasonDiskSpace)}, ""},

		"priority":                         {all{preferB}, "priority [b]"},
		"priority of an unsettled voter":   {all{preferB, func(s *Situation) { s.Voters[1].HealthyFor = 9 * time.Second }}, ""},
		"priority after a loss":            {all{preferB, replaced("b", reasonLost, 29)}, ""},
		"priority after the cooldown":      {all{preferB, replaced("b", reasonLost, 30)}, "priority [b]"},
		"priority after three losses":      {all{preferB, replaced("b", reasonLost, 300, 200, 119)}, ""},
		"priority after the operator":      {all{preferB, replaced("b", ReasonOperator, 29)}, ""},
		"priority after one restart":       {all{preferB, replaced("b", ReasonShutdown, 11)}, "priority [b]"},
		"priority after repeated restarts": {all{preferB, replaced("b", ReasonShutdown, 30, 11)}, ""},
		"old losses are forgotten":         {all{preferB, replaced("b", reasonLost, 5000, 4000, 30)}, "priority [b]"},

		"the older release cools down as one": {all{preferB, replaced("b", ReasonUnknownOperation, 40), replaced("a", ReasonUnknownOperation, 29)}, ""},
		"for as long as its last member":      {all{preferB, replaced("b", ReasonUnknownOperation, 40), replaced("a", ReasonUnknownOperation, 30)}, "priority [b]"},
		"so does the newer release":           {all{preferB, replaced("b", ReasonMigration, 40), replaced("a", ReasonMigration, 29)}, ""},
		"another release does not wait":       {all{preferB, replaced("b", ReasonMigration, 40), replaced("a", ReasonUnknownOperation, 1)}, "priority [b]"},
		"the older release is the last guess": {all{preferB, replaced("b", ReasonUnknownOperation, 40), claimed(ReasonUnknownOperation)}, "unknown-operation [a b]"},
		"failures do not cool down as one":    {all{preferB, replaced("b", reasonLost, 40), replaced("a", reasonLost, 1)}, "priority [b]"},

		"the successor fails alike":           {all{slowDisk, replaced("a", ReasonSlowDisk, 3)}, ""},
		"and so did other leaders":            {all{slowDisk, replaced("a", ReasonSlowDisk, 27), replaced("b", ReasonSlowDisk, 23, 15)}, ""},
		"the earlier handovers have helped":   {all{slowDisk, replaced("a", ReasonSlowDisk, 300, 200, 4)}, "slow-disk [b a]"},
		"another fault does not wait":         {all{slowDisk, replaced("a", ReasonNotCommitting, 1)}, "slow-disk [b a]"},
		"a request does not wait":             {all{claimed(ReasonOperator, "a"), replaced("a", ReasonOperator, 0)}, "operator [a]"},
		"a migration does not undo health":    {all{migration, replaced("a", ReasonSlowDisk, 20)}, ""},
		"a migration forgives one crash":      {all{migration, unhealthyA, replaced("a", reasonLost, 5)}, "migration [a]"},
		"but not repeated outages":            {all{migration, unhealthyA, replaced("a", ReasonDiskSpace, 20), replaced("a", reasonLost, 15)}, ""},
		"until the member has settled":        {all{migration, replaced("a", reasonLost, 20, 15)}, "migration [a]"},
		"a migration follows the operator":    {all{migration, replaced("c", ReasonMigration, 2), replaced("a", ReasonOperator, 0)}, "migration [a]"},
		"but lets a repeated request pass":    {all{migration, replaced("c", ReasonMigration, 1), replaced("a", ReasonOperator, 0)}, ""},
		"a migration waits for a new command": {all{migration, newerUsed(time.Second)}, ""},
		"also before its first call":          {all{migration, replaced("a", ReasonUnknownOperation, 1)}, ""},
		"but not once it is unused":           {all{migration, newerUsed(2 * time.Second)}, "migration [a]"},
		"a new command waits for no migration": {
			all{unknown, replaced("a", ReasonUnknownOperation, 9, 6, 3), replaced("b", ReasonMigration, 0)}, "unknown-operation [b]"},
	} {
		s := calm()
		for _, apply := range c.given {
			apply(&s)
		}
		got := ""
		if decided, due := Decide(s); due {
			got = fmt.Sprint(reasonTexts[decided.Reason].name, " ", decided.To)
		}
		if got != c.want {
			t.Errorf("%s: decided %q, want %q", name, got, c.want)
		}
	}
}

// Two members each have a lasting reason to hand over to the other. A damaged member gets leadership back for none of them.
func TestDecide_NoTwoReasonsMakeLeadershipCircle(t *testing.T) {
	for first := ReasonPriority; first < ReasonDamaged; first++ {
		s := calm()
		s.Claims, s.Voters[0].Priority = []Claim{{Reason: first}}, 1
		damaged(Sound, Distrusted, Distrusted)(&s)
		if decided, due := Decide(s); due {
			t.Errorf("a damaged member leads because %s", decided.Reason)
		}
		for second := max(first, ReasonMigration); second < ReasonDamaged; second++ {
			s, changes := calm(), 0
			reasons, ids := []Reason{first, second}, []transport.NodeID{"x", "y"}
			for range 3600 {
				s.Now = s.Now.Add(time.Second)
				s.Claims, s.Voters[0].ID, s.Voters[0].Priority = []Claim{{Reason: reasons[0]}}, ids[1], 0
				if reasons[0] == ReasonPriority {
					s.Voters[0].Priority = 1
				}
				if decided, due := Decide(s); due {
					s.History = s.History.after(ids[0], decided.Reason, s.Now, s.Timeout)
					slices.Reverse(reasons)
					slices.Reverse(ids)
					changes++
				}
			}
			if changes < 2 || changes > 26 { // there and back for nine doublings, and then each 16 minutes
				t.Errorf("%s against %s: %d changes in an hour", reasonTexts[first].name, reasonTexts[second].name, changes)
			}
		}
	}
}

func TestReason_NamesAreDistinct(t *testing.T) {
	for reason := range reasonCount {
		if got := ReasonNamed(reasonTexts[reason].name); got != reason || reason.String() == "" {
			t.Errorf("reason %d (%q) is read as %d", reason, reason, got)
		}
	}
}
