package peers

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/cluster/datadir"
	"github.com/quorate/quorate/internal/replication/localdata"
	"github.com/quorate/quorate/internal/replication/raftgroup"
	"github.com/quorate/quorate/internal/replication/transport"
	"github.com/quorate/quorate/internal/storage/wal"
	"github.com/quorate/quorate/internal/sys/platform"
)

// RecoverDirectory plans a recovery whose only survivor is a stopped node. It saves the plan if confirmed is true.
// The only voter of a cluster is recovered even if its log is damaged, with a loss: see localdata.Rescue.
func RecoverDirectory(service *quorate.Service, dir string, confirmed bool) (found RecoveryReport, err error) {
	if err := platform.CheckOwner(dir); err != nil {
		return found, fmt.Errorf("data directory %s: %w", dir, err)
	}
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
	config := d.DataConfig(service, time.Second)
	var end raftgroup.LogEnd
	err = localdata.Inspect(config, func(data *localdata.Data) error {
		end = data.LogEnd()
		return datadir.History{Dir: d, Data: data}.CheckLogEnd()
	})
	if err == nil && end.Index == 0 {
		return found, errors.New("this node has no data yet; ask another member")
	}
	if err == nil {
		return planAlone(d, end, confirmed)
	}
	// A member must not get an empty log: it continues under its id if its cluster has a leader.
	if !errors.Is(err, wal.ErrCorrupt) || !IsAlone(Config{}, d) {
		return found, err
	}
	damage, folder := err, datadir.KeptFolder(p.Now())
	err = localdata.Rescue(config, folder, func(end raftgroup.LogEnd, votes map[string]bool) (_ bool, err error) {
		// An intact file is newer evidence than a log whose end may be lost. But a member may still vote despite its setting.
		others, intact := storedMembers(d)
		if !intact && len(votes) > 1 || slices.ContainsFunc(others, func(m raftgroup.Member) bool { return votes[string(m.ID)] }) {
			return false, fmt.Errorf("%w; its cluster has %d members: start the node with --join, so that the others repair it", damage, len(votes))
		}
		if end.Index == 0 {
			return false, fmt.Errorf("%w; the state is empty, so nothing can be saved: restore a backup", damage)
		}
		found, err = planAlone(d, end, confirmed)
		own := slices.IndexFunc(found.Members, func(s Survivor) bool { return !s.Lost })
		found.Members[own].Error = damage.Error()
		return confirmed, err
	})
	return found, err
}

// planAlone reports on a recovery from the log of a stopped node, and saves the plan if confirmed is true.
func planAlone(d *datadir.Dir, end raftgroup.LogEnd, confirmed bool) (RecoveryReport, error) {
	own := ProfileOf(Config{}, d.Identity())
	found := RecoveryReport{Cluster: d.Identity().Cluster, Newest: own.Title(), Complete: end.Complete}
	found.Members = []Survivor{{ID: string(own.Node), Name: own.Title(), Peer: own.Peer, Term: end.Term, Index: end.Index}}
	others, _ := loadMembers(d) // they are only shown
	for _, other := range others {
		if other.Profile.Node != "" {
			found.Members = append(found.Members, Survivor{ID: string(other.Node), Name: other.Profile.Title(), Peer: other.Profile.Peer, Lost: true, Error: "not asked"})
		}
	}
	found.sort()
	if !confirmed {
		return found, nil
	}
	return found, d.Update(func(id *datadir.Identity) {
		plan := datadir.RecoveryPlan{Attempt: 1, Survivors: []transport.NodeID{id.Node}}
		if id.Recovery != nil {
			plan.Attempt = id.Recovery.Attempt + 1
		}
		id.Recovery, id.Removed = &plan, false
	})
}
