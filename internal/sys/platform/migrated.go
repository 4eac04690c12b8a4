package platform

import "github.com/quorate/quorate"

// Migrated describes a directory in which package migrate has built a state.
type Migrated struct {
	Service *quorate.Service
	Dir     string
	Self    Founder
	// Cluster and Founders are empty if the node was in no cluster yet.
	Cluster  string
	Founders []Founder
	// Term and Index are those of the last entry of the old log.
	Term, Index uint64
}

// Founder is a member of a cluster of release v0.1.0, whose members never changed.
type Founder struct{ Node, Peer string }

// CompleteMigrated opens the state as a node does, and adds the other files of a data directory. It returns the
// content hash of the state. Package node sets it when it is initialized.
var CompleteMigrated func(Platform, Migrated) (hash uint64, err error)
