package sim_test

import (
	"fmt"
	"slices"
	"time"
)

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

// memberKinds lists the kinds of faults that change the members.
var memberKinds = []kind{join, remove, move, standby}

// levelKinds lists the kinds of faults that belong to an upgrade.
var levelKinds = []kind{newRelease, oldRelease, finish}

// ailingKinds lists the kinds of lasting faults.
var ailingKinds = []kind{
	ailingDisk, hungReads, higherTerm, fullDisk, refusedEntry, ailingLinks, firewall, largeLost, allDisksSlow, packetsLost, allLinksSlow,
}

// windowKinds lists the kinds of faults that hit several entries in flight.
var windowKinds = []kind{lostWindow, stuckTransfer}

// losesDisk reports whether what the node has promised on its disk is lost.
func (k kind) losesDisk() bool { return slices.Index(kinds, k) >= slices.Index(kinds, replace) }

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
