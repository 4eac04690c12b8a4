package node

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/quorate/quorate/internal/base/syncmap"
	"github.com/quorate/quorate/internal/replication/transport"
)

// statusTimeout bounds how long Status waits for a nearby member.
const statusTimeout = 300 * time.Millisecond

// roundTrips has the time that the last answered request for a status took, so that a distant member counts as reached.
type roundTrips struct {
	// last has a time.Duration for each transport.NodeID of a member that has answered.
	last syncmap.Map
	// probing has the members to which a request without a deadline is under way.
	probing syncmap.Map
}

// keepOnly forgets the round trips of former members.
func (r *roundTrips) keepOnly(members []Member) {
	for id := range r.last.Range {
		if !slices.ContainsFunc(members, func(m Member) bool { return transport.NodeID(m.ID) == id }) {
			r.last.Delete(id)
		}
	}
}

// requestStatus returns the encoded status of another member.
func (n *Node) requestStatus(ctx context.Context, to transport.Member) ([]byte, error) {
	known, _ := n.roundTrips.last.Load(to.ID)
	roundTrip, _ := known.(time.Duration)
	limited, cancel := context.WithTimeout(ctx, statusTimeout+min(roundTrip, n.config.ElectionTimeout/2))
	defer cancel()
	began := time.Now()
	answer, err := n.peers.Port.Call(limited, to, transport.Control, transport.MethodStatus, nil)
	if err == nil {
		n.roundTrips.last.Store(to.ID, time.Since(began))
	} else if errors.Is(err, context.DeadlineExceeded) && ctx.Err() == nil {
		n.probeRoundTrip(to)
	}
	return answer, err
}

// probeRoundTrip finds out in the background whether a member is slow or silent.
func (n *Node) probeRoundTrip(to transport.Member) {
	if _, busy := n.roundTrips.probing.LoadOrStore(to.ID, true); busy {
		return
	}
	began := time.Now()
	done := func(_ []byte, err error) {
		if err == nil {
			n.roundTrips.last.Store(to.ID, time.Since(began))
		}
		n.roundTrips.probing.Delete(to.ID)
	}
	if err := n.peers.Port.Send(to, transport.Control, transport.MethodStatus, nil, done); err != nil {
		done(nil, err)
	}
}

// waitingTables remembers the waiting migrations in the last status of this node, which a server takes every second. The
// answer to another member must not read the state, because it would block the connection while the disk hangs.
type waitingTables struct {
	// mu guards the fields below.
	mu     sync.Mutex
	tables []string
	noted  time.Time
}

func (w *waitingTables) note(migrations []MigrationStatus) {
	const tablesMax = 16 // a status must fit one frame
	w.mu.Lock()
	defer w.mu.Unlock()
	w.tables, w.noted = nil, time.Now()
	for _, m := range migrations {
		if m.Phase == "waiting" && len(w.tables) < tablesMax {
			w.tables = append(w.tables, m.Table)
		}
	}
}

func (w *waitingTables) recent() []string {
	w.mu.Lock()
	defer w.mu.Unlock()
	if time.Since(w.noted) > 3*time.Second {
		return nil
	}
	return slices.Clone(w.tables)
}
