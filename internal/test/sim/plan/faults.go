package plan

import (
	"fmt"
	"slices"
	"time"
)

// Kind is a kind of fault.
type Kind string

// The kinds of faults.
const (
	Isolate        Kind = "isolate"        // one node is cut off
	OneWay         Kind = "one-way"        // one node cannot send, or cannot receive
	Split          Kind = "split"          // two sides
	Partial        Kind = "partial"        // two nodes are cut off from each other
	Bridged        Kind = "bridge"         // two halves are connected by one node only
	Ring           Kind = "ring"           // each node is connected to its neighbours only
	Reset          Kind = "reset"          // connections break
	SlowLink       Kind = "slow-link"      // everything takes longer
	Crash          Kind = "crash"          // a node loses power and unsynced data
	Outage         Kind = "outage"         // all nodes lose power
	Kill           Kind = "kill"           // a process dies, its machine does not
	Restart        Kind = "restart"        // a node is closed and started
	TransferLeader Kind = "transfer"       // the leader transfers leadership
	StaleProposal  Kind = "stale-leader"   // others lead while the leader executes a command, and then it leads again
	Hanging        Kind = "hang"           // a command does not return
	SlowDisk       Kind = "slow-disk"      // the log takes long to sync, or hangs
	FailDisk       Kind = "fail-disk"      // a write or sync of the log fails
	SetClock       Kind = "set-clock"      // a wall clock is set
	Suspend        Kind = "sleep"          // a machine is suspended
	Join           Kind = "join"           // a new machine joins
	Remove         Kind = "remove"         // a member is removed
	Move           Kind = "move"           // machines get other addresses
	Standby        Kind = "standby"        // a voter is away long enough for a standby to take its place
	NewRelease     Kind = "new-release"    // nodes restart with the release that supports the next level
	OldRelease     Kind = "old-release"    // a node goes back to the release before
	Finish         Kind = "finish"         // the upgrade is finished, perhaps while the leader dies or a node goes back
	AilingDisk     Kind = "ailing-disk"    // each sync of one log takes long
	AllDisksSlow   Kind = "all-disks-slow" // each sync of every log takes equally long
	HungReads      Kind = "hung-reads"     // reads of the state do not return
	FullDisk       Kind = "full-disk"      // other programs have filled a disk
	AilingLinks    Kind = "ailing-links"   // all messages from and to one node take long
	AllLinksSlow   Kind = "all-links-slow" // all messages take equally long
	PacketsLost    Kind = "packets-lost"   // as OneWay, and lasting
	Firewall       Kind = "firewall"       // one node cannot dial, or cannot be dialed
	LargeLost      Kind = "large-lost"     // the links of one node lose large messages only, perhaps just those that it sends
	RefusedEntry   Kind = "refused-entry"  // entries are damaged, and followers refuse them
	HigherTerm     Kind = "higher-term"    // the target of a transfer dies and returns, and then another node dies
	LostWindow     Kind = "lost-window"    // a leader does not learn the outcome of several entries in flight
	StuckTransfer  Kind = "stuck-transfer" // a transfer times out between two entries
	Replace        Kind = "replace"        // a disk is replaced by an empty one
	LoseWAL        Kind = "lose-log"       // only the log is lost
	Corrupt        Kind = "corrupt"        // a bit of the log is flipped
	Rollback       Kind = "rollback"       // a node restarts with an older image of its disk
	LoseDirectory  Kind = "lose-dir"       // the data directory of a running node is removed
)

// Kinds lists all kinds. After the last five the node has lost its disk: it joins as a new member.
var Kinds = []Kind{
	Isolate, OneWay, Split, Partial, Bridged, Ring, Reset, SlowLink,
	Crash, Outage, Kill, Restart, TransferLeader, StaleProposal, Hanging, SlowDisk, FailDisk, SetClock, Suspend,
	Join, Remove, Move, Standby,
	NewRelease, OldRelease, Finish,
	AilingDisk, AllDisksSlow, HungReads, FullDisk, AilingLinks, AllLinksSlow, PacketsLost, Firewall, LargeLost, RefusedEntry, HigherTerm,
	LostWindow, StuckTransfer,
	Replace, LoseWAL, Corrupt, Rollback, LoseDirectory,
}

// memberKinds lists the kinds of faults that change the members.
var memberKinds = []Kind{Join, Remove, Move, Standby}

// levelKinds lists the kinds of faults that belong to an upgrade.
var levelKinds = []Kind{NewRelease, OldRelease, Finish}

// ailingKinds lists the kinds of lasting faults.
var ailingKinds = []Kind{
	AilingDisk, HungReads, HigherTerm, FullDisk, RefusedEntry, AilingLinks, Firewall, LargeLost, AllDisksSlow, PacketsLost, AllLinksSlow,
}

// WindowKinds lists the kinds of faults that hit several entries in flight.
var WindowKinds = []Kind{LostWindow, StuckTransfer}

// losesDisk reports whether what the node has promised on its disk is lost.
func (k Kind) losesDisk() bool { return slices.Index(Kinds, k) >= slices.Index(Kinds, Replace) }

// fits reports whether a kind applies to the cluster of a plan.
func (k Kind) fits(p Plan) bool {
	switch nodes := p.Machines(); {
	case slices.Contains([]Kind{Crash, Outage, Kill, Restart, Hanging, SlowDisk, FailDisk, Suspend}, k):
		return true
	case k == Bridged, k == Ring:
		return nodes > 3
	case k.losesDisk():
		// A voter that is replaced because it is away, and the loss of another disk, would be two
		// losses at once.
		return nodes > 1 && !slices.Contains(p.MemberKinds, Standby)
	case k == SetClock:
		return nodes > 1 && !p.Members // no clock is set there
	default:
		return nodes > 1
	}
}

// Fault is one fault of a plan.
type Fault struct {
	// Name identifies a fault of a product plan.
	Name string `json:",omitempty"`
	At   time.Duration
	For  time.Duration
	Kind Kind
	// Target is a node. Aim selects it when the fault starts: "" means Target itself, "leader" the
	// current leader, "follower" the first running node from Target on that does not lead, and "observer" one of the
	// plan's observers.
	Target int
	Aim    string
	// Dice seeds the remaining choices.
	Dice uint64
}

// String returns the time, the kind, the target and the duration.
func (f Fault) String() string {
	aim := f.Aim
	if aim == "" {
		aim = fmt.Sprintf("n%d", f.Target)
	}
	return fmt.Sprintf("%v %s %s for %v", f.At, f.Kind, aim, f.For)
}
