package peers

import (
	"fmt"
	"slices"
	"sync"

	"github.com/quorate/quorate/internal/cluster/datadir"
	"github.com/quorate/quorate/internal/replication/transport"
)

// Two clusters can know the same address: a member loses its disk and is started as a cluster of its own, or an address
// is given to another node. The handshake between two nodes compares their ids and clusters, so no raft message passes
// between the clusters. But clients may know the address too, so the operator has to be told.
//
// This file logs the mismatch on both sides: onForeignDial on the node that is dialed, and onHandshake on the node that
// dials. It does not decide whether the node keeps serving; foreign.go does. Nodes redial all the time, so a finding is
// logged once, and the memory for findings is bounded. Both functions run on the goroutines of handshakes, and must not
// block.

// foreignClustersMax bounds the clusters that are remembered as having dialed this node, and so the
// log lines that they can cause: one each. An address is rarely known to more than one other
// cluster.
const foreignClustersMax = 8

// foreignDials notes nodes of other clusters that have addresses in common with this cluster.
type foreignDials struct {
	config  Config
	dir     *datadir.Dir
	waiting *waiting

	// mu guards the fields below.
	mu sync.Mutex
	// foreign is the clusters whose members have dialed this node.
	foreign []transport.ClusterID
	// instead describes the node at the address of a member, if it is not the member. It has at
	// most knownMax entries, and begins anew when former members have filled it.
	instead map[transport.NodeID]string
}

// onForeignDial notes that a member of another cluster has dialed this node. That is no error while
// this node is in no cluster: it may be about to join that one.
func (w *foreignDials) onForeignDial(by transport.Member, cluster transport.ClusterID) {
	id := w.dir.Identity()
	own := id.Cluster
	if own == cluster.String() {
		return // this node has joined that cluster during the handshake
	}
	if id.History().HasEnded(cluster.String()) {
		return // a recovery has replaced that cluster, and its nodes stop when they hear of it
	}
	if own == "" {
		// Init must not found a cluster at an address on which another cluster counts.
		w.waiting.noteDial(by, cluster)
		return
	}
	w.mu.Lock()
	// Once the list is full, every further cluster counts as known, and is not logged.
	known := slices.Contains(w.foreign, cluster) || len(w.foreign) == foreignClustersMax
	if !known {
		w.foreign = append(w.foreign, cluster)
	}
	w.mu.Unlock()
	if !known {
		w.config.Log.Error("a node of another cluster lists this address as a member: clients that know the addresses of both clusters reach either; "+
			"if this node has lost its disk, stop it, move its data directory away and start it with --join; "+
			"if it was restored, stop the nodes of the other cluster; otherwise give it another address",
			"peer", w.config.Peer, "cluster", own, "other_cluster", cluster.String(), "other_node", string(by.ID), "other_peer", by.Addr)
	}
}

// onHandshake notes which node was found at the address of a member, and logs a change. refused is nil if the member
// itself has accepted the connection.
func (w *foreignDials) onHandshake(to transport.Member, refused *transport.RefusedError) {
	text := DescribeOther(to, refused)
	w.mu.Lock()
	before := w.instead[to.ID]
	if text == "" {
		delete(w.instead, to.ID)
	} else {
		if before == "" && len(w.instead) >= knownMax {
			clear(w.instead)
		}
		w.instead[to.ID] = text
	}
	w.mu.Unlock()
	switch {
	case text == before:
	case refused != nil && (refused.Cluster.IsZero() || refused.Cluster == refused.WantedCluster):
		// The node there is in no cluster or in this cluster. That is normal while a new node replaces the member.
		w.config.Log.Info(text, "member", string(to.ID), "peer", to.Addr)
	case text == "":
		w.config.Log.Info("the member is at its address again", "member", string(to.ID), "peer", to.Addr)
	default:
		w.config.Log.Error(text, "member", string(to.ID), "peer", to.Addr)
	}
}

// DescribeOther says which node is at the address of a member; "" if it is the member. A node with
// the right id and no cluster is about to learn that the cluster has formed.
func DescribeOther(to transport.Member, refused *transport.RefusedError) string {
	switch {
	case refused == nil,
		refused.Node == to.ID && (refused.Cluster.IsZero() || refused.Cluster == refused.WantedCluster):
		return ""
	case refused.Cluster.IsZero():
		return fmt.Sprintf("the node at %s is not member %s of this cluster but node %s, which is in no cluster", to.Addr, to.ID, refused.Node)
	}
	if refused.Cluster == refused.WantedCluster {
		return fmt.Sprintf("the node at %s is not member %s but member %s", to.Addr, to.ID, refused.Node)
	}
	return fmt.Sprintf("the node at %s is not member %s of this cluster but node %s of cluster %s", to.Addr, to.ID, refused.Node, refused.Cluster)
}
