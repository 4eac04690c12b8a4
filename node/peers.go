package node

import (
	"context"
	"net"
	"sync"
	"sync/atomic"

	"github.com/quorate/quorate/internal/replication/replica"
	"github.com/quorate/quorate/internal/replication/transport"
)

// protocols is the peer port of a node, and the protocols on it.
type protocols struct {
	*roster
	// Port has not started when newProtocols returns, so that the caller can register more handlers. The caller also closes it.
	Port     *transport.Transport
	Changes  *changes
	Recovery *recovery
	Foreign  *foreignGuard

	exchange     *exchange
	removal      *removal
	presence     *presence
	foreignDials *foreignDials
	// ready is set once the node may take part in its cluster.
	ready      atomic.Bool
	background sync.WaitGroup
}

// newProtocols returns the protocols of a node whose replica is open. closing ends when the node begins to close.
func newProtocols(closing context.Context, config peerConfig, dir *directory, r *replica.Replica, listener net.Listener) *protocols {
	records := openRecords(dir.Identity().Node, dir, config.Log, func() transport.Starts { return startsOf(dir, r) }, r.Members, config.Fail)
	p := &protocols{roster: &roster{config: config, dir: dir, replica: r, records: records}, foreignDials: newForeignDials(config, dir)}
	p.frozen.Store(dir.Identity().Recovery != nil)
	p.presence = newPresence(config, p.describe)
	p.Port = transport.New(transport.Config{
		Listener: listener, Dial: config.tracedDial, Group: group, Self: dir.Self, RollbackDetector: records, Ready: p.ready.Load, Log: config.Log,
		TLS: config.PeerTLS, AlsoPlain: config.AlsoPlain,
		OnForeignDial: p.foreignDials.onForeignDial, OnHandshake: p.foreignDials.onHandshake,
	})
	p.exchange = &exchange{roster: p.roster, port: p.Port, learn: p.learn}
	p.Changes = &changes{exchange: p.exchange, closing: closing}
	p.Recovery = &recovery{exchange: p.exchange, closing: closing}
	p.Foreign = &foreignGuard{exchange: p.exchange, presence: p.presence, dials: p.foreignDials.dials}
	p.removal = &removal{exchange: p.exchange, unnotified: make(chan []transport.NodeID, 1)}
	p.register()
	return p
}

func (p *protocols) register() {
	joins := &admitter{exchange: p.exchange, refusal: p.Foreign.Refusal, admitting: make(chan struct{}, 1)}
	p.Port.Handle(transport.Probe, transport.MethodMemberInfo, p.exchange.serve)
	p.Port.Handle(transport.Probe, transport.MethodJoin, joins.serveJoin)
	p.Port.Handle(transport.Calls, transport.MethodChangeMembers, p.Changes.serveChange)
	p.Port.Handle(transport.Calls, transport.MethodRaiseLevel, p.Changes.serveRaiseLevel)
	p.Port.Handle(transport.Control, transport.MethodPing, func(_ context.Context, _ transport.Member, _ []byte, reply func([]byte, error)) {
		reply(nil, p.replica.Status().Stalled)
	})
}

// learn passes what another node says to each protocol that it concerns.
func (p *protocols) learn(info memberInfo) {
	id := p.dir.Identity()
	if id.Cluster == "" || info.Node == id.Node {
		return
	}
	if ended := recoveredFrom(info.Lineage, id.Cluster); ended != nil {
		p.Recovery.stopSuperseded(info, ended)
	}
	if info.Cluster != id.Cluster {
		return
	}
	p.Recovery.follow(info)
	p.records.learn(append(info.Profiles, info.profile), info.Node)
	p.noteNamesake(info.profile)
	p.removal.observe(id, info)
}

// forReplica returns what the replica has to know about the members.
func (p *protocols) forReplica() replica.Members {
	id := p.dir.Identity()
	members := replica.Members{
		Self: id.Node, Locate: p.locate, Successors: p.successors, ReplaceAfter: p.config.ReplaceAfter,
		StoredIndex: p.records.StoredIndex, SetStoredIndex: p.records.setStoredIndex, KnownCommit: p.records.knownCommit(),
		Missing: p.presence.describeMissing, Unheard: p.presence.describeUnheard, Removed: p.removal.noteRemoved, NotReady: p.config.NotReady,
		Name: func(id transport.NodeID) string { return p.Profile(id).Title() },
	}
	for _, m := range id.InitialMembers {
		members.Initial = append(members.Initial, m.Node)
	}
	return members
}

// CanServe returns nil if neither a foreign cluster nor the replica keeps this node from serving.
func (p *protocols) CanServe() error {
	if err := p.Foreign.Refusal(); err != nil {
		return err
	}
	return p.replica.Ready()
}

// RecoveryAdvice returns Config.RecoverCommand while a majority of the voters is lost, and otherwise "".
func (p *protocols) RecoveryAdvice() string { return p.presence.advice() }

// startsOf returns the starts of a node and the end of its log, for the handshake.
func startsOf(dir *directory, r *replica.Replica) transport.Starts {
	own := dir.Identity().Starts
	s := transport.Starts{Count: own.Count, LastIndex: r.Data().LastIndex()}
	copy(s.Newest[:], own.Newest)
	return s
}
