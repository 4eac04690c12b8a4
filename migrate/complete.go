package migrate

import (
	"context"
	"time"

	"github.com/quorate/quorate/internal/base/level"
	"github.com/quorate/quorate/internal/cluster/datadir"
	"github.com/quorate/quorate/internal/replication/localdata"
	"github.com/quorate/quorate/internal/replication/transport"
	"github.com/quorate/quorate/internal/sys/platform"
)

func init() {
	platform.CompleteMigrated = completeMigrated
}

// completeMigrated implements platform.CompleteMigrated.
func completeMigrated(p platform.Platform, m platform.Migrated) (hash uint64, err error) {
	id := datadir.Identity{Version: level.First, Service: m.Service.Name(), Node: transport.NodeID(m.Self.Node), Peer: m.Self.Peer, Cluster: m.Cluster}
	for _, founder := range m.Founders {
		id.Since = 1
		id.InitialMembers = append(id.InitialMembers, datadir.InitialMember{Node: transport.NodeID(founder.Node), Peer: founder.Peer})
	}
	if m.Cluster != "" {
		// Release v0.2.0 must not start here: it would drop the field Migration, and cannot read the longest raw keys.
		id.RaiseLevel(p.LevelMax)
	}
	dir := datadir.At(m.Dir, p, nil)
	dir.SetIdentity(&id)
	err = localdata.Use(dir.DataConfig(m.Service, time.Second), func(data *localdata.Data) (err error) {
		switch {
		case m.Cluster == "":
		case len(m.Founders) == 1:
			err = data.AdoptState([]transport.NodeID{id.Node})
		default:
			id.Legacy = &datadir.LegacyChoice{Term: m.Term, Index: m.Index}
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
