package datadir

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"

	"github.com/quorate/quorate/internal/base/level"
	"github.com/quorate/quorate/internal/cluster/fatal"
	"github.com/quorate/quorate/internal/replication/raftgroup"
	"github.com/quorate/quorate/internal/replication/transport"
)

// Identity is the content of node.json.
type Identity struct {
	// Version is the level of the cluster; see level.go. RaisedBy is the version of the program that
	// raised it here. Every release reads both.
	Version  int              `json:"version"`
	RaisedBy string           `json:"raised_by,omitempty"`
	Service  string           `json:"service"`
	Node     transport.NodeID `json:"node"`
	// Peer is the address at which the others reach this node. It is empty before the first start
	// with a restored directory.
	Peer string `json:"peer"`
	// MovedFrom is the first of the previous addresses at which the node may still run, if this
	// directory is a copy. It is empty once that was checked.
	MovedFrom string `json:"moved_from,omitempty"`
	// Name is node.Config.Name. Moved and Renamed are true once the node has changed its address or its name as
	// a member. Renamed is also true once it has met a running member with its name; see peers/names.go.
	Name    string `json:"name,omitempty"`
	Moved   bool   `json:"moved,omitempty"`
	Renamed bool   `json:"renamed,omitempty"`
	// Cluster is empty until the node is in a cluster.
	Cluster string `json:"cluster,omitempty"`
	// Lineage is the clusters from which this one continues, the newest last.
	Lineage []Ancestor `json:"lineage,omitempty"`
	// Since is the index of a configuration that has this node. Removed is set when a newer one has
	// not, or when the cluster was recovered without this node: it takes no part in it any more.
	Since   uint64 `json:"since,omitempty"`
	Removed bool   `json:"removed,omitempty"`
	// Seeks is the cluster that a removed node looks for, and JoinAt the address of a node in which that cluster continues:
	// the addresses in node.Config.Join may all be lost or replaced. Both pass to the next identity in the directory, until
	// that is in a cluster. A new node that cannot run alone, because a cluster has dialed it, has only Seeks.
	// Stored(v0.5.0): that release saved only JoinAt, and only for an observer.
	Seeks  string `json:"seeks,omitempty"`
	JoinAt string `json:"join_at,omitempty"`
	// LeftWith is a digest of the other addresses in node.Config.Join at the time of the removal. It passes to the next identity
	// like Seeks. Stored(v0.7.0): that release did not save it.
	LeftWith string `json:"left_with,omitempty"`
	// Keep is the folder for the data of a removed node, if that has to stay until an operator deletes it; see old_data.go.
	Keep string `json:"keep,omitempty"`
	// CoveredBy is the cluster that is known to have every acknowledged write of a removed node; see old_data.go. It passes
	// to the next identity like Seeks.
	CoveredBy string `json:"covered_by,omitempty"`
	// Rival is true while the node refuses calls because another cluster has its address; see clusterpolicy/rival.go.
	Rival bool `json:"rival,omitempty"`
	// Recovery is set while the cluster is recovered without a majority.
	Recovery *RecoveryPlan `json:"recovery,omitempty"`
	// Stored(v0.1.0): Choice is set after a migration from that release, until the node starts with the chosen state.
	Choice *StateChoice `json:"migration,omitempty"`
	// InitialMembers is the initial members of the cluster, with their addresses at that time, if
	// this node is one of them.
	InitialMembers []InitialMember `json:"initial_members,omitempty"`
	// InitialVoters is the number of voters from init, if this node is an initial member.
	InitialVoters InitialVoters `json:"initial_voters,omitzero"`
	// Starts is the starts of the node with this directory, including the current one.
	Starts Starts `json:"starts"`
	// Checksum is the CRC-32 of the file before this value, in hex. No level may change that rule.
	Checksum string `json:"checksum"`
}

// checksumOf returns the right checksum for a node.json that ends with this one.
func checksumOf(data []byte, written string) string {
	before := data[:max(0, bytes.LastIndex(data, []byte(`"`+written+`"`)))]
	return fmt.Sprintf("%08x", crc32.ChecksumIEEE(before))
}

// InitialMember is one of the initial members of a cluster.
type InitialMember struct {
	Node transport.NodeID `json:"node"`
	Peer string           `json:"peer"`
}

// InitialVoters is the number of voters with which a cluster began. It counts only for that cluster.
type InitialVoters struct {
	Cluster string `json:"cluster"`
	Count   int    `json:"count"`
}

// SetInitial notes the initial members of the node's cluster, and its number of voters unless that is 0 or the level has none.
func (id *Identity) SetInitial(members []InitialMember, voters int) {
	id.InitialMembers = members
	if voters > 0 && id.Version >= level.Voters {
		id.InitialVoters = InitialVoters{id.Cluster, voters}
	}
}

// IsRestored reports whether the directory has a state from elsewhere, on which no node has started yet.
func (id *Identity) IsRestored() bool { return id.Starts.Count == 0 && id.Since > 1 }

// BeganInSnapshot reports whether the node is one of several with which init has restored a backup. Their first configuration is
// in the founder's snapshot, and the others begin with an empty log.
func (id *Identity) BeganInSnapshot() bool { return len(id.InitialMembers) > 1 && id.Since > 1 }

// Starts is the starts of a node with its data directory.
type Starts struct {
	Count uint64 `json:"count"`
	// Newest is the ids of the newest transport.StartsKept starts, the current one first.
	Newest []transport.StartID `json:"newest"`
}

// next returns the starts with one more.
func (s Starts) next() Starts {
	newest := append([]transport.StartID{transport.NewStartID()}, s.Newest...)
	return Starts{s.Count + 1, newest[:min(len(newest), transport.StartsKept)]}
}

// Load reads and checks node.json.
func (d *Dir) Load() (Identity, error) {
	data, err := d.Read(IdentityFile, identityBytesMax)
	if err != nil {
		return Identity{}, err
	}
	return d.parseIdentity(data)
}

func (d *Dir) parseIdentity(data []byte) (Identity, error) {
	if err := checkMigrated(d.path, data); err != nil {
		return Identity{}, err
	}
	var id Identity
	err := json.Unmarshal(data, &id)
	sound := id.Checksum == checksumOf(data, id.Checksum)
	// Every level has this checksum, so a higher version without it is damage. Other fields may have other types.
	if sound && id.Version > d.LevelMax {
		return Identity{}, fatal.Permanent(level.Unsupported("the data", id.Version, d.LevelMax, id.RaisedBy))
	}
	if err != nil {
		return Identity{}, damageError{error: fmt.Errorf("it is damaged: %w", err)}
	}
	if id.Version < 1 || id.Node == "" || id.Peer == "" && id.Starts.Count > 0 {
		return Identity{}, damageError{error: errors.New("it is damaged: it has no node id")}
	}
	if !sound {
		return Identity{}, damageError{error: errors.New("it is damaged: its checksum does not match")}
	}
	return id, nil
}

// Update changes node.json, durably and atomically.
func (d *Dir) Update(change func(*Identity)) error {
	d.updating.Lock()
	defer d.updating.Unlock()
	id := *d.Identity()
	if id.Starts.Count > 0 { // it was saved before
		if _, err := d.fs.Stat(d.join(IdentityFile)); err != nil {
			return fmt.Errorf("%s is gone, and is not written again without the rest of the data directory: %w", IdentityFile, err)
		}
	}
	change(&id)
	if id.Version > d.Identity().Version {
		id.RaisedBy = d.platform.Version
	}
	id.Checksum = ""
	data, err := json.MarshalIndent(id, "", "  ")
	if err == nil {
		id.Checksum = checksumOf(data, "")
		data, err = json.MarshalIndent(id, "", "  ")
	}
	if err != nil {
		return err
	}
	if err := d.Write(IdentityFile, append(data, '\n')); err != nil {
		return err
	}
	d.saved.Store(&id)
	return nil
}

// Self identifies the node at handshakes.
func (d *Dir) Self() (transport.ClusterID, transport.Member) {
	id := d.Identity()
	// The cluster id was checked when it was loaded; it is empty while there is none.
	cluster, _ := transport.ParseClusterID(id.Cluster)
	return cluster, transport.Member{ID: id.Node, Addr: id.Peer}
}

// RemovedIn reports whether a committed configuration proves that the node was removed.
func (id *Identity) RemovedIn(c raftgroup.Configuration) bool {
	return c.Index > id.Since && !c.Has(id.Node)
}
