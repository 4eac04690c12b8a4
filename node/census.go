package node

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/quorate/quorate/internal/base/backoff"
	"github.com/quorate/quorate/internal/base/syncmap"
	"github.com/quorate/quorate/internal/calls/nodeinfo"
	"github.com/quorate/quorate/internal/replication/raftgroup"
	"github.com/quorate/quorate/internal/replication/transport"
)

// This file implements nodeinfo.Census. Every member may have clients, so standbys and observers are asked like voters. Nothing
// is cached: an answer reflects each client that was confirmed before the question.
//
// The request of MethodCensus is the question. The reply is a JSON array with the answer of each server of the member.

const (
	// censusBytesMax bounds the answers of one member. It is less than a message between nodes holds.
	censusBytesMax = 24 << 20
	// responsiveTimeout bounds how long AskResponsive waits for a member.
	responsiveTimeout = time.Second
	// censusProbePause separates the questions to a silent member.
	censusProbePause = 100 * time.Millisecond
)

// census has the servers of a node. The zero value is ready for use.
type census struct {
	// servers is a set of *censusServer.
	servers syncmap.Map
	// silent is the set of each transport.NodeID that has missed a question of AskResponsive, and has answered none in time since.
	silent syncmap.Map
	// probe is the newest question of AskResponsive. It is not nil if a member is silent.
	probe atomic.Pointer[json.RawMessage]
}

var errNoAnswer = errors.New("does not answer: start it, or remove it from the cluster")

// censusServer is the nodeinfo.Census of one server.
type censusServer struct {
	node   *Node
	answer nodeinfo.AnswerFunc
}

// JoinCensus is nodeinfo.JoinCensus.
func (n innerNode) JoinCensus(answer nodeinfo.AnswerFunc) nodeinfo.Census {
	s := &censusServer{n.Node, answer}
	n.census.servers.Store(s, true)
	return s
}

func (s *censusServer) Leave() { s.node.census.servers.Delete(s) }

func (s *censusServer) Ask(ctx context.Context, question json.RawMessage) ([]json.RawMessage, error) {
	n := s.node
	known := n.otherMembers()
	answers, err := s.askAll(ctx, known, question, nil)
	if err != nil || len(known) == 0 {
		return answers, err
	}
	// A node that lags may not know a new member, which already has clients. It does once it has caught up. That comes second,
	// so that the error names the members that are down, and not the leader that they cannot elect.
	if err := n.replica.AwaitNewest(ctx); err != nil {
		return answers, errors.New("this node cannot confirm who the members are")
	}
	added := slices.DeleteFunc(n.otherMembers(), func(m raftgroup.Member) bool { return hasMember(known, m.ID) })
	more, err := n.askMembers(ctx, added, question, nil)
	return append(answers, more...), err
}

func (s *censusServer) AskResponsive(ctx context.Context, question json.RawMessage) []json.RawMessage {
	ctx, cancel := context.WithTimeout(ctx, responsiveTimeout)
	defer cancel()
	s.node.census.probe.Store(&question)
	responsive := slices.DeleteFunc(s.node.otherMembers(), func(m raftgroup.Member) bool {
		_, silent := s.node.census.silent.Load(m.ID)
		return silent
	})
	answers, _ := s.askAll(ctx, responsive, question, s.node.noteSilent) // the caller takes what it gets
	return answers
}

// askAll asks the other servers of this node, and some members.
func (s *censusServer) askAll(ctx context.Context, members []raftgroup.Member, question json.RawMessage, missed func(transport.NodeID)) ([]json.RawMessage, error) {
	local, localErr := s.node.askOwnServers(ctx, question, s) // first, because a silent member uses up the time
	remote, err := s.node.askMembers(ctx, members, question, missed)
	if err == nil {
		err = localErr
	}
	return append(remote, local...), err
}

func (n *Node) otherMembers() []raftgroup.Member {
	self := n.dir.Identity().Node
	return slices.DeleteFunc(slices.Clone(n.peers.Members()), func(m raftgroup.Member) bool { return m.ID == self })
}

func hasMember(members []raftgroup.Member, id transport.NodeID) bool {
	return slices.ContainsFunc(members, func(m raftgroup.Member) bool { return m.ID == id })
}

// askMembers asks members concurrently. The error is that of the first member that has failed. It calls missed, which may
// be nil, for each member that does not answer.
func (n *Node) askMembers(ctx context.Context, members []raftgroup.Member, question json.RawMessage, missed func(transport.NodeID)) ([]json.RawMessage, error) {
	answers := make([][]json.RawMessage, len(members))
	errs := make([]error, len(members))
	var asking sync.WaitGroup
	for i, m := range members {
		asking.Go(func() {
			answers[i], errs[i] = n.askMember(ctx, m.Member, question)
			if missed != nil && errors.Is(errs[i], errNoAnswer) {
				missed(m.ID)
			}
		})
	}
	asking.Wait()
	for i, err := range errs {
		if err != nil {
			return slices.Concat(answers...), fmt.Errorf("member %s %w", n.peers.Profile(members[i].ID).Title(), err)
		}
	}
	return slices.Concat(answers...), nil
}

// askMember returns the answers of a member's servers. The text of its error follows the name of the member.
func (n *Node) askMember(ctx context.Context, member transport.Member, question json.RawMessage) (answers []json.RawMessage, err error) {
	reply, err := n.peers.Port.Call(ctx, member, transport.Calls, transport.MethodCensus, question)
	refusal, refused := errors.AsType[*transport.RemoteError](err)
	switch {
	case refused && refusal.Code == transport.CodeNoAnswer:
		return nil, fmt.Errorf("cannot answer: %s", refusal.Text)
	case refused: // Mixed(v0.7.0): that release does not serve the method
		return nil, errors.New("runs an older release: upgrade it")
	case err != nil:
		return nil, errNoAnswer
	}
	if err := json.Unmarshal(reply, &answers); err != nil {
		return nil, fmt.Errorf("has sent an invalid answer: %w", err)
	}
	return answers, nil
}

// noteSilent keeps a member in census.silent until it answers a question in time or is removed. A ping would prove too little:
// a member with many patterns answers it immediately, and would delay the next question again.
func (n *Node) noteSilent(id transport.NodeID) {
	if _, known := n.census.silent.LoadOrStore(id, true); known {
		return
	}
	n.replica.Calls().RunUntilClosing(func(ctx context.Context) {
		defer n.census.silent.Delete(id)
		for ctx.Err() == nil {
			members := n.otherMembers() // its address may change
			i := slices.IndexFunc(members, func(m raftgroup.Member) bool { return m.ID == id })
			if i < 0 {
				return
			}
			// The probe waits beyond the timeout, so that a slow member works on only one probe at a time.
			began := time.Now()
			_, err := n.askMember(ctx, members[i].Member, *n.census.probe.Load())
			if !errors.Is(err, errNoAnswer) && time.Since(began) < responsiveTimeout {
				return
			}
			backoff.Sleep(ctx, censusProbePause)
		}
	})
}

// askOwnServers returns the answers of the servers of this node, except one, which may be nil.
func (n *Node) askOwnServers(ctx context.Context, question json.RawMessage, except *censusServer) (answers []json.RawMessage, err error) {
	for key := range n.census.servers.Range {
		server := key.(*censusServer)
		if server == except {
			continue
		}
		answer, err := server.answer(ctx, question)
		if err != nil {
			return answers, err
		}
		answers = append(answers, answer)
	}
	return answers, nil
}

// serveCensus answers askMember of another member, from a new goroutine.
func (n *Node) serveCensus(_ context.Context, _ transport.Member, question []byte, reply func([]byte, error)) {
	refuse := func(why string) { reply(nil, &transport.CodedError{Code: transport.CodeNoAnswer, Text: why}) }
	accepted := n.replica.Calls().RunUntilClosing(func(ctx context.Context) {
		answers, err := n.askOwnServers(ctx, question, nil)
		var encoded []byte
		if err == nil {
			encoded, err = json.Marshal(answers)
		}
		switch {
		case err != nil:
			refuse(err.Error())
		case len(encoded) > censusBytesMax:
			refuse(fmt.Sprintf("its list is over the limit of %d bytes: select less", censusBytesMax))
		default:
			reply(encoded, nil)
		}
	})
	if !accepted {
		refuse("it is stopping")
	}
}
