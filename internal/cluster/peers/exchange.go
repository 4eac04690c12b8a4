package peers

import (
	"context"
	"encoding/json"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/quorate/quorate/internal/base/level"
	"github.com/quorate/quorate/internal/cluster/datadir"
	"github.com/quorate/quorate/internal/replication/raftgroup"
	"github.com/quorate/quorate/internal/replication/transport"
)

// memberInfo is what two nodes tell each other about themselves and their cluster. They need not be
// in one.
type memberInfo struct {
	Profile
	Service string `json:"service"`
	// Cluster is empty until the node is in one.
	Cluster string `json:"cluster,omitempty"`
	// Level is the level of that cluster, and LevelMax the highest one that the node supports. Release
	// v0.2.0 sends neither. They are no part of the profile, because that release passes profiles on without them.
	Level    int `json:"level,omitempty"`
	LevelMax int `json:"level_max,omitempty"`
	// LevelWanted is the level at which the node would begin a cluster. Only v0.4.0 and v0.5.0 send it; otherwise it is LevelMax.
	LevelWanted int `json:"level_wanted,omitempty"`
	// First is the ids of the members with which the cluster was formed.
	First []transport.NodeID `json:"first,omitempty"`
	// Configuration is the newest one that is known to be committed.
	Configuration raftgroup.Configuration `json:"configuration,omitzero"`
	Leader        transport.NodeID        `json:"leader,omitempty"`
	// Voters is those of the newest configuration. Damaged is true if the state of the node is damaged or suspect. Release
	// v0.3.0 sends neither.
	Voters  []transport.NodeID `json:"voters,omitempty"`
	Damaged bool               `json:"damaged,omitempty"`
	// Profiles is those of the other members.
	Profiles []Profile `json:"profiles,omitempty"`
	// Lineage and Recovery are as in node.json. End is the end of the log; if Frozen is true, that does
	// not change.
	Lineage  []datadir.Ancestor    `json:"lineage,omitempty"`
	Recovery *datadir.RecoveryPlan `json:"recovery,omitempty"`
	End      raftgroup.LogEnd      `json:"end,omitzero"`
	Frozen   bool                  `json:"frozen,omitempty"`
	// Legacy is as in node.json.
	Legacy *datadir.LegacyChoice `json:"migration,omitempty"`
	// Join is the addresses with which a node in no cluster was started. Sees is the ids of all
	// nodes at those addresses, and its own, if all of them answered.
	Join []string           `json:"join,omitempty"`
	Sees []transport.NodeID `json:"sees,omitempty"`
	// Restores is true if such a node has Config.Restore.
	Restores bool `json:"restores,omitempty"`
}

// mayHave reports whether a node is a member of the cluster, or the sender knows no configuration yet.
func (info *memberInfo) mayHave(id transport.NodeID) bool {
	return info.Configuration.Index == 0 || info.Configuration.Has(id)
}

// voters returns the voters of the cluster. Release v0.3.0 does not name them, so all of its members count.
func (info *memberInfo) voters() []transport.NodeID {
	if len(info.Voters) == 0 {
		return info.Configuration.Members
	}
	return info.Voters
}

// leaderAddr returns the address of the leader that the sender follows; "" if there is none.
func (info *memberInfo) leaderAddr() string {
	if at := slices.IndexFunc(info.Profiles, func(p Profile) bool { return p.Node == info.Leader }); at >= 0 {
		return info.Profiles[at].Peer
	}
	return ""
}

// exchange exchanges memberInfo with other nodes. Each protocol is a type of its own on top of it.
type exchange struct {
	*Roster
	port *transport.Transport
	// learn is called with each valid memberInfo of another node, from a request or a reply.
	learn func(memberInfo)
	// sees is memberInfo.Sees.
	sees atomic.Pointer[[]transport.NodeID]
}

// askTimeout bounds one request.
const askTimeout = time.Second

// info returns the memberInfo of this node.
func (e *exchange) info() memberInfo {
	id := e.dir.Identity()
	info := memberInfo{Profile: e.Own(), Service: id.Service, Cluster: id.Cluster, LevelMax: e.dir.LevelMax}
	if id.Cluster == "" {
		info.Join, info.Restores = e.config.Join, e.config.Restore != nil
		if sees := e.sees.Load(); sees != nil {
			info.Sees = *sees
		}
		return info
	}
	info.Level = id.Version
	info.Configuration, info.Leader, info.Profiles = e.replica.Configuration(), e.replica.Status().Leader.ID, e.memberProfiles()
	info.Lineage, info.Recovery, info.Frozen, info.End = id.Lineage, id.Recovery, e.frozen.Load(), e.replica.LogEnd()
	info.Legacy, info.Damaged = id.Legacy, e.replica.Data().Damage() != nil
	for _, m := range e.replica.Members() {
		if m.Voter {
			info.Voters = append(info.Voters, m.ID)
		}
	}
	for _, m := range id.InitialMembers {
		info.First = append(info.First, m.Node)
	}
	return info
}

// serve replies with the memberInfo of this node, and learns from that of the caller.
func (e *exchange) serve(_ context.Context, _ transport.Member, body []byte, reply func([]byte, error)) {
	var info memberInfo
	err := json.Unmarshal(body, &info)
	if err == nil {
		err = info.check()
	}
	if err != nil {
		reply(nil, err)
		return
	}
	e.learn(info)
	e.noteUnstartable(info)
	reply(json.Marshal(e.info().replyTo(info)))
}

// askAll exchanges memberInfo with the nodes at some addresses, all at once.
func (e *exchange) askAll(ctx context.Context, addrs []string) ([]memberInfo, []error) {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	infos, errs := make([]memberInfo, len(addrs)), make([]error, len(addrs))
	body, err := json.Marshal(e.info())
	var asking sync.WaitGroup
	for i, addr := range addrs {
		asking.Go(func() {
			if errs[i] = err; err == nil {
				infos[i], errs[i] = e.ask(ctx, transport.Member{Addr: addr}, body)
			}
		})
	}
	asking.Wait()
	return infos, errs
}

func (e *exchange) ask(ctx context.Context, to transport.Member, body []byte) (info memberInfo, err error) {
	if info, err = askForInfo(ctx, e.port, to, body); err == nil {
		e.learn(info)
	}
	return info, err
}

// levelMax returns the highest level that the release of a node supports.
func (info memberInfo) levelMax() int { return max(info.LevelMax, level.First) }

func askForInfo(ctx context.Context, port *transport.Transport, to transport.Member, body []byte) (info memberInfo, err error) {
	answer, err := port.Call(ctx, to, transport.Probe, transport.MethodMemberInfo, body)
	if err == nil {
		err = json.Unmarshal(answer, &info)
	}
	if err == nil {
		err = info.check()
	}
	return info, err
}
