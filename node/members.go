package node

import (
	"context"
	"encoding/json"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/entry"
	"github.com/quorate/quorate/internal/replica"
	"github.com/quorate/quorate/internal/transport"
)

const (
	// changeTimeout bounds a change of the members without a deadline.
	changeTimeout = 30 * time.Second
	// changeInterval is how long a node waits before it asks the leader again.
	changeInterval = 100 * time.Millisecond
	// answerMargin is how long the answer of the leader may take to another node.
	answerMargin = 200 * time.Millisecond
)

// Members returns the members of the cluster as this node knows them, without asking any: the
// fields that only the member itself knows are empty. Status asks them.
func (n *Node) Members() []Member {
	silent := n.replica.Silent()
	var members []Member
	for _, m := range n.exchange.members() {
		p := n.exchange.profile(m.ID)
		members = append(members, Member{
			ID: string(m.ID), Name: p.title(), Peer: p.Peer, HTTP: p.HTTP, RESP: p.RESP, Version: p.Version,
			Voter: m.Voter, Backups: p.Backups, SilentMS: silent[m.ID].Milliseconds(),
		})
	}
	return members
}

// RemoveMember removes a member, given by its name, id or peer address, from the cluster. It works
// on every node, and returns when a majority has stored it. If a new member is catching up, it gets
// its vote first, so that a machine can be replaced by starting the new one and removing the old one.
// The removed node stops with ErrRemoved.
//
// The last voter cannot be removed, nor one without which no majority would answer. Without a
// deadline in ctx it takes 30 s at most.
func (n *Node) RemoveMember(ctx context.Context, member string) error {
	return n.exchange.requestChange(ctx, removeMember, member)
}

// MakeLeader transfers leadership to a voter, given by its name, id or peer address. It works on
// every node. Without a deadline in ctx it takes 30 s at most.
func (n *Node) MakeLeader(ctx context.Context, member string) error {
	return n.exchange.requestChange(ctx, makeLeader, member)
}

// memberChange is a request to the leader.
type memberChange struct {
	Do     string           `json:"do"`
	Member transport.NodeID `json:"member"`
	// Within is how many milliseconds the caller waits.
	Within int64 `json:"within_ms"`
}

const (
	removeMember = "remove"
	makeLeader   = "make-leader"
)

// requestChange asks the leader for a change until it is made or cannot be.
func (e *exchange) requestChange(ctx context.Context, do, member string) error {
	if _, ok := ctx.Deadline(); !ok {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, changeTimeout)
		defer cancel()
	}
	id, err := e.findMember(ctx, member)
	if err != nil {
		return err
	}
	for {
		deadline, _ := ctx.Deadline()
		err := e.askLeader(ctx, memberChange{do, id, time.Until(deadline).Milliseconds()})
		if err == nil || quorate.CodeOf(err) != quorate.CodeUnavailable {
			return err
		}
		select {
		case <-time.After(changeInterval):
		case <-e.closing.Done():
			if own := e.dir.identity(); own.Removed && do == removeMember && id == own.Node {
				return nil // it heard so before the leader answered
			}
			return err
		case <-ctx.Done():
			return err
		}
	}
}

// findMember returns the id of a member.
func (e *exchange) findMember(ctx context.Context, text string) (transport.NodeID, error) {
	find := func() (ids []transport.NodeID) {
		for _, m := range e.members() {
			if e.profile(m.ID).is(text) {
				ids = append(ids, m.ID)
			}
		}
		return ids
	}
	ids := find()
	if len(ids) == 0 { // its newest profile may be known elsewhere
		e.with(ctx, e.addresses())
		ids = find()
	}
	switch len(ids) {
	case 0:
		return "", quorate.Errorf(quorate.CodeNotFound, "there is no member with the name, id or address %q", text)
	case 1:
		return ids[0], nil
	}
	return "", quorate.Errorf(quorate.CodeInvalid, "%q stands for several members: name one by its id", text)
}

// askLeader makes a change if this node leads, and otherwise asks the leader once.
func (e *exchange) askLeader(ctx context.Context, change memberChange) error {
	leader := e.replica.Status().Leader
	if leader.ID == e.dir.identity().Node {
		return e.makeChange(ctx, change)
	}
	if leader.ID == "" {
		return quorate.Errorf(quorate.CodeUnavailable, "there is no leader that could change the members")
	}
	body, err := json.Marshal(change)
	if err != nil {
		return err
	}
	answer, err := e.port.Call(ctx, leader, transport.Calls, replica.MethodChangeMembers, body)
	if err != nil {
		return quorate.Errorf(quorate.CodeUnavailable, "the leader did not answer: %v", err)
	}
	replies, err := entry.ReadReplies(answer)
	if err != nil || len(replies) != 1 {
		return quorate.Errorf(quorate.CodeInternal, "the leader sent no valid answer: %v", err)
	}
	return replies[0].Err
}

// makeChange makes a change if this node leads.
func (e *exchange) makeChange(ctx context.Context, change memberChange) error {
	if change.Do == makeLeader {
		return e.replica.MakeLeader(ctx, change.Member)
	}
	addr := e.locate(change.Member)
	if err := e.replica.RemoveMember(ctx, change.Member); err != nil {
		return err
	}
	e.replica.Go(func(ctx context.Context) { e.with(ctx, []string{addr}) }) // tells it
	return nil
}

// serveChange makes a change for another node.
func (e *exchange) serveChange(_ context.Context, _ transport.Member, body []byte, reply func([]byte, error)) {
	answer := func(err error) { reply(entry.AppendReplies(nil, []quorate.Reply{{Err: err}}), nil) }
	accepted := e.replica.Go(func(ctx context.Context) {
		var change memberChange
		if err := json.Unmarshal(body, &change); err != nil {
			answer(quorate.Errorf(quorate.CodeInternal, "read a change of the members: %v", err))
			return
		}
		// The answer, such as what the leader waits for, has to arrive in time.
		ctx, cancel := context.WithTimeout(ctx, time.Duration(change.Within)*time.Millisecond-answerMargin)
		defer cancel()
		answer(e.makeChange(ctx, change))
	})
	if !accepted {
		answer(quorate.Errorf(quorate.CodeUnavailable, "the leader is closing"))
	}
}
