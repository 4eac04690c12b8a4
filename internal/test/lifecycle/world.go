package lifecycle

import (
	"iter"
	"math/bits"
	"strings"
)

// A machine has a fixed name and address, and runs at most one node.
const (
	v1 = iota // the first voters
	v2
	v3
	spare // a standby, or a machine that is added later
	o1    // the observers
	o2
	machinesMax
)

var machineNames = [machinesMax]string{"v1", "v2", "v3", "s", "o1", "o2"}

// set is a set of machines, or of node ids.
type set uint64

func setOf(elements ...int) (s set) {
	for _, e := range elements {
		s |= 1 << e
	}
	return s
}

func (s set) has(e int) bool { return s&(1<<e) != 0 }
func (s set) size() int      { return bits.OnesCount64(uint64(s)) }

func (s set) all() iter.Seq[int] {
	return func(yield func(int) bool) {
		for rest := uint64(s); rest != 0 && yield(bits.TrailingZeros64(rest)); {
			rest &= rest - 1
		}
	}
}

// names returns the names of a set of machines.
func (s set) names() string {
	var names []string
	for m := range s.all() {
		names = append(names, machineNames[m])
	}
	return strings.Join(names, "+")
}

// idsMax is how many node ids a machine may use. The ids of a machine m are m*idsMax+1 and up, and 0 is no id.
const idsMax = 10

func machineOf(id int) int { return (id - 1) / idsMax }

// configuration is the members of a cluster since a log entry.
type configuration struct {
	members, voters set
	index           int16
}

// disk is a data directory. The zero value is an empty one.
type disk struct {
	// known is the nodes in members.json. first and survivors are as in node.json, like the fields from node to rival.
	known, first, survivors set
	// leftWith is the machines of whose addresses node.json has the digest.
	leftWith set
	config   configuration
	// end is the last entry of the log.
	end, since    int16
	node, cluster int8
	seeks         int8
	// joinAt is a machine plus one.
	joinAt               int8
	attempt              int8
	removed, keep, rival bool
	coveredBy            int8
	// unstarted is true for a restored directory before its first start.
	unstarted bool

	// No node sees the fields below. hasBelonged is true if a node with this directory has been in a cluster, and
	// outdated if this is an older copy of the directory. kept is true if it has a folder kept-TIME.
	hasBelonged, outdated, kept bool
}

// phase is where a process is in peers.Protocols.Run.
type phase int8

const (
	off        phase = iota // an operator or a fault has stopped it
	starting                // its supervisor is about to start it
	stopped                 // it has exited with a sentence, and a restart alone would not help
	seeking                 // it is in no cluster
	announcing              // it is in a cluster, and raft does not run yet
	frozen                  // it takes part in a recovery
	member                  // raft runs
)

// process is what a node has in memory.
type process struct {
	// finds is the node ids of Waiting.Finds, followed by zeros.
	finds  [machinesMax]int8
	phase  phase
	leader int8
	// thawing is the leader that has answered a frozen node.
	thawing int8
	// exit is the advice in the sentence with which it has stopped, or has refused init.
	exit                screen
	refusing, dismissed bool
	// held is true if another cluster has recently held the recovery of a frozen node back.
	held bool
}

// settings is the flags of a machine.
type settings struct {
	join                       set
	alone, neverVote, restores bool
}

type machine struct {
	settings
	process
	disk
	// oldDisk is a copy from the beginning of the story, or the disk that the machine has lost or kept last.
	oldDisk disk
	// ids is how many node ids the machine has used.
	ids int8
	// cut is the side of the network on which it is.
	cut bool
	// misnamed is true while its name leads to the next machine.
	misnamed bool
	// initing is true while an operator's init is sent to it.
	initing bool
	// rehearses is true once it runs a rehearsal of a restore, instead of a node of production.
	rehearses bool
}

// origin is how a cluster has begun.
type origin int8

const (
	founded origin = iota
	recovered
	restored
	rehearsed
)

// cluster is the truth about a cluster, which no node sees as a whole.
type cluster struct {
	config configuration
	// shown is the members that an operator has been shown before a recovery of this cluster.
	shown set
	// fork is the last entry that it has from its parent, and began its own first entry.
	fork, began int16
	parent      int8
	origin      origin
	// undone is true once an operator has gone back to its parent.
	undone bool
	// served is true once it has had a leader, and planned once an operator has confirmed its recovery.
	served, planned bool
}

// clustersMax bounds the clusters of a story. Their numbers begin at 1.
const clustersMax = 10

// world is a state of the search.
type world struct {
	machines [machinesMax]machine
	clusters [clustersMax]cluster
	// present is the machines of the layout, and neverVotes the node ids whose profiles have that setting.
	present, neverVotes set
	// newest is the number of the newest cluster.
	newest int8
	// root is the founded cluster from which all data stems: the first that has served, or else the newest.
	root int8
	// turn is the machine that may act first.
	turn int8
	// limit is set once something has happened that no node could prevent.
	limit Limit
	// advised is true if the last thing that anybody did was to follow advice. No limit excuses the consequences.
	advised bool
}

func (w *world) runs(m int) bool { return w.machines[m].phase > stopped }

// resolve returns the machine to which the name of a machine leads.
func (w *world) resolve(name int) int {
	if !w.machines[name].misnamed {
		return name
	}
	m := (name + 1) % machinesMax
	for !w.present.has(m) {
		m = (m + 1) % machinesMax
	}
	return m
}

// resolveAll returns the machines to which some names lead.
func (w *world) resolveAll(names set) (machines set) {
	for name := range names.all() {
		machines |= setOf(w.resolve(name))
	}
	return machines
}

// connects reports whether a machine gets an answer from another one, or from itself, if it has the right address.
func (w *world) connects(from, to int) bool {
	return w.runs(to) && w.machines[from].cut == w.machines[to].cut
}

// asks reports whether a member gets an answer from another machine, at one of the names that it knows.
func (w *world) asks(from, to int) bool {
	return from != to && w.runs(from) && w.connects(from, to) && w.resolveAll(w.knownMachines(from)).has(to)
}

// reaches reports whether two machines can dial each other by their names, as raft needs.
func (w *world) reaches(from, to int) bool {
	return from != to && w.connects(from, to) && !w.machines[from].misnamed && !w.machines[to].misnamed
}

// hosts reports whether the node with an id takes part in the raft group of a cluster.
func (w *world) hosts(id int, cluster int8) bool {
	m := &w.machines[machineOf(id)]
	return m.phase == member && int(m.node) == id && m.cluster == cluster
}

// isObserver reports whether a machine has --never-vote, and is none of the first voters, which an operator tends.
func (w *world) isObserver(m int) bool { return w.machines[m].neverVote && !firstVoters.has(m) }

// leaderOf returns a machine that leads a cluster; -1 if there is none.
func (w *world) leaderOf(cluster int8) int {
	for m := range w.present.all() {
		if n := &w.machines[m]; n.cluster == cluster && n.leader != 0 && n.leader == n.node {
			return m
		}
	}
	return -1
}

// serving returns the machines that have a leader, in a cluster with the data.
func (w *world) serving() (machines set) {
	for m := range w.present.all() {
		if n := &w.machines[m]; n.leader != 0 && w.hasData(n.cluster) {
			machines |= setOf(m)
		}
	}
	return machines
}

// descends reports whether a cluster has another one among its ancestors.
func (w *world) descends(c, ancestor int8) bool {
	parent := w.clusters[c].parent
	return parent != 0 && (parent == ancestor || w.descends(parent, ancestor))
}

// hasData reports whether a cluster is the root, or stems from it, and is neither a rehearsal nor undone.
func (w *world) hasData(c int8) bool {
	return c != 0 && c == w.root || w.descends(c, w.root) && w.clusters[c].origin != rehearsed && !w.clusters[c].undone
}
