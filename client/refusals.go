package client

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/calls/retry"
	"github.com/quorate/quorate/internal/core"
	"github.com/quorate/quorate/internal/types/args"
)

// During a rolling upgrade, the nodes of a cluster run different releases of the user's service. A node may then refuse a
// call that another node would serve, because its release lacks the operation or does not accept the arguments. The caller
// should not see such a refusal. So the client connects to the other members, and sends the call to each in turn.
//
// The client's retry loop uses this file twice. Before an attempt, avoidRefusal steers the calls away from a node that is
// known to refuse them. After an attempt, reroute turns refusals into retryable errors if another node remains to be asked.
// A history holds what the attempts at the same calls have found so far.
//
// Invariants:
//
//   - A reply with a revision has come from the log. It is the call's result, and never counts as a refusal.
//   - Calls take effect in their order. So only the refusals at the end of the replies are sent again.
//   - A rewritten error keeps whether the call's outcome is unknown.
//   - Each node that refuses joins history.refusedBy, and is no longer a candidate. So the search ends, and the caller gets
//     the refusal, unless its outcome is unknown, or the call was already waiting and a member is unreachable. Those
//     calls are retried until their deadline.
//   - What the client remembers of a node only guides the choice of a node: every refusal that a caller gets has come from
//     a node. It is forgotten when the node has no connection, because a new release requires a restart.
//
// Client.mu guards the nodes and their refusals. A history belongs to the goroutine that runs its retry loop.

const (
	// memberWaitMax is how long a refused call waits for a dial, which is enough for a TLS handshake between continents.
	// The call spends at most a quarter of its remaining time on that.
	memberWaitMax = time.Second
	// refusalsMax bounds the operations whose refusal is remembered for one node. At the limit, all are forgotten.
	refusalsMax = 256
)

// refusal is what a node has refused about an operation. A higher value is a stronger reason to avoid the node.
type refusal int

const (
	noRefusal refusal = iota
	// refusedArguments makes the node the last choice for the operation. It may still accept other arguments.
	refusedArguments
	// refusedOperation means that the node lacks the operation, so it is asked only if no other node remains.
	refusedOperation
)

// refusalIn returns the refusal in a reply, if a node of another release may answer differently. Otherwise it returns noRefusal.
func (c *Client) refusalIn(call *quorate.Call, reply quorate.Reply) refusal {
	isResult := reply.Err == nil || reply.Revision != 0
	// A call that this process has refused itself is sent only to look for a cached reply. No node would run it.
	isRefusedLocally := bridge.Raw(call).Refusal != nil
	if isResult || isRefusedLocally {
		return noRefusal
	}
	code := quorate.CodeOf(reply.Err)
	// A node without a leader cannot look up whether an earlier attempt was applied. It then wraps its refusal in an error
	// of unknown outcome (retry.Unverified).
	isWrapped := retry.Lost(reply) && errors.Is(reply.Err, &quorate.Error{Code: quorate.CodeUnknownOperation})
	lacksOperation := code == quorate.CodeUnknownOperation || isWrapped
	switch {
	case lacksOperation && call.Name == args.TxnName:
		// The node lacks an operation inside this transaction, and may serve other transactions.
		return refusedArguments
	case lacksOperation:
		return refusedOperation
	case code == quorate.CodeInvalid && c.isValid(call):
		// This program's release accepts the arguments, so the node probably runs another release.
		return refusedArguments
	}
	return noRefusal
}

// isValid reports whether this program's release is known to accept a call. A client without a service cannot check.
func (c *Client) isValid(call *quorate.Call) bool {
	if bridge.Raw(call).Checked {
		return true
	}
	if c.service == nil {
		return false
	}
	_, err := bridge.Check(c.service, *call)
	return err == nil
}

// noteRefusals remembers all refusals in the replies of a node. It returns the index from which all remaining replies are
// refusals, which is len(replies) if the last reply is not a refusal.
func (c *Client) noteRefusals(n *node, calls []quorate.Call, replies []quorate.Reply) (firstTrailing int) {
	for i := range replies {
		refused := c.refusalIn(&calls[i], replies[i])
		if refused == noRefusal {
			firstTrailing = i + 1
			continue
		}
		c.anyRefusal.Store(true)
		c.mu.Lock()
		if n.refusals == nil || len(n.refusals) >= refusalsMax {
			n.refusals = make(map[string]refusal)
		}
		n.refusals[bridge.QualifiedName(&calls[i])] = refused
		c.mu.Unlock()
	}
	return firstTrailing
}

// reroute examines the replies of an attempt at h.node, which answer the first len(replies) calls. It replaces the refusals at
// their end by retryable errors if another member may serve those calls. It reports whether the next attempt needs no pause.
func (c *Client) reroute(ctx context.Context, calls []quorate.Call, replies []quorate.Reply, h *history) bool {
	if h.node == nil {
		return false // there is no node to which a refusal could be attributed
	}
	first := c.noteRefusals(h.node, calls, replies)
	if first == len(replies) {
		// The node has not refused. If the call may wait for a condition (quorate.Wait), it may have waited there.
		h.waited = !h.waitingSince.IsZero()
		return false
	}
	isNewRefuser := !slices.Contains(h.refusedBy, h.node)
	if isNewRefuser {
		h.refusedBy = append(h.refusedBy, h.node)
	}
	if !retry.Lost(replies[len(replies)-1]) {
		// The next attempt would treat h.node as a node that has failed. But a node that refuses clearly is healthy.
		h.node = nil
	}
	found, unreached := c.awaitOtherMember(ctx, calls[first:len(replies)], h)
	// The unreachable member may be the node on which the call has waited, and may only be restarting.
	awaitsRestart := h.waited && unreached != ""
	for i := first; i < len(replies); i++ {
		err := replies[i].Err
		switch {
		case found, awaitsRestart:
			again := quorate.Errorf(quorate.CodeUnavailable, "another member may accept the call: %s", retry.Reason(err))
			again.OutcomeUnknown = retry.OutcomeUnknown(err)
			replies[i].Err = again
		case unreached != "":
			replies[i].Err = withUnreached(err, unreached)
		}
	}
	// Each node can save the call only one pause, so repeated refusals cannot make the retry loop spin.
	return found && isNewRefuser
}

// withUnreached adds to a refusal that the member at an address could not be asked. The code stays the same. The cause
// core.ErrMemberUnreached tells the caller that a later call may succeed.
func withUnreached(err error, addr string) error {
	refused, ok := errors.AsType[*quorate.Error](err)
	if !ok || refused.Code != quorate.CodeUnknownOperation {
		return core.WithCause(err, core.ErrMemberUnreached)
	}
	noted := *refused
	noted.Message += "; the member at " + addr + " could not be asked"
	return core.WithCause(&noted, core.ErrMemberUnreached)
}

// awaitOtherMember dials the members that have no connection, and waits until some connected node may accept the calls, no dial
// is worth waiting for, or the time is up. found reports whether there is such a node. unreached is the address of a member
// that has no connection, or "" if all members have one.
func (c *Client) awaitOtherMember(ctx context.Context, calls []quorate.Call, h *history) (found bool, unreached string) {
	deadline, _ := ctx.Deadline() // every call has a deadline
	ctx, cancel := context.WithTimeout(ctx, min(memberWaitMax, time.Until(deadline)/4))
	defer cancel()
	for first := true; ; first = false {
		c.mu.Lock()
		if first {
			c.dialUnconnected()
		}
		found = c.bestFor(calls, h) != nil
		// The channel is read under the same lock as the nodes, so no later change of a node is missed.
		changed := c.changed
		mayConnectSoon := false
		unreached = ""
		for _, n := range c.nodes {
			if len(n.conns) > 0 {
				continue
			}
			unreached = n.addr
			// An address whose last dial timed out is not awaited, or a dead machine would delay each refused call.
			if n.dialling > 0 && !n.silent && time.Since(n.dialled) < memberWaitMax {
				mayConnectSoon = true
			}
		}
		c.mu.Unlock()
		if found || !mayConnectSoon || ctx.Err() != nil {
			return found, unreached
		}
		select {
		case <-changed:
		case <-ctx.Done():
		}
	}
}

// dialUnconnected dials each node that has no connection and may be dialed. c.mu must be held.
func (c *Client) dialUnconnected() {
	for _, n := range c.nodes {
		isUnconnected := len(n.conns) == 0 && n.dialling == 0
		if isUnconnected && !c.closed && !time.Now().Before(n.nextDial) {
			c.dial(n)
		}
	}
}

// avoidRefusal returns the connection for the next attempt at calls. That is the picked connection, unless its node is known to
// refuse the calls and bestFor finds a candidate.
func (c *Client) avoidRefusal(picked *conn, calls []quorate.Call, h *history) *conn {
	if !c.anyRefusal.Load() {
		return picked // the usual case needs no lock
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if h.refusalOf(picked.node, calls) == noRefusal {
		return picked
	}
	best, now := c.bestFor(calls, h), time.Now()
	if best == nil {
		return picked // even a node that refuses the call returns the cached reply to an earlier attempt
	}
	if now.Before(best.backoffUntil) {
		// Even the best node has failed recently, so later attempts should have more nodes to choose from.
		c.dialUnconnected()
	}
	return c.pickConn(best, now)
}

// bestFor returns the connected node with the weakest refusal of the calls. Among equals, it prefers the node whose backoff
// after a failure ends first. It returns nil if all connected nodes have refusedOperation. c.mu must be held.
func (c *Client) bestFor(calls []quorate.Call, h *history) (best *node) {
	weakest := refusedOperation
	for _, n := range c.nodes {
		if len(n.conns) == 0 {
			continue
		}
		refused := h.refusalOf(n, calls)
		winsTie := best != nil && refused == weakest && n.backoffUntil.Before(best.backoffUntil)
		if refused < weakest || winsTie {
			best, weakest = n, refused
		}
	}
	return best
}

// refusalOf returns the strongest refusal of a node that applies to any of the calls. c.mu must be held.
func (h *history) refusalOf(n *node, calls []quorate.Call) (strongest refusal) {
	if slices.Contains(h.refusedBy, n) {
		return refusedOperation // the node has refused these calls with these arguments
	}
	for i := 0; i < len(calls) && len(n.refusals) > 0; i++ {
		strongest = max(strongest, n.refusals[bridge.QualifiedName(&calls[i])])
	}
	return strongest
}
