package sim_test

import (
	"fmt"
	"hash/fnv"
	"math/rand/v2"
	"slices"
	"time"
)

// source returns the random generator of one component of a seed. Components have names, so that a
// new one does not change the numbers of the others.
func source(seed uint64, component string) *rand.Rand {
	h := fnv.New64a()
	h.Write([]byte(component))
	return rand.New(rand.NewPCG(seed, h.Sum64()))
}

// plan is everything that a seed decides.
type plan struct {
	Seed  uint64
	Nodes int
	// Members means that the members change. Spares is how many further machines join then, and
	// ReplaceAfter that of node.Config.
	Members      bool
	Spares       int
	ReplaceAfter time.Duration
	// Safety is how long there are faults.
	Safety          time.Duration
	ElectionTimeout time.Duration
	SnapshotEntries uint64
	TrailingEntries uint64
	SegmentBytes    int64
	MemtableBytes   int
	// CallTimeout is the time after which a leader abandons a command.
	CallTimeout time.Duration
	// Window is how many entries a leader has in flight at most; 0 if it measures that.
	Window       int
	Verification verificationPlan
	Load         load
	Links        links
	Clocks       []clockPlan
	Kinds        []kind
	MemberKinds  []kind
	Faults       []fault
	// Upgrades lists the nodes that begin with the older release of the service.
	Upgrades []upgrade
	// Levels means that all machines begin with a release that supports only the first level.
	Levels bool
	// Ailing means that one fault lasts long. Priorities holds the node.Config.LeaderPriority of each
	// machine; nil if they have none.
	Ailing     bool  `json:",omitempty"`
	Priorities []int `json:",omitempty"`
	// Queue means that calls wait for the items of a queue. Locks is nil if there are no sessions.
	Queue bool      `json:",omitempty"`
	Locks *lockPlan `json:",omitempty"`
	// IdlePeriods are times without writes. In a plan that has some, there are only clients with
	// locks.
	IdlePeriods []idlePeriod `json:",omitempty"`
	// Product is nil in a core plan.
	Product *productPlan `json:",omitempty"`
}

// upgrade is a node that restarts with the newer release, at the latest when all faults end.
type upgrade struct {
	Node int
	At   time.Duration // negative: it keeps the older release
}

// mixed reports whether some nodes begin with the older release.
func (p plan) mixed() bool { return len(p.Upgrades) > 0 }

// machines returns the number of machines.
func (p plan) machines() int { return p.Nodes + p.Spares }

// load is the behaviour of clients.
type load struct {
	Clients    int
	Keys       int
	KeyOps     int // operations before a key is replaced
	Think      time.Duration
	Timeout    time.Duration // of one attempt
	ValueBytes int
	IDs        int  // percent of writes that carry an id
	Slices     int  // percent of calls that send several operations at once
	Reads      int  // percent of calls that read
	Stale      int  // percent of reads that may be stale
	Slow       bool // commands take time, some up to commandTimeMax
}

// links describes the network without faults.
type links struct {
	Delay, Jitter time.Duration
	// Stalls is how many of 1000 writes are lost and sent again after Stall.
	Stalls int
	Stall  time.Duration
}

// clockPlan describes the clocks of one machine.
type clockPlan struct {
	Offset time.Duration // of the wall clock
	// Drift and BootDrift are microseconds gained in each second.
	Drift, BootDrift int
	// CountsSleep means that the boot clock continues during suspension.
	CountsSleep bool
	// Set means that the wall clock may be set at any moment. This, and suspensions that are not
	// counted, happen on a minority of the machines: when all nodes are down, the recent notes of
	// most of them must be right.
	Set bool
}

// kind is a kind of fault.
type kind string

// The kinds of faults.
const (
	isolate        kind = "isolate"        // one node is cut off
	oneWay         kind = "one-way"        // one node cannot send, or cannot receive
	split          kind = "split"          // two sides
	partial        kind = "partial"        // two nodes are cut off from each other
	bridged        kind = "bridge"         // two halves are connected by one node only
	ring           kind = "ring"           // each node is connected to its neighbours only
	reset          kind = "reset"          // connections break
	slowLink       kind = "slow-link"      // everything takes longer
	crash          kind = "crash"          // a node loses power and unsynced data
	outage         kind = "outage"         // all nodes lose power
	kill           kind = "kill"           // a process dies, its machine does not
	restart        kind = "restart"        // a node is closed and started
	transferLeader kind = "transfer"       // the leader transfers leadership
	staleProposal  kind = "stale-leader"   // others lead while the leader executes a command, and then it leads again
	hanging        kind = "hang"           // a command does not return
	slowDisk       kind = "slow-disk"      // the log takes long to sync, or hangs
	failDisk       kind = "fail-disk"      // a write or sync of the log fails
	setClock       kind = "set-clock"      // a wall clock is set
	suspend        kind = "sleep"          // a machine is suspended
	join           kind = "join"           // a new machine joins
	remove         kind = "remove"         // a member is removed
	move           kind = "move"           // machines get other addresses
	standby        kind = "standby"        // a voter is away long enough for a standby to take its place
	newRelease     kind = "new-release"    // nodes restart with the release that supports the next level
	oldRelease     kind = "old-release"    // a node goes back to the release before
	finish         kind = "finish"         // the upgrade is finished, perhaps while the leader dies or a node goes back
	ailingDisk     kind = "ailing-disk"    // each sync of one log takes long
	allDisksSlow   kind = "all-disks-slow" // each sync of every log takes equally long
	hungReads      kind = "hung-reads"     // reads of the state do not return
	fullDisk       kind = "full-disk"      // other programs have filled a disk
	ailingLinks    kind = "ailing-links"   // all messages from and to one node take long
	allLinksSlow   kind = "all-links-slow" // all messages take equally long
	packetsLost    kind = "packets-lost"   // as oneWay, and lasting
	firewall       kind = "firewall"       // one node cannot dial, or cannot be dialed
	largeLost      kind = "large-lost"     // the links of one node lose large messages only, perhaps just those that it sends
	refusedEntry   kind = "refused-entry"  // entries are damaged, and followers refuse them
	higherTerm     kind = "higher-term"    // the target of a transfer dies and returns, and then another node dies
	lostWindow     kind = "lost-window"    // a leader does not learn the outcome of several entries in flight
	stuckTransfer  kind = "stuck-transfer" // a transfer times out between two entries
	replace        kind = "replace"        // a disk is replaced by an empty one
	loseWAL        kind = "lose-log"       // only the log is lost
	corrupt        kind = "corrupt"        // a bit of the log is flipped
	rollback       kind = "rollback"       // a node restarts with an older image of its disk
	loseDirectory  kind = "lose-dir"       // the data directory of a running node is removed
)

// kinds lists all kinds. After the last five the node has lost its disk: it joins as a new member.
var kinds = []kind{
	isolate, oneWay, split, partial, bridged, ring, reset, slowLink,
	crash, outage, kill, restart, transferLeader, staleProposal, hanging, slowDisk, failDisk, setClock, suspend,
	join, remove, move, standby,
	newRelease, oldRelease, finish,
	ailingDisk, allDisksSlow, hungReads, fullDisk, ailingLinks, allLinksSlow, packetsLost, firewall, largeLost, refusedEntry, higherTerm,
	lostWindow, stuckTransfer,
	replace, loseWAL, corrupt, rollback, loseDirectory,
}

// losesDisk reports whether what the node has promised on its disk is lost.
func (k kind) losesDisk() bool { return slices.Index(kinds, k) >= slices.Index(kinds, replace) }

// fault is one fault of a plan.
type fault struct {
	// Name identifies a fault of a product plan.
	Name string `json:",omitempty"`
	At   time.Duration
	For  time.Duration
	Kind kind
	// Target is a node. Aim selects it when the fault starts: "" means Target itself, "leader" the
	// current leader, "follower" the first running node from Target on that does not lead.
	Target int
	Aim    string
	// Dice seeds the remaining choices.
	Dice uint64
}

func (f fault) String() string {
	aim := f.Aim
	if aim == "" {
		aim = fmt.Sprintf("n%d", f.Target)
	}
	return fmt.Sprintf("%v %s %s for %v", f.At, f.Kind, aim, f.For)
}

// pick returns one of several values.
func pick[T any](r *rand.Rand, of ...T) T { return of[r.IntN(len(of))] }

// between returns a duration between two, each order of magnitude equally likely.
func between(r *rand.Rand, low, high time.Duration) time.Duration {
	d := low
	for d < high/2 && r.IntN(3) > 0 {
		d *= 2
	}
	return d + time.Duration(r.Int64N(int64(d)))
}

const (
	// offsetMax bounds the offset of a wall clock.
	offsetMax = 20 * 365 * 24 * time.Hour
	// driftMax and bootDriftMax bound how many microseconds a clock gains or loses per second. A
	// wall clock may be under correction; a boot clock is a quartz.
	driftMax, bootDriftMax = 500, 100
)

func newPlan(seed uint64) plan {
	r := source(seed, "plan")
	p := plan{
		Seed: seed, Nodes: pick(r, 1, 3, 3, 3, 3, 5, 5), Safety: between(r, 4*time.Second, 30*time.Second),
		ElectionTimeout: pick(r, 150*time.Millisecond, 300*time.Millisecond, 600*time.Millisecond, time.Second),
		SnapshotEntries: pick[uint64](r, 5, 5, 12, 40, 200, 10_000),
		TrailingEntries: pick[uint64](r, 0, 1, 3, 10, 50),
		SegmentBytes:    pick[int64](r, 4<<10, 8<<10, 32<<10, 128<<10),
		MemtableBytes:   pick(source(seed, "layers"), 1, 16<<10, 64<<10, 32<<20),
		CallTimeout:     pick(source(seed, "calls"), 200*time.Millisecond, time.Second, commandTimeMax+time.Second),
	}
	p.Load = newLoad(source(seed, "load"))
	p.Links = newLinks(source(seed, "links"), p.ElectionTimeout)
	p.Clocks = newClocks(source(seed, "clocks"), p.Nodes)
	p.Window = newWindow(source(seed, "window"))
	p.Verification = newCoreVerification(source(seed, "verification"))
	p.Queue, p.Locks = true, newLockPlan(source(seed, "locks"))
	if seed%ailingOneIn == ailingOneIn-1 {
		return newAilingPlan(source(seed, "ailing"), p, seed/ailingOneIn)
	}
	if r := source(seed, "nights"); r.IntN(idleOneIn) == 0 {
		p.Queue, p.Locks = false, nil
		p.Verification = verificationPlan{} // the default, because the plan lasts for hours
		return newIdlePlan(r, p)
	}
	members := source(seed, "members")
	if members.IntN(membersOneIn) == 0 {
		p = newMembersPlan(members, p)
	}
	p.Kinds = newKinds(source(seed, "kinds"), p)
	p.Faults = append(newFaults(source(seed, "faults"), p), newMemberFaults(members, p)...)
	if r := source(seed, "levels"); r.IntN(levelsOneIn) == 0 {
		p.Levels = true
		p.Faults = append(p.Faults, newLevelFaults(r, p)...)
	}
	p.Faults = append(p.Faults, newWindowFaults(source(seed, "window faults"), p)...)
	slices.SortStableFunc(p.Faults, func(a, b fault) int { return int(a.At - b.At) })
	p.Upgrades = newUpgrades(source(seed, "upgrades"), p)
	return p
}

// newUpgrades returns a cluster with two releases, one in three times.
func newUpgrades(r *rand.Rand, p plan) (upgrades []upgrade) {
	if r.IntN(3) > 0 {
		return nil
	}
	for i := range p.Nodes {
		at := time.Duration(r.Int64N(int64(p.Safety) * 5 / 4))
		if r.IntN(5) == 0 {
			at = -1
		}
		if r.IntN(4) > 0 {
			upgrades = append(upgrades, upgrade{i, at})
		}
	}
	return upgrades
}

func newLoad(r *rand.Rand) load {
	return load{
		Clients: 1 + r.IntN(7), Keys: 1 + r.IntN(6), KeyOps: 20 + r.IntN(60),
		Think:      pick(r, 10*time.Millisecond, 50*time.Millisecond, 200*time.Millisecond),
		Timeout:    pick(r, 300*time.Millisecond, time.Second, 3*time.Second),
		ValueBytes: pick(r, 8, 8, 100, 1000, 10_000),
		IDs:        pick(r, 0, 30, 70, 100), Slices: pick(r, 0, 10, 40), Reads: pick(r, 20, 40, 60), Stale: pick(r, 0, 0, 20), Slow: r.IntN(3) == 0,
	}
}

// newLinks returns links on which a cluster with this election timeout can work.
func newLinks(r *rand.Rand, election time.Duration) links {
	l := links{Delay: between(r, 20*time.Microsecond, election/20)}
	l.Jitter = l.Delay * time.Duration(r.IntN(3)) / 2
	if r.IntN(3) == 0 {
		l.Stalls, l.Stall = 1+r.IntN(20), between(r, 50*time.Millisecond, 400*time.Millisecond)
	}
	return l
}

// hangs returns when hanging commands return, counted from the beginning: later than any run ends.
func (p plan) hangs() time.Duration { return p.Safety + 2*time.Minute }

// newClocks returns the clocks, some of them years off.
func newClocks(r *rand.Rand, nodes int) []clockPlan {
	apart := pick(r, 0, time.Second, offsetMax)
	clocks := make([]clockPlan, nodes)
	for i, place := range r.Perm(nodes) {
		clocks[place] = clockPlan{
			Offset: within(r, apart), Drift: r.IntN(2*driftMax+1) - driftMax, BootDrift: r.IntN(2*bootDriftMax+1) - bootDriftMax,
			CountsSleep: i >= (nodes-1)/2 || r.IntN(2) == 0, Set: i < (nodes-1)/2,
		}
	}
	return clocks
}

// within returns a duration from -d to d.
func within(r *rand.Rand, d time.Duration) time.Duration {
	return time.Duration(r.Int64N(int64(2*d)+1)) - d
}

// newKinds enables about half of the kinds of faults that apply to a cluster of this size. One plan
// in ten has none.
func newKinds(r *rand.Rand, p plan) []kind {
	var on []kind
	calm := r.IntN(10) == 0
	for _, k := range kinds {
		chance := 2
		switch {
		case slices.Contains(memberKinds, k), slices.Contains(levelKinds, k), slices.Contains(ailingKinds, k), slices.Contains(windowKinds, k):
			continue
		case k.losesDisk():
			chance = 3
		case k == bridged, k == ring:
			chance = 1 // because few clusters are large enough
		}
		if strike := r.IntN(chance) == 0; strike && !calm && k.fits(p) {
			on = append(on, k)
		}
	}
	return on
}

// fits reports whether a kind applies to the cluster of a plan.
func (k kind) fits(p plan) bool {
	switch nodes := p.machines(); {
	case slices.Contains([]kind{crash, outage, kill, restart, hanging, slowDisk, failDisk, suspend}, k):
		return true
	case k == bridged, k == ring:
		return nodes > 3
	case k.losesDisk():
		// A voter that is replaced because it is away, and the loss of another disk, would be two
		// losses at once.
		return nodes > 1 && !slices.Contains(p.MemberKinds, standby)
	case k == setClock:
		return nodes > 1 && !p.Members // no clock is set there
	default:
		return nodes > 1
	}
}

func newFaults(r *rand.Rand, p plan) []fault {
	if len(p.Kinds) == 0 {
		return nil
	}
	var faults []fault
	pause := between(r, 200*time.Millisecond, 4*time.Second)
	for at := time.Duration(r.Int64N(int64(3 * time.Second))); at < p.Safety; at += pause/4 + time.Duration(r.Int64N(int64(2*pause))) {
		f := fault{
			At: at, For: between(r, 50*time.Millisecond, 6*time.Second), Kind: pick(r, p.Kinds...),
			Target: r.IntN(p.machines()), Aim: pick(r, "", "", "leader"), Dice: r.Uint64(),
		}
		if f.Kind == transferLeader || f.Kind == staleProposal {
			f.Aim = "leader"
		}
		if f.Kind.losesDisk() {
			f.Aim = ""
		}
		faults = append(faults, f)
	}
	return faults
}
