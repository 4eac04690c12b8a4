package peerinfo

import (
	"time"

	"github.com/quorate/quorate/internal/replication/transport"
)

// Waiting is what init needs to know of a node in no cluster.
type Waiting struct {
	// Finds is the result of clusterpolicy.Node.Finds for the last round of questions.
	Finds []transport.NodeID `json:"finds,omitempty"`
	// Restore names the backup of Config.Restore; empty if there is none.
	Restore string `json:"restore,omitempty"`
	// Repairs is true while the node joins anew because its data was damaged.
	Repairs bool `json:"repairs,omitempty"`
	// Dialers is the nodes with a cluster that have recently dialed the node. It has been noting them for Listened.
	Dialers  []Dialer      `json:"dialers,omitempty"`
	Listened time.Duration `json:"listened"`
}

// Dialer is a node that is in a cluster or has left one, and has dialed a node in no cluster.
type Dialer struct {
	Node transport.NodeID `json:"node"`
	Peer string           `json:"peer"`
	// Cluster is empty if the node is too damaged to say.
	Cluster string `json:"cluster,omitempty"`
	// Observer is true if the node has said that it has no vote and wants none.
	Observer bool          `json:"observer,omitempty"`
	Ago      time.Duration `json:"ago"`
}
