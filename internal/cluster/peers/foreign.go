package peers

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/quorate/quorate/internal/base/backoff"
	"github.com/quorate/quorate/internal/cluster/datadir"
	"github.com/quorate/quorate/internal/cluster/peerinfo"
)

// A rival is another cluster of the same service that has a leader, and that has a member at the address of this node.
// That happens when a backup is restored on one machine while the old nodes still run. Clients of the rival then reach
// this node, which must not serve them from a second state. clusterpolicy.Node.MeetRival recognizes a rival. Only a
// node that is the sole possible voter of its cluster yields to a rival.
//
// This node does not look for rivals. Their members find the wrong cluster at a member's address, and so send their
// peerinfo.Info about once a second. Each such message is a claim on the address.
//
// Invariants:
//
//   - The node refuses calls while the last claim is recent. It neither stops nor changes its data, and serves again
//     once the claims end.
//   - The first claim is saved in node.json, so a node that restarts listens for the rival before it serves.

// ForeignGuard keeps this node from serving while it has a rival. It is safe for concurrent use.
type ForeignGuard struct {
	*localNode
	// claim is the last claim; nil if there has been none since the start.
	claim atomic.Pointer[claim]
}

// claim is the error for a rival, and the time until which it counts.
type claim struct {
	err   error
	until time.Time
}

// rivalMemory returns how long a claim counts. It covers the pause between two messages and an election, during which
// the rival has no leader and makes no claim.
func (c Config) rivalMemory() time.Duration { return DialInterval + 3*c.ElectionTimeout }

// Refusal returns why this node refuses calls; nil if it has no rival.
func (g *ForeignGuard) Refusal() error {
	if c := g.claim.Load(); c != nil && time.Now().Before(c.until) {
		return c.err
	}
	return nil
}

// hear records a claim if the message of a node outside this node's cluster shows a rival.
func (g *ForeignGuard) hear(other *peerinfo.Info) {
	refusal := g.node().MeetRival(other).Err
	if refusal == nil {
		return
	}
	if g.Refusal() == nil {
		g.config.Log.Error("this node refuses calls while another cluster has its address", "error", refusal)
	}
	g.claim.Store(&claim{refusal, time.Now().Add(g.config.rivalMemory())})
	if err := g.setRival(true); err != nil {
		g.config.Fail(err)
	}
}

// outlastRival runs before a member serves. If a rival is likely, it listens long enough for a claim to arrive, and
// then waits until no claim counts. A rival is likely at the first start after a restore, and if node.json records a
// rival.
func (g *ForeignGuard) outlastRival(ctx context.Context) error {
	id := g.dir.Identity()
	// Only a restore gives a node a cluster before its first start, and a log that begins after index 1. With several
	// initial members the restore was part of init, which has listened for other clusters already.
	isJustRestored := id.Starts.Count == 1 && id.Since > 1 && len(id.InitialMembers) <= 1
	if !isJustRestored && !id.Rival {
		return nil
	}
	for wait := g.config.listenTime(); backoff.Sleep(ctx, wait); wait = askInterval {
		if g.Refusal() == nil {
			return g.setRival(false)
		}
	}
	return ctx.Err()
}

// setRival saves datadir.Identity.Rival if it changes.
func (g *ForeignGuard) setRival(rival bool) error {
	if g.dir.Identity().Rival == rival {
		return nil
	}
	return g.dir.Update(func(id *datadir.Identity) { id.Rival = rival })
}
