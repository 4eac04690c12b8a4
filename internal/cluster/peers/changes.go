package peers

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/calls/entry"
	"github.com/quorate/quorate/internal/calls/retry"
	"github.com/quorate/quorate/internal/replication/transport"
)

// An operator may ask any node to remove a member, to move leadership, or to set the number of voters. Only the leader
// can do that (package membership), so a node forwards the request, and retries while leaders change.
//
// Invariants:
//
//   - Each change names its goal, such as a member by its id, so repeating a change does no harm.
//   - An error says that nothing has changed only if that is certain. If a request may have reached the leader, or its
//     entry may still be committed, the error has an unknown outcome (retry.Unknown).

const (
	// changeTimeout bounds a change of the members without a deadline.
	changeTimeout = 30 * time.Second
	// changeInterval is how long a node waits before it asks the leader again.
	changeInterval = 100 * time.Millisecond
	// answerMargin is how long the answer of the leader may take to another node.
	answerMargin = 200 * time.Millisecond
)

// Changes carries the requests of operators to the leader: to remove a member, to move leadership, to set the number
// of voters, and to raise the level.
type Changes struct {
	*exchange
	// closing ends when the node begins to close.
	closing context.Context
}

// memberChange is a request to the leader.
type memberChange struct {
	// Do is the kind of the change, and Member the member to remove or to make the leader.
	Do     string           `json:"do"`
	Member transport.NodeID `json:"member"`
	// Voters is the number for setVoters.
	Voters int `json:"voters,omitempty"`
	// Within is how many milliseconds the caller waits.
	Within int64 `json:"within_ms"`
}

// The kinds of a change.
const (
	RemoveMember = "remove"
	MakeLeader   = "make-leader"
	setVoters    = "set-voters"
)

// WithChangeTimeout gives a context without a deadline that of changeTimeout.
func WithChangeTimeout(ctx context.Context) (context.Context, context.CancelFunc) {
	if _, ok := ctx.Deadline(); ok {
		return ctx, func() {}
	}
	return context.WithTimeout(ctx, changeTimeout)
}

// Pause waits before the next attempt at a change. It returns false if ctx ends or the node closes.
func (c *Changes) Pause(ctx context.Context) bool {
	select {
	case <-time.After(changeInterval):
		return true
	case <-c.closing.Done():
	case <-ctx.Done():
	}
	return false
}

// Request asks the leader for a change until it is made, is refused permanently, or ctx ends. do is RemoveMember or
// MakeLeader, and member is a name, an id or an address.
func (c *Changes) Request(ctx context.Context, do, member string) error {
	ctx, cancel := WithChangeTimeout(ctx)
	defer cancel()
	id, err := c.findMember(ctx, member)
	if err != nil {
		return err
	}
	wasCommitted := c.replica.Configuration().Has(id)
	// A removal may succeed although no answer arrives, for example if it removes the leader or this node. isRemoved
	// reports whether this node has seen the success for itself.
	isRemoved := func() bool {
		if do != RemoveMember {
			return false
		}
		own := c.dir.Identity()
		isOwnRemoval := id == own.Node && own.Removed
		// Absence from the committed configuration is proof only for a member that was in it before.
		hasLeft := wasCommitted && !c.replica.Configuration().Has(id)
		return isOwnRemoval || hasLeft
	}
	attempt := func() error { return c.askLeader(ctx, memberChange{Do: do, Member: id}) }
	err = retry.Change(attempt, func() bool { return c.Pause(ctx) && !isRemoved() })
	switch {
	case err == nil, isRemoved():
		return nil
	case do == RemoveMember && !quorate.OutcomeUnknown(err) && slices.Contains(c.leaving(), id):
		// This request has changed nothing, but a later leader may commit the removal that is in the log. So the
		// operator must not be told that the member stays.
		return retry.Unknown("an earlier removal is in the log, and no majority has confirmed it: " + err.Error())
	}
	return err
}

// RequestVoters asks the leader to set the number of voters until it has done so or cannot.
func (c *Changes) RequestVoters(ctx context.Context, count int) error {
	ctx, cancel := WithChangeTimeout(ctx)
	defer cancel()
	attempt := func() error { return c.askLeader(ctx, memberChange{Do: setVoters, Voters: count}) }
	return retry.Change(attempt, func() bool { return c.Pause(ctx) })
}

// leaving returns the members whose removal is in the log of this node, and is not known to be committed.
func (c *Changes) leaving() []transport.NodeID {
	return slices.DeleteFunc(slices.Clone(c.replica.Configuration().Members), c.isMember)
}

// findMember returns the id of the only member with a name, an id or an address. If no member matches, it also tries
// the members whose removal is not committed, so that an operator can repeat a removal.
func (c *Changes) findMember(ctx context.Context, text string) (transport.NodeID, error) {
	find := func() (ids []transport.NodeID) {
		for _, m := range c.Members() {
			if c.Profile(m.ID).Is(text) {
				ids = append(ids, m.ID)
			}
		}
		if len(ids) > 0 {
			return ids
		}
		return slices.DeleteFunc(c.leaving(), func(id transport.NodeID) bool { return !c.Profile(id).Is(text) })
	}
	ids := find()
	// The member may have a new name or address, which other nodes know already.
	if len(ids) == 0 {
		c.askAll(ctx, c.addresses())
		ids = find()
	}
	switch len(ids) {
	case 0:
		return "", quorate.Errorf(quorate.CodeNotFound, "there is no member with the name, id or address %q", text)
	case 1:
		return ids[0], nil
	}
	return "", quorate.Errorf(quorate.CodeInvalid, "%q matches several members: use a member id", text)
}

// askLeader makes a change if this node leads, and otherwise asks the leader once. ctx must have a deadline.
func (c *Changes) askLeader(ctx context.Context, change memberChange) error {
	leader := c.replica.Status().Leader
	if leader.ID == c.dir.Identity().Node {
		return c.makeChange(ctx, change)
	}
	if leader.ID == "" {
		return quorate.Errorf(quorate.CodeUnavailable, "cannot change the members: there is no leader")
	}
	deadline, _ := ctx.Deadline()
	change.Within = time.Until(deadline).Milliseconds()
	return c.forward(ctx, leader, transport.MethodChangeMembers, change)
}

// forward sends a request to the leader once. Its error is the refusal of the leader, or says that the request was not
// sent, or that the outcome is unknown.
func (c *Changes) forward(ctx context.Context, leader transport.Member, method transport.Method, request any) error {
	body, err := json.Marshal(request)
	if err != nil {
		return quorate.Errorf(quorate.CodeInternal, "encode a request to the leader: %v", err)
	}
	answer, err := c.port.Call(ctx, leader, transport.Calls, method, body)
	if errors.Is(err, transport.ErrUnsent) {
		return quorate.Errorf(quorate.CodeUnavailable, "the leader did not receive the request: %v", err)
	}
	if err != nil {
		return retry.Unknown(fmt.Sprintf("the leader did not answer: %v", err))
	}
	replies, err := entry.ReadReplies(answer)
	if err != nil || len(replies) != 1 {
		return retry.Unknown(fmt.Sprintf("the leader sent an invalid reply: %v", err))
	}
	return replies[0].Err
}

// makeChange makes a change if this node leads.
func (c *Changes) makeChange(ctx context.Context, change memberChange) error {
	if !slices.Contains([]string{RemoveMember, MakeLeader, setVoters}, change.Do) { // from a newer release
		return quorate.Errorf(quorate.CodeInvalid, "the leader does not know the change %.64q: upgrade it first", change.Do)
	}
	manager, err := c.replica.Membership()
	if err != nil {
		return err
	}
	switch change.Do {
	case MakeLeader:
		return manager.MakeLeader(ctx, change.Member)
	case setVoters:
		return manager.SetVoters(ctx, change.Voters)
	}
	// The remaining kind is RemoveMember. Once it is committed, each member tells the removed node (removal.go).
	if c.neverVotes(change.Member) {
		c.dismiss(ctx, transport.Member{ID: change.Member, Addr: c.locate(change.Member)})
	}
	return manager.Remove(ctx, change.Member)
}

// dismiss tells an observer (a member that never votes) that an operator is about to remove it, so that it stays
// stopped. Otherwise it assumes that it was removed for its silence, and joins again under a new id. That endangers no
// data, so a failure is ignored.
func (c *Changes) dismiss(ctx context.Context, observer transport.Member) {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	_, _ = c.port.Call(ctx, observer, transport.Control, transport.MethodDismiss, nil)
}

// serveChange makes a change for another node.
func (c *Changes) serveChange(ctx context.Context, change memberChange) error {
	// The leader gives up before the caller does, so that the caller learns what the leader was waiting for.
	ctx, cancel := context.WithTimeout(ctx, time.Duration(change.Within)*time.Millisecond-answerMargin)
	defer cancel()
	return c.makeChange(ctx, change)
}

// serveForwarded returns the handler for one type of the requests that forward sends.
func serveForwarded[Request any](c *Changes, serve func(context.Context, Request) error) transport.Handler {
	return func(_ context.Context, _ transport.Member, body []byte, reply func([]byte, error)) {
		answer := func(err error) { reply(entry.AppendReplies(nil, []quorate.Reply{{Err: err}}), nil) }
		var request Request
		if err := json.Unmarshal(body, &request); err != nil {
			answer(quorate.Errorf(quorate.CodeInternal, "decode a request to the leader: %v", err))
			return
		}
		if !c.replica.Calls().RunUntilClosing(func(ctx context.Context) { answer(serve(ctx, request)) }) {
			answer(quorate.Errorf(quorate.CodeUnavailable, "the leader is closing"))
		}
	}
}
