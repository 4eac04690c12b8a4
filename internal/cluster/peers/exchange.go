package peers

import (
	"context"
	"encoding/json"
	"sync"
	"time"

	"github.com/quorate/quorate/internal/cluster/peerinfo"
	"github.com/quorate/quorate/internal/replication/transport"
)

// Raft's messages flow only between the members of one running cluster. A node also has to ask nodes that are in no
// cluster, in another cluster, or not running raft. One request serves all those purposes: the caller sends its
// peerinfo.Info (its id, addresses, cluster, leader, configuration and the end of its log), and the callee replies with
// its own Info. The request uses a probe connection, which does not require the two nodes to share a cluster.
//
// Invariants:
//
//   - No Info is used before checkInfo has accepted it.
//   - Both sides pass the other's Info to exchange.learn. So asking a node also informs it, and some callers ask only
//     for that effect.
//   - Any exchange may change node.json, the durable identity of this node, or stop the node.

// exchange sends and answers the message in which two nodes describe themselves. Each protocol that asks other nodes
// embeds it. A node has one exchange, which is safe for concurrent use.
type exchange struct {
	*localNode
	port *transport.Transport
	// foreign is told of each message from a node that is not in this node's cluster.
	foreign *ForeignGuard
	// removalReports holds the recent messages that have shown the removal of this node.
	removalReports removalReports
}

// askTimeout bounds one round of requests, which run concurrently.
const askTimeout = time.Second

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
	// A member that is too damaged to start asks under a temporary id, and is recognized by its address.
	e.noteUnstartable(info)
	// The caller may belong to a cluster that counts on this address. Init must then not found a second cluster here.
	if e.dir.Identity().Cluster == "" {
		e.waiting.noteQuestion(&info)
	}
	reply(json.Marshal(e.info()))
}

// learn processes a valid Info of another node, from a request or a reply. It records the profiles (names and
// addresses) that a member of the same cluster sends, and lets package clusterpolicy decide whether this node may
// continue.
func (e *exchange) learn(info peerinfo.Info) {
	id := e.dir.Identity()
	isOwnCluster := id.Cluster != "" && info.Cluster == id.Cluster
	var reports []peerinfo.Info
	if isOwnCluster && info.Node != id.Node {
		if info.LevelMax < e.dir.PeerLevelMin {
			// An older release passes profiles on without the fields that it does not know, such as NeverVote,
			// so nothing in its message is used.
			e.records.noteTooOld(info.Profile)
			return
		}
		e.records.learn(append(info.Profiles, info.Profile), info.Node)
		e.records.setSupported(info.Profile)
		e.noteNamesake(info.Profile)
		if id.RemovedIn(info.Configuration) {
			reports = e.removalReports.addReport(info)
		}
	}
	if info.Cluster != id.Cluster {
		e.foreign.hear(&info)
	}
	// The message may prove that this node was removed, that its cluster has ended, or that a recovery has begun.
	e.act(e.node().Hear(&info, reports))
}

// askAll exchanges peerinfo.Info with the nodes at some addresses, all at once.
func (e *exchange) askAll(ctx context.Context, addrs []string) []peerinfo.Answer {
	answers := askAll(ctx, e.port, addrs, e.info(), e.learn)
	e.noteAlias(answers)
	return answers
}

// askAll sends a question to some addresses concurrently, and returns one answer for each address, in the same order.
// The answer has an error if the node did not reply in time with a valid Info. askAll passes each valid Info to learn
// as soon as it arrives, from several goroutines.
func askAll(ctx context.Context, port *transport.Transport, addrs []string, question peerinfo.Info, learn func(peerinfo.Info)) []peerinfo.Answer {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	answers := make([]peerinfo.Answer, len(addrs))
	var asking sync.WaitGroup
	for i, addr := range addrs {
		asking.Go(func() {
			info, err := callProbe[peerinfo.Info](ctx, port, transport.Member{Addr: addr}, transport.MethodMemberInfo, question)
			if err == nil {
				err = checkInfo(&info)
			}
			answers[i] = peerinfo.Answer{Addr: addr, Err: err}
			if err == nil {
				answers[i].Info = info
				learn(info)
			}
		})
	}
	asking.Wait()
	return answers
}

// callProbe sends a request to one node on a probe connection, and returns the reply. Both are encoded as JSON.
func callProbe[Reply any](ctx context.Context, port *transport.Transport, to transport.Member, method transport.Method, request any) (reply Reply, err error) {
	body, err := json.Marshal(request)
	if err != nil {
		return reply, err
	}
	answer, err := port.Call(ctx, to, transport.Probe, method, body)
	if err != nil {
		return reply, err
	}
	err = json.Unmarshal(answer, &reply)
	return reply, err
}
