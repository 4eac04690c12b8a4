package peers

import (
	"context"
	"encoding/json"
	"sync"
	"sync/atomic"
	"time"

	"github.com/quorate/quorate/internal/cluster/peerinfo"
	"github.com/quorate/quorate/internal/replication/transport"
)

// exchange exchanges peerinfo.Info with other nodes. Each protocol is a type of its own on top of it.
type exchange struct {
	*Roster
	port *transport.Transport
	// learn is called with each valid peerinfo.Info of another node, from a request or a reply.
	learn func(peerinfo.Info)
	// sees is peerinfo.Info.Sees.
	sees atomic.Pointer[[]transport.NodeID]
}

// askTimeout bounds one request.
const askTimeout = time.Second

// info returns the peerinfo.Info of this node.
func (e *exchange) info() peerinfo.Info {
	id := e.dir.Identity()
	info := peerinfo.Info{Profile: e.Own(), Service: id.Service, Cluster: id.Cluster, LevelMax: e.dir.LevelMax}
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

// serve replies with the peerinfo.Info of this node, and learns from that of the caller.
func (e *exchange) serve(_ context.Context, _ transport.Member, body []byte, reply func([]byte, error)) {
	var info peerinfo.Info
	err := json.Unmarshal(body, &info)
	if err == nil {
		err = checkInfo(&info)
	}
	if err != nil {
		reply(nil, err)
		return
	}
	e.learn(info)
	e.noteUnstartable(info)
	reply(json.Marshal(replyTo(info, e.info())))
}

// askAll exchanges peerinfo.Info with the nodes at some addresses, all at once.
func (e *exchange) askAll(ctx context.Context, addrs []string) ([]peerinfo.Info, []error) {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	infos, errs := make([]peerinfo.Info, len(addrs)), make([]error, len(addrs))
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

func (e *exchange) ask(ctx context.Context, to transport.Member, body []byte) (info peerinfo.Info, err error) {
	if info, err = askForInfo(ctx, e.port, to, body); err == nil {
		e.learn(info)
	}
	return info, err
}

func askForInfo(ctx context.Context, port *transport.Transport, to transport.Member, body []byte) (info peerinfo.Info, err error) {
	answer, err := port.Call(ctx, to, transport.Probe, transport.MethodMemberInfo, body)
	if err == nil {
		err = json.Unmarshal(answer, &info)
	}
	if err == nil {
		err = checkInfo(&info)
	}
	return info, err
}
