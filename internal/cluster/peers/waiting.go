package peers

import (
	"cmp"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/quorate/quorate/internal/cluster/peerinfo"
	"github.com/quorate/quorate/internal/replication/transport"
)

// Init is the operator's command that founds a cluster from nodes with empty data directories. Such nodes may really be
// the replaced machines of an existing cluster, whose remaining members are in no configured list. Founding a cluster
// there would split the service in two. But those members keep dialing the addresses that they know. So a node in no
// cluster notes who dials it and for how long it has listened, and sends that with its peerinfo.Info.
// clusterpolicy.Node.Init decides from those notes: it does not found a cluster while any dialer is reported. Only a
// restore ignores dialers that are observers.
//
// Invariants:
//
//   - A dialer is reported until it has been silent for DialInterval. A running member dials more often than that.
//   - The time of listening begins again when a handshake shows a new dialer. A handshake does not say whether the dialer
//     is an observer (a member that never votes), so the dialer gets time to say so in a question: a request for this
//     node's Info, which carries the sender's Info. An observer asks after each ping that this node refuses. A dialer that
//     is first seen in a question has already said so.

// DialInterval is the time within which a member that runs dials each voter: a round of watchMembers takes 2 s at most.
const DialInterval = 3 * time.Second

// waiting holds the notes of a node in no cluster. It is safe for concurrent use.
type waiting struct {
	// wake ends the pause of bootstrap.run when a new dialer appears, because its cluster may be the one to enter.
	wake chan struct{}

	// mu guards the fields below.
	mu sync.Mutex
	// since is when the node began to listen, or when it last met a new dialer.
	since time.Time
	// finds lists the nodes that may vote among this node and those at Config.Join; nil unless each address has led to
	// a node of its own. Init compares these lists, so that all nodes agree on the founder.
	finds []transport.NodeID
	// dials has the last contact of each dialer, for at most knownMax dialers.
	dials map[transport.NodeID]lastDial
}

// lastDial is a dialer, and when it last dialed.
type lastDial struct {
	peerinfo.Dialer
	at time.Time
}

func newWaiting() *waiting {
	return &waiting{since: time.Now(), dials: make(map[transport.NodeID]lastDial), wake: make(chan struct{}, 1)}
}

func (w *waiting) setFinds(ids []transport.NodeID) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.finds = ids
}

// noteDial notes a handshake with a member of a cluster.
func (w *waiting) noteDial(by transport.Member, cluster transport.ClusterID) {
	w.mu.Lock()
	defer w.mu.Unlock()
	d, isKnown := w.dials[by.ID]
	if !isKnown {
		w.since = time.Now()
		select {
		case w.wake <- struct{}{}:
		default:
		}
	}
	w.put(peerinfo.Dialer{Node: by.ID, Peer: by.Addr, Cluster: cluster.String(), Observer: d.Observer})
}

// noteQuestion notes a node that asks, if it is in a cluster, has left one, or is a member that cannot start.
func (w *waiting) noteQuestion(info *peerinfo.Info) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if cluster := cmp.Or(info.Cluster, info.Seeks); cluster != "" || info.Damaged {
		w.put(peerinfo.Dialer{Node: info.Node, Peer: info.Peer, Cluster: cluster, Observer: info.IsObserver()})
	}
}

// put records a contact. The caller holds mu. A new dialer is dropped if the map is full. That hides no voter from Init,
// because knownMax is more than the observers of a cluster, so a full map has another dialer that stops Init.
func (w *waiting) put(d peerinfo.Dialer) {
	if _, isKnown := w.dials[d.Node]; isKnown || len(w.dials) < knownMax {
		w.dials[d.Node] = lastDial{d, time.Now()}
	}
}

// describe forgets the dialers that have been silent for DialInterval, and returns the notes for an Info.
func (w *waiting) describe() *peerinfo.Waiting {
	w.mu.Lock()
	defer w.mu.Unlock()
	maps.DeleteFunc(w.dials, func(_ transport.NodeID, d lastDial) bool { return time.Since(d.at) >= DialInterval })
	described := &peerinfo.Waiting{Finds: w.finds, Listened: time.Since(w.since)}
	for _, id := range slices.Sorted(maps.Keys(w.dials)) {
		d := w.dials[id]
		d.Ago = time.Since(d.at)
		described.Dialers = append(described.Dialers, d.Dialer)
	}
	return described
}
