package client

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/quorate/quorate/internal/base/backoff"
)

// A node that ails may not know it: a leader that has been replaced, or a follower whose disk has just begun to
// hang. And a call that waits says nothing about its node, since all nodes may be slow. So the client compares. While
// a node owes it an answer and is silent, or has the step of a watch, the client asks one other node, the rival,
// for its revision. If the rival can serve, the node has about lagMax to show that it is as good:
//
//	the node                              the client
//	reaches the revision of the rival     stays
//	stays behind, or does not answer      moves to the rival
//	cannot be dialed for waitingMargin    moves to the rival
//	says that it cannot serve             moves if calls wait and the rival still serves; the node itself ends its watches
//
// A page with a higher revision shows that its node advances, so it postpones the comparison for the sake of watches.
// Otherwise the questions would cost the nodes more than the pages.
//
// To move, the client closes its connections to the node. Their calls are sent again as after any lost connection.
// Where all nodes are slow, none is ahead of the leader, so the client moves once at most.

const (
	// checkInterval is the pause between two comparisons. It is halved while calls wait or a rival is sought.
	checkInterval = 500 * time.Millisecond
	// pageGapMax is how long a page postpones the comparison, which is enough for two changes a second. postponeMax bounds
	// the time without a comparison, since a node may advance and still fall behind.
	pageGapMax  = 600 * time.Millisecond
	postponeMax = 5 * time.Second
	// lagMax is how long a node may take to reach the revision of its rival: five times the delay with which a
	// follower learns of a commit.
	lagMax = 500 * time.Millisecond
	// lagInterval is how often the node is asked during that time.
	lagInterval = 100 * time.Millisecond
	// lagRoundTrips extends lagMax for a distant client, in round trips to the rival. A connection with TLS takes four.
	lagRoundTrips = 8
	// rivalTimeout bounds a question to a rival. A slower node is no better one.
	rivalTimeout = time.Second
	// Each move doubles the time that a node gets, up to movesMax times, until there was none for movesMemory.
	// So load that slows down whichever node has it does not drive the client around.
	movesMax    = 4
	movesMemory = 10 * time.Second
)

// rivalPauses separates the questions to an address that does not answer.
var rivalPauses = backoff.Schedule{Min: checkInterval, Max: 32 * time.Second}

// errLeft ends the calls at a node from which the client has moved.
var errLeft = errors.New("another node is healthier")

// check is the comparison of one node with its rivals. It has a goroutine.
type check struct {
	node *node
	// ctx ends when the check does. Steps wait on the node only as long.
	ctx    context.Context
	cancel context.CancelFunc
	// rival is the node that was asked last, and rivalServes whether it is to be asked again.
	rival       *node
	rivalServes bool
	// last is the last answer of the node.
	last progress
	// dialsFailSince is the first of the consecutive questions for which the node could not be dialed, or zero.
	dialsFailSince time.Time

	// The fields below are guarded by mu of the Client.

	// steps is how many steps of watches wait on the node.
	steps int
	// listing is set if one since the last comparison has asked for more rows, which only this node has.
	listing bool
	// pageRevision is the highest revision of a page from the node, and advanced is when that page arrived.
	pageRevision uint64
	advanced     time.Time
}

// comparison is what one comparison goes by.
type comparison struct {
	cluster          string
	stalled, listing bool // calls wait on a silent connection; see check.listing
	moves            int
}

// startCheck returns the check of a node. A new one begins after a delay. c.mu must be held.
func (c *Client) startCheck(n *node, delay time.Duration) *check {
	if n.check == nil {
		k := &check{node: n, rival: n}
		k.ctx, k.cancel = context.WithCancel(c.ctx)
		n.check = k
		if !c.closed {
			c.running.Go(func() { c.runCheck(k, delay) })
		}
	}
	return n.check
}

// reportStall notes that calls wait on a silent connection to a node.
func (c *Client) reportStall(n *node) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.startCheck(n, 0)
}

// beginStep notes that the step of a watch waits on a node, until endStep.
func (c *Client) beginStep(n *node, listing bool) *check {
	c.mu.Lock()
	defer c.mu.Unlock()
	k := c.startCheck(n, checkInterval)
	k.steps++
	k.listing = k.listing || listing
	return k
}

// endStep takes the revision of the step's page, or 0.
func (c *Client) endStep(k *check, revision uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	k.steps--
	if revision > k.pageRevision {
		k.pageRevision = revision
		k.advanced = time.Now()
	}
}

// runCheck compares a node with others until nothing waits on it, or the client has moved.
func (c *Client) runCheck(k *check, delay time.Duration) {
	defer k.cancel()
	var compared time.Time
	for backoff.Sleep(k.ctx, delay) {
		if delay = c.postponement(k, compared); delay > 0 {
			continue
		}
		compared = time.Now()
		round, needed := c.nextComparison(k)
		if !needed {
			return
		}
		if k.rival != nil && c.rivalIsBetter(k, round) {
			c.move(k)
			return
		}
		delay = checkInterval
		if round.stalled || k.rival != nil && !k.rivalServes {
			delay /= 2
		}
	}
}

// postponement returns how long pages postpone the next comparison.
func (c *Client) postponement(k *check, compared time.Time) time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	// A rival must be known before the node fails. And pages say nothing about a connection on which calls wait.
	if !k.rivalServes || slices.ContainsFunc(k.node.conns, (*conn).isStalled) {
		return 0
	}
	return min(pageGapMax-time.Since(k.advanced), postponeMax-time.Since(compared))
}

// nextComparison chooses the rival, which is nil if there is none. It ends a check that is no longer needed.
func (c *Client) nextComparison(k *check) (round comparison, needed bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	stalled := slices.ContainsFunc(k.node.conns, (*conn).isStalled)
	if c.cluster == nil || !stalled && k.steps == 0 {
		k.node.check = nil
		return round, false
	}
	if time.Since(c.lastMove) > movesMemory {
		c.moves = 0
	}
	round = comparison{cluster: c.cluster.id, stalled: stalled, listing: k.listing, moves: c.moves}
	k.listing = false
	if at := slices.Index(c.nodes, k.rival); at < 0 || !k.rivalServes {
		k.rival = c.nextRival(at, k.node)
	}
	return round, true
}

// nextRival returns the first node after an index that may be asked, or nil. c.mu must be held.
func (c *Client) nextRival(after int, own *node) *node {
	for i := range c.nodes {
		if n := c.nodes[(after+1+i)%len(c.nodes)]; n != own && !time.Now().Before(n.nextAsk) {
			return n
		}
	}
	return nil
}

// rivalIsBetter makes one comparison.
func (c *Client) rivalIsBetter(k *check, round comparison) bool {
	began := time.Now()
	asking, cancel := context.WithTimeout(k.ctx, rivalTimeout)
	defer cancel()
	theirs, err := c.askProgress(asking, k.rival, round.cluster)
	isOther := err == nil && theirs.server != k.last.server // two addresses may lead to one node
	c.reportRival(k.rival, isOther)
	k.rivalServes = isOther && theirs.serves
	if !k.rivalServes || !round.stalled && theirs.revision <= k.last.revision {
		return false // there is no better node, or the watches miss nothing
	}

	waiting, cancel := context.WithTimeout(k.ctx, max(lagMax, lagRoundTrips*time.Since(began))<<round.moves)
	defer cancel()
	for {
		own, err := c.askProgress(waiting, k.node, round.cluster)
		gone := k.noteDial(err)
		if err != nil {
			// A node that refuses a connection, for example at its limit, may still serve those that are open.
			return k.ctx.Err() == nil && (gone || waiting.Err() != nil || errors.Is(err, errNoAnswer))
		}
		k.last = own
		behind := own.revision < theirs.revision
		if round.stalled && own.serves && !behind || !round.stalled && (round.listing || !behind) {
			return false
		}
		if !backoff.Sleep(waiting, lagInterval) {
			return k.ctx.Err() == nil && (behind || c.rivalStillServes(k, round))
		}
	}
}

// noteDial takes the error of a question, and reports whether the node is gone. A node that shuts down answers its waiting
// calls immediately, but the open connections of a machine that has vanished stay silent.
func (k *check) noteDial(err error) (gone bool) {
	if _, failed := errors.AsType[dialError](err); !failed {
		k.dialsFailSince = time.Time{}
		return false
	}
	if k.dialsFailSince.IsZero() {
		k.dialsFailSince = time.Now()
	}
	return time.Since(k.dialsFailSince) >= waitingMargin
}

// rivalStillServes asks the rival again. When a commit is slow, the leader says so before its followers do.
func (c *Client) rivalStillServes(k *check, round comparison) bool {
	asking, cancel := context.WithTimeout(k.ctx, rivalTimeout)
	defer cancel()
	theirs, err := c.askProgress(asking, k.rival, round.cluster)
	return err == nil && theirs.serves
}

// reportRival notes whether another node has answered at an address.
func (c *Client) reportRival(n *node, answered bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if answered {
		n.askFailures = 0
		return
	}
	n.askFailures++
	n.nextAsk = time.Now().Add(rivalPauses.After(n.askFailures))
}

// move sends the calls of a node, and later ones, to its rival.
func (c *Client) move(k *check) {
	c.mu.Lock()
	k.node.check = nil
	c.moves, c.lastMove = min(c.moves+1, movesMax), time.Now()
	if at := slices.Index(c.nodes, k.rival); at >= 0 && !c.closed {
		c.preferred = at
		k.rival.backoffUntil = time.Time{}
		if len(k.rival.conns)+k.rival.dialling == 0 {
			c.lastDial = time.Now()
			c.dial(k.rival)
		}
	}
	conns := slices.Clone(k.node.conns)
	c.mu.Unlock()
	for _, cn := range conns {
		cn.close(errLeft)
	}
}
