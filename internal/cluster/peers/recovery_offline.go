package peers

import (
	"errors"
	"fmt"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/cluster/datadir"
	"github.com/quorate/quorate/internal/replication/localdata"
	"github.com/quorate/quorate/internal/replication/transport"
	"github.com/quorate/quorate/internal/sys/platform"
)

// RecoverDirectory plans a recovery whose only survivor is a stopped node. It saves the plan if confirmed is true.
func RecoverDirectory(service *quorate.Service, dir string, confirmed bool) (found RecoveryReport, err error) {
	p := platform.Platform{}.WithDefaults()
	d := datadir.At(dir, p, nil)
	id, err := d.Load()
	if err != nil {
		return found, fmt.Errorf("read the data directory %s: %w", dir, err)
	}
	if err := d.Lock(); errors.Is(err, datadir.ErrInUse) {
		return found, fmt.Errorf("data directory %s is in use: stop the node, or recover it with its address", dir)
	} else if err != nil {
		return found, err
	}
	defer func() { err = errors.Join(err, d.Close()) }()
	if err := d.Check(id, service.Name()); err != nil {
		return found, err
	}
	if id.Cluster == "" {
		return found, errors.New("the node of this data directory has not joined a cluster yet")
	}
	d.SetIdentity(&id)
	err = localdata.Inspect(d.DataConfig(service, time.Second), func(data *localdata.Data) error {
		own := ProfileOf(Config{}, &id)
		end := data.LogEnd()
		found = RecoveryReport{Cluster: id.Cluster, Newest: own.Title(), Complete: end.Complete}
		found.Members = []Survivor{{ID: string(id.Node), Name: own.Title(), Peer: own.Peer, Term: end.Term, Index: end.Index}}
		return nil
	})
	if err != nil {
		return found, err
	}
	others, err := loadMembers(d)
	for _, other := range others {
		if other.Profile.Node != "" {
			found.Members = append(found.Members, Survivor{ID: string(other.Node), Name: other.Profile.Title(), Peer: other.Profile.Peer, Lost: true, Error: "not asked"})
		}
	}
	found.sort()
	if err != nil || !confirmed {
		return found, err
	}
	return found, d.Update(func(id *datadir.Identity) {
		plan := datadir.RecoveryPlan{Attempt: 1, Survivors: []transport.NodeID{id.Node}}
		if id.Recovery != nil {
			plan.Attempt = id.Recovery.Attempt + 1
		}
		id.Recovery, id.Removed = &plan, false
	})
}
