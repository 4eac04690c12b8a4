package membership

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate/internal/replication/transport"
	"github.com/quorate/quorate/internal/state/statemachine"
	"github.com/quorate/quorate/internal/test/seeds"
)

// listedSeats is seatsOf for members that have been sound for 10 s. A digit is the position of a member in its list, x says
// that its name was removed, u that its position is unknown, and each f that it has had a swap.
func listedSeats(line string) []memberState {
	seats := seatsOf(line)
	for i, text := range strings.Fields(line) {
		s, marks := &seats[i], text[1:]
		if at := strings.IndexAny(marks, "123456789"); at >= 0 {
			s.position = int(marks[at] - '0')
		}
		s.wasRemoved, s.positionUnknown = strings.Contains(marks, "x"), strings.Contains(marks, "u")
		s.swaps, s.soundFor = strings.Count(marks, "f"), 10*time.Second
	}
	rankMembers(seats)
	return seats
}

func TestMembership_Next_FollowsTheLists(t *testing.T) {
	for _, tt := range []struct {
		name, members string
		wanted        int
		want          change
	}{
		{"a listed standby is promoted before an older one", "av1 bv2 cs ds3", 3, change{promote: "d"}},
		{"and a removed one last", "av1 bv2 cs3x ds", 3, change{promote: "d"}},
		{"but it stands in", "av1 bv2 cs3x", 3, change{promote: "c"}},
		{"a listed standby takes its vote back", "av1 bv cv ds3 es2", 3, change{swapIn: "e"}},
		{"from the youngest of the others", "av1 bv cv es dv2", 3, change{demote: "c"}},
		{"or from one that is later in the list", "av1 bv3 cv4 ds2", 3, change{swapIn: "d"}},
		{"any standby takes the vote of a removed name", "av bv cv1x ds", 3, change{swapIn: "d"}},
		{"the only voter", "av bs1", 1, change{swapIn: "b"}},
		{"which then hands over", "av bv1", 1, change{handOver: "b"}},
		{"age causes no swap", "bv as cv dv", 3, change{}},
		{"nor does an equal position", "bv1 as1 cv1 dv1", 3, change{}},
		{"a removed name gets no vote back", "av bv cv ds1x", 3, change{}},
		{"nor does an observer", "av bv cv ds1n", 3, change{}},
		{"a standby that is catching up", "av bv cv dl1", 3, change{}},
		{"cannot serve", "av bv cv ds1~", 3, change{}},
		{"is damaged", "av bv cv ds1!", 3, change{}},
		{"or has just had a swap", "av bv cv ds1f", 3, change{}},
		{"a voter has not answered yet", "av bv? cv ds1", 3, change{}},
		{"cannot serve", "av bv~ cv ds1", 3, change{}},
		{"is unreachable", "av bv cv- ds1", 3, change{swapIn: "d"}},
		{"there is no number of voters", "av bv cv ds1", 0, change{}},
		{"a voter's position is unknown", "av bvu cv ds1", 3, change{}},
		{"so that age decides", "av5 bvu cv4 dv1", 3, change{demote: "d"}},
		{"a stopped standby's position is unknown", "av bv cv ds1 elu-", 3, change{swapIn: "d"}},
	} {
		seats := listedSeats(tt.members)
		m := &Manager{config: Config{Self: seats[0].id, ElectionTimeout: time.Second, ReplaceAfter: time.Hour}}
		if got := m.nextChange(seats, tt.wanted); got != tt.want {
			t.Errorf("%s: %s: got %+v, want %+v", tt.name, tt.members, got, tt.want)
		}
	}
}

// machine is a machine of a model cluster. Each has the manager of its process.
type machine struct {
	name     string
	position int
	// id is the node on its disk, or "" if that is empty.
	id transport.NodeID
	// isPrevious is true while it runs the previous release.
	up, isPrevious, wasRemoved bool
	manager                    *Manager
}

// seat is a member of a model cluster.
type seat struct {
	*machine
	node  transport.NodeID
	voter bool
	// joined is when it became a member or last started, and heard when it last answered.
	joined, heard time.Time
}

func (s *seat) answers() bool { return s.up && s.id == s.node }

// model is a cluster without raft, whose leader makes the changes that package membership plans.
type model struct {
	*testing.T
	random   *rand.Rand
	machines []*machine
	seats    []*seat
	leader   *seat
	removals []statemachine.Removal
	wanted   int
	now      time.Time
	// ids, changes and swaps count what has happened, and story describes it.
	ids, changes, swaps int
	story               []string
}

const modelReplaceAfter = 8 * time.Second

// newModel founds a cluster on machines with random names, of which some have a random place in one list.
func newModel(t *testing.T, seed uint64, machines, listed, wanted int) *model {
	c := &model{T: t, random: rand.New(rand.NewPCG(seed, 0)), wanted: wanted, now: time.Unix(1e9, 0)}
	c.note("seed %d, %d voters", seed, wanted)
	numbers := c.random.Perm(20)
	for i, position := range c.random.Perm(machines) {
		m := &machine{name: fmt.Sprint([]string{"db-", "old", "new"}[c.random.IntN(3)], numbers[i])}
		if position < listed {
			m.position = position + 1
		}
		c.machines = append(c.machines, m)
		c.start(m)
		c.seats[i].voter = i < wanted // whatever the list says, as after a restore
	}
	c.leader = c.seats[0]
	return c
}

func (c *model) note(format string, args ...any) {
	c.story = append(c.story, fmt.Sprintf(format, args...))
}

func (c *model) fail(format string, args ...any) {
	c.Helper()
	c.Fatalf("%s\n%s", fmt.Sprintf(format, args...), strings.Join(c.story, "\n"))
}

func (c *model) seatOf(id transport.NodeID) *seat {
	if at := slices.IndexFunc(c.seats, func(s *seat) bool { return s.node == id }); at >= 0 {
		return c.seats[at]
	}
	return nil
}

// start starts a machine, which joins anew unless it is a member.
func (c *model) start(m *machine) {
	if c.seatOf(m.id) == nil {
		c.ids++
		m.id = transport.NodeID(fmt.Sprint(m.name, "#", c.ids))
		c.seats = append(c.seats, &seat{machine: m, node: m.id})
	}
	c.note("%s starts at position %d", m.id, m.position)
	m.up = true
	m.manager = &Manager{config: Config{Self: m.id, ElectionTimeout: time.Second, ReplaceAfter: modelReplaceAfter}, stability: newStability()}
	s := c.seatOf(m.id)
	s.joined, s.heard = c.now, c.now
}

// tolerance returns how many more voters may fail.
func (c *model) tolerance() int {
	voters, answering := 0, 0
	for _, s := range c.seats {
		if s.voter {
			voters++
			if s.answers() {
				answering++
			}
		}
	}
	return answering - voters/2 - 1
}

func (c *model) lead(s *seat) {
	c.note("%s leads", s.node)
	c.leader = s
	clear(s.manager.stability.soundSince)
}

// stop stops a machine, unless that would end the majority.
func (c *model) stop(m *machine) bool {
	s := c.seatOf(m.id)
	if !m.up || s.voter && c.tolerance() < 1 {
		return false
	}
	c.note("%s stops", m.id)
	m.up = false
	if s == c.leader {
		c.elect(s)
	}
	return true
}

// elect makes a random voter the leader, other than one that has failed or leaves.
func (c *model) elect(but *seat) {
	others := slices.DeleteFunc(slices.Clone(c.seats), func(s *seat) bool { return s == but || !s.voter || !s.answers() })
	if len(others) > 0 {
		c.lead(others[c.random.IntN(len(others))])
	}
}

func (c *model) drop(id transport.NodeID) {
	c.seats = slices.DeleteFunc(c.seats, func(s *seat) bool { return s.node == id })
}

// observe follows Manager.observe. A member catches up in two seconds.
func (c *model) observe() (states []memberState) {
	for i, s := range c.seats {
		if s.answers() {
			s.heard = c.now
		}
		state := memberState{
			id: s.node, name: s.name, voter: s.voter, answers: s.answers(), silent: c.now.Sub(s.heard),
			caughtUp: s.voter || s.answers() && c.now.Sub(s.joined) >= 2*time.Second,
			position: s.position, positionUnknown: s.isPrevious || c.leader.isPrevious, wasRemoved: wasRemoved(c.removals, s.node, s.name),
		}
		for _, newer := range c.seats[i+1:] {
			if newer.machine == s.machine && newer.answers() {
				state.successor, state.hasSuccessor, state.successorVotes = newer.node, true, newer.voter
			}
		}
		states = append(states, state)
	}
	c.leader.manager.assess(states, c.now)
	if c.leader.isPrevious { // the worst case: it ranks the members the other way round, and hands over to any voter
		for i := range states {
			states[i].rank, states[i].precedence, states[i].positionUnknown = -i, 0, false
		}
	}
	return states
}

// run lets the leaders work for a time, and checks that no swap lowers the tolerance.
func (c *model) run(d time.Duration) {
	for end := c.now.Add(d); c.now.Before(end); c.now = c.now.Add(time.Second) {
		for steps := 0; c.step(); steps++ {
			if steps > 100 {
				c.fail("the leaders undo each other's work")
			}
		}
	}
}

// step follows Manager.step.
func (c *model) step() bool {
	m, states, before := c.leader.manager, c.observe(), c.tolerance()
	next := m.nextChange(states, c.wanted)
	if next == (change{}) {
		return false
	}
	c.note("%s: %+v", c.now.Format(time.TimeOnly), next)
	c.changes++
	switch {
	case next.promote != "":
		c.seatOf(next.promote).voter = true
	case next.swapIn != "":
		c.seatOf(next.swapIn).voter = true
		m.stability.noteSwap(c.seatOf(next.swapIn).name)
		c.swaps++
	case next.demote != "":
		c.seatOf(next.demote).voter = false
	case next.handOver != "":
		c.lead(c.seatOf(next.handOver))
	default:
		m.heir = findState(states, next.remove).successor
		c.drop(cmp.Or(next.remove, next.forget))
	}
	// A voter in excess may add to what the number of voters tolerates.
	if after := c.tolerance(); after < min(before, (c.wanted-1)/2) {
		c.fail("the cluster tolerated %d failures, and now %d", before, after)
	}
	return true
}

// remove removes the member of a machine for an operator, if the others can do without it.
func (c *model) remove(m *machine) {
	s := c.seatOf(m.id)
	if s == nil || s.voter && c.tolerance() < 1 {
		return
	}
	if s == c.leader {
		c.elect(s)
	}
	c.note("the operator removes %s", s.node)
	states := c.observe()
	if isWorthRemembering(findState(states, s.node), states) {
		c.removals, m.wasRemoved = withRemoval(c.removals, s.node, s.name), true
	}
	c.drop(s.node)
	m.up = false
}

func (c *model) disturb() {
	m := c.machines[c.random.IntN(len(c.machines))]
	switch c.random.IntN(12) {
	case 0, 1, 2:
		c.stop(m)
	case 3, 4:
		if c.stop(m) {
			m.id = "" // its disk is lost
		}
	case 5:
		c.remove(m)
	case 6:
		c.elect(nil)
	case 7:
		c.wanted = 1 + c.random.IntN(5)
		c.note("the operator sets %d voters", c.wanted)
	default:
		if !m.up {
			c.start(m)
		}
	}
}

// settle ends the faults, and checks that the changes end too.
func (c *model) settle() {
	for _, m := range c.machines {
		if !m.up {
			c.start(m)
		}
	}
	c.run(15 * time.Minute) // longer than any delay of a swap
	before := c.changes
	for range 5 {
		c.elect(nil)
		c.run(10 * time.Second)
	}
	if c.changes != before {
		c.fail("another leader changes the members again")
	}
}

func TestPrecedence_AfterAnyHistory_TheListedNodesVote(t *testing.T) {
	swaps := 0
	for seed := range seeds.From(t, 300) {
		draw := rand.New(rand.NewPCG(seed, 1))
		machines := 2 + draw.IntN(7)
		c := newModel(t, seed, machines, draw.IntN(machines+1), 1+draw.IntN(min(machines, 5)))
		isMixed := draw.IntN(4) == 0
		for _, m := range c.machines {
			m.isPrevious = isMixed && draw.IntN(2) == 0
		}
		for range 30 {
			c.disturb()
			c.run(time.Duration(draw.IntN(12)) * time.Second)
		}
		if isMixed {
			c.settle()
			for _, m := range c.machines {
				m.isPrevious = false
			}
		}
		c.settle()
		c.mustFollowTheList()
		swaps += c.swaps
	}
	if swaps == 0 && seeds.Count() == 0 {
		t.Error("no history has needed a swap")
	}
}

// mustFollowTheList checks who votes, and stops all members that the operator has not listed.
func (c *model) mustFollowTheList() {
	listed := slices.DeleteFunc(slices.Clone(c.machines), func(m *machine) bool { return m.position == 0 || m.wasRemoved })
	slices.SortFunc(listed, func(a, b *machine) int { return a.position - b.position })
	listed = listed[:min(len(listed), c.wanted)]
	voters, removedVotes, otherStandsBy := 0, false, false
	for _, s := range c.seats {
		if s.voter {
			voters++
		} else if slices.Contains(listed, s.machine) {
			c.fail("%s is listed, and has no vote", s.node)
		}
		removedVotes = removedVotes || s.voter && s.wasRemoved
		otherStandsBy = otherStandsBy || !s.voter && !s.wasRemoved
	}
	if len(c.seats) != len(c.machines) || voters != min(c.wanted, len(c.machines)) || removedVotes && otherStandsBy {
		c.fail("%d of %d members vote; a removed name votes: %v", voters, len(c.seats), removedVotes)
	}
	for _, m := range c.machines {
		m.up = slices.Contains(listed, m)
	}
	if len(listed) > c.wanted/2 && c.tolerance() < 0 {
		c.fail("the listed nodes are no majority")
	}
}

func TestPrecedence_FlappingNode_CausesFewSwaps(t *testing.T) {
	c := newModel(t, 1, 4, 3, 3)
	c.settle()
	flapping := c.seats[slices.IndexFunc(c.seats, func(s *seat) bool { return s.voter && s != c.leader })]
	flap := func() {
		c.stop(flapping.machine)
		c.run(2 * modelReplaceAfter)
		c.start(flapping.machine)
		c.run(10 * time.Second)
	}
	c.run(2 * time.Hour)
	c.swaps = 0
	for range 20 {
		flap()
	}
	if c.swaps != 1 {
		c.fail("20 returns have caused %d swaps", c.swaps)
	}
	c.run(2 * time.Hour) // it gets its vote, and its failures are forgotten
	flap()
	if c.swaps != 3 {
		c.fail("after two calm hours and one return, there have been %d swaps", c.swaps)
	}
}

func TestWithRemoval_KeepsTheNewest(t *testing.T) {
	var removals []statemachine.Removal
	for i := range removalsMax + 1 {
		removals = withRemoval(removals, "old", fmt.Sprint(i))
	}
	if len(removals) != removalsMax || wasRemoved(removals, "new", "0") || !wasRemoved(removals, "new", "1") || wasRemoved(removals, "old", "1") {
		t.Errorf("got %v", removals)
	}
}
