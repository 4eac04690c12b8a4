// Package peers brings a node into its cluster, and keeps it from serving in a wrong one. Its protocols run beside raft, and
// also while raft does not run. They only ask and act: package clusterpolicy makes each decision, and package membership
// decides which members vote.
//
// Raft assumes that every node knows its group, can find the other members, and keeps its disk. The protocols here
// establish those assumptions, or stop the node where they do not hold. The package keeps these invariants:
//
//   - A node that restarts as a member accepts only probe connections until its checks have passed (startup.go). A
//     probe connection is open to nodes of any cluster or of none, and carries no raft message.
//   - The identity of a node, including its cluster, is in the file node.json. A change is durable there before another
//     node hears of it.
//   - A member is refused at the handshake if its disk is older than this node remembers (records.go).
//
// A learner is a member that has no vote yet, and an observer is a member that is configured never to vote. A profile
// is a node's name and addresses. The level of a cluster is the version of the formats that its members store and send.
// Init is the operator's command that founds a cluster. The replica is the part of a node that runs raft and the state
// machine.
//
//	exchange.go                 the message in which two nodes describe themselves
//	validation.go               the limits of that message
//	local_node.go               the input and the output of a decision
//	startup.go                  the order of the protocols after a start
//	bootstrap.go, admitter.go   joining a cluster: on the new node, and on the leader
//	init.go, waiting.go         founding a cluster, and what a new node notes for that
//	release.go                  members that are too old for a rolling upgrade
//	stored_v010.go              choosing among the converted states of release v0.1.0
//	removal.go                  telling a removed member
//	recovery*.go                a new cluster after permanent loss of quorum
//	foreign*.go                 another cluster that has a member at this address
//	changes*.go                 requests of operators to the leader
//	discovery.go, presence.go   where the members are, and which of them answer
//	roster.go, records.go       what this node remembers of them; members with outdated data
//	profile.go, names.go        the addresses of members, and which member replaces which
//	position.go                 where Config.Join lists this node, which decides who votes
//	sound_majority.go           when a node with damaged files may join as a new member
//
// Most of its tests need whole nodes, and are in node/peers_*_test.go, node/members*_test.go and node/recover*_test.go:
//
//	go test ./node -run 'Test(Alone|AloneAfter|Init|Join|OlderMember|Rival|WrongCluster)_'
//	go test ./node -run 'Test(Addrs|Members|OneWay|Outdated|Presence|Recover|RemoveMember)_'
package peers

import (
	"context"
	"net"
	"sync"
	"sync/atomic"

	"github.com/quorate/quorate/internal/cluster/clusterpolicy"
	"github.com/quorate/quorate/internal/cluster/datadir"
	"github.com/quorate/quorate/internal/replication/replica"
	"github.com/quorate/quorate/internal/replication/transport"
	"github.com/quorate/quorate/internal/state/statemachine"
)

// Protocols is the peer port of a node, and the protocols on it.
type Protocols struct {
	*Roster
	// Port has not started when New returns, so that the caller can register more handlers. The caller also closes it.
	Port     *transport.Transport
	Changes  *Changes
	Recovery *Recovery
	Foreign  *ForeignGuard

	exchange  *exchange
	bootstrap *bootstrap
	// ready makes Port accept connections other than probes. A member sets it when its checks have passed. A new node
	// sets it immediately, because it has no data that could be outdated.
	ready *atomic.Bool
	// background counts the goroutines that Run starts and waits for.
	background sync.WaitGroup
}

// New returns the protocols of a node whose replica is open. closing ends when the node begins to close.
//
// It builds three layers, each from finished parts: what the node knows by itself, the peer port, and the protocols
// that send messages through the port. New starts no goroutine.
func New(closing context.Context, config Config, dir *datadir.Dir, r *replica.Replica, listener net.Listener) *Protocols {
	roster := newRoster(config, dir, r)
	local := &localNode{Roster: roster, waiting: newWaiting()}
	foreign := &ForeignGuard{localNode: local}
	dials := &foreignDials{config: config, dir: dir, waiting: local.waiting, instead: make(map[transport.NodeID]string)}
	ready := new(atomic.Bool)

	network := config.network()
	port := transport.New(transport.Config{
		Listener:         listener,
		Dial:             network.Connect,
		Lookup:           network.Lookup,
		TLS:              config.PeerTLS,
		AlsoPlain:        config.AlsoPlain,
		Log:              config.Log,
		Group:            datadir.Group,
		Self:             dir.Self,
		RollbackDetector: rollbackDetector{memberRecords: roster.records, local: local},
		Ready:            ready.Load,
		Admits:           roster.admits,
		OnForeignDial:    dials.onForeignDial,
		OnHandshake:      dials.onHandshake,
	})

	e := &exchange{localNode: local, port: port, foreign: foreign}
	p := &Protocols{
		Roster:    roster,
		Port:      port,
		Changes:   &Changes{exchange: e, closing: closing},
		Recovery:  &Recovery{exchange: e, closing: closing},
		Foreign:   foreign,
		exchange:  e,
		bootstrap: &bootstrap{exchange: e, founding: make(chan clusterpolicy.Action)},
		ready:     ready,
	}
	p.bootstrap.lone.Store(config.Alone)
	p.register()
	return p
}

// register installs the handlers of the protocols on the port.
func (p *Protocols) register() {
	joins := &admitter{exchange: p.exchange, refusal: p.Foreign.Refusal, lone: &p.bootstrap.lone, admitting: make(chan struct{}, 1)}
	p.Port.Handle(transport.Probe, transport.MethodMemberInfo, p.exchange.serve)
	p.Port.Handle(transport.Probe, transport.MethodJoin, joins.serveJoin)
	p.Port.Handle(transport.Probe, transport.MethodInit, p.serveInit)
	p.Port.Handle(transport.Control, transport.MethodDismiss, p.exchange.serveDismiss)
	p.Port.Handle(transport.Calls, transport.MethodChangeMembers, serveForwarded(p.Changes, p.Changes.serveChange))
	p.Port.Handle(transport.Calls, transport.MethodRaiseLevel, serveForwarded(p.Changes, p.Changes.raiseLevel))
	p.Port.Handle(transport.Control, transport.MethodPing, p.servePing)
}

// servePing answers the periodic ping of another member. The reply is an error while this node is stalled.
func (p *Protocols) servePing(_ context.Context, from transport.Member, _ []byte, reply func([]byte, error)) {
	p.presence.notePing(from.ID)
	reply(nil, p.replica.Status().Stalled)
}

// forReplica returns what the replica has to know about the members.
func (p *Protocols) forReplica() replica.Members {
	id := p.dir.Identity()
	members := replica.Members{
		Cluster: id.Cluster, InitialVoters: statemachine.VoterCount(id.InitialVoters),
		Self: id.Node, Locate: p.locate, Successors: p.successors, ReplaceAfter: p.config.ReplaceAfter,
		StoredIndex: p.records.StoredIndex, SetStoredIndex: p.records.setStoredIndex, KnownCommit: p.records.knownCommit(),
		Missing: p.presence.describeMissing, Unheard: p.presence.describeUnheard, Removed: p.exchange.tellRemoved, NotReady: p.config.NotReady,
		Name:       func(id transport.NodeID) string { return p.Profile(id).Title() },
		NeverVotes: p.neverVotes, HasProfile: func(id transport.NodeID) bool { return p.Profile(id).Start > 0 },
		Position: func(id transport.NodeID) (int, bool) {
			position := p.Profile(id).JoinPosition
			return max(position, 0), position != 0
		},
		IsRecoveryOf: id.History().IsRecoveryOf,
	}
	// Initial becomes raft's first configuration. If init has restored a backup on several nodes, that configuration is
	// in the founder's snapshot instead, and the other nodes must begin with an empty log.
	if !id.BeganInSnapshot() {
		for _, m := range id.InitialMembers {
			members.Initial = append(members.Initial, m.Node)
		}
	}
	return members
}

// CanServe returns nil if neither a foreign cluster nor the replica keeps this node from serving.
func (p *Protocols) CanServe() error {
	if err := p.Foreign.Refusal(); err != nil {
		return err
	}
	return p.replica.Ready()
}

// Ready returns nil if this node can serve, and an operator may continue with the next machine. The leader must judge a member
// by CanServe instead, or a successor would never get its vote.
func (p *Protocols) Ready() error {
	if err := p.CanServe(); err != nil {
		return err
	}
	return p.checkSuccession()
}
