package migrate

import (
	"context"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/base/level"
	"github.com/quorate/quorate/internal/cluster/datadir"
	"github.com/quorate/quorate/internal/replication/localdata"
	"github.com/quorate/quorate/internal/replication/transport"
	"github.com/quorate/quorate/internal/sys/platform"
)

// staged describes a directory in which a state was built.
type staged struct {
	Service *quorate.Service
	Dir     string
	Self    founder
	// Cluster and Founders are empty if the node was in no cluster yet.
	Cluster  string
	Founders []founder
	// Term and Index are those of the last entry of the old log.
	Term, Index uint64
}

// founder is a member of a cluster of release v0.1.0, whose members never changed.
type founder struct{ Node, Peer string }

// complete opens the state as a node does, and adds the other files of a data directory. It returns the content hash of the state.
func complete(p platform.Platform, m staged) (hash uint64, err error) {
	id := datadir.Identity{Version: level.First, Service: m.Service.Name(), Node: transport.NodeID(m.Self.Node), Peer: m.Self.Peer, Cluster: m.Cluster}
	for _, f := range m.Founders {
		id.Since = 1
		id.InitialMembers = append(id.InitialMembers, datadir.InitialMember{Node: transport.NodeID(f.Node), Peer: f.Peer})
	}
	if m.Cluster != "" {
		// All members are converted, so none runs an older release. The level keeps one from starting here.
		id.RaiseLevel(p.LevelMax)
		id.RaisedBy = m.Service.ProgramVersion()
	}
	dir := datadir.At(m.Dir, p, nil)
	dir.SetIdentity(&id)
	err = localdata.Use(dir.DataConfig(m.Service, time.Second), func(data *localdata.Data) (err error) {
		switch {
		case m.Cluster == "":
		case len(m.Founders) == 1:
			err = data.AdoptState([]transport.NodeID{id.Node})
		default:
			id.Choice = &datadir.StateChoice{Term: m.Term, Index: m.Index}
			err = data.AdoptState(nil)
		}
		if err == nil {
			hash, _, err = data.ContentHash(context.Background())
		}
		return err
	})
	if err != nil {
		return 0, err
	}
	return hash, dir.Update(func(*datadir.Identity) {})
}
