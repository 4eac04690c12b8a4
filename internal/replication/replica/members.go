package replica

import (
	"context"
	"fmt"
	"time"

	"github.com/quorate/quorate/internal/base/level"
	"github.com/quorate/quorate/internal/replication/raftgroup"
	"github.com/quorate/quorate/internal/replication/transport"
)

// Members is what a replica has to know about the members of its group.
type Members struct {
	// Self is this node.
	Self transport.NodeID
	// Initial is the initial members, in the same order on each of them.
	Initial []transport.NodeID
	// Locate returns the address of a member's peer port, "" if it is not known.
	Locate func(transport.NodeID) string
	// StoredIndex returns the last index that a member surely has in its log. SetStoredIndex is
	// called with such an index, for each append. Both must not block.
	StoredIndex    func(transport.NodeID) uint64
	SetStoredIndex func(member transport.NodeID, index uint64)
	// KnownCommit is an index up to which this node knew the log to be committed before a restart.
	KnownCommit uint64
	// Successors returns the other members that have joined with the name or the address of a member:
	// one of them may run in its place.
	Successors func(transport.NodeID) []transport.NodeID
	// Removed is called with the members that a committed configuration no longer has. It must not
	// block.
	Removed func([]transport.NodeID)
	// Name returns what people call a member.
	Name func(transport.NodeID) string
	// Missing says in a sentence which members do not answer; "" if all do.
	Missing func() string
	// Unheard names the leader that other members follow while this node has none; "" if there is none.
	Unheard func() string
	// NotReady asks the members, and returns why each cannot serve; "" for one that can, or does not answer.
	NotReady func(context.Context) map[transport.NodeID]string
	// ReplaceAfter is how long a voter is silent before a standby takes its place; negative: never.
	ReplaceAfter time.Duration
}

// Members returns the members of the newest configuration that this node knows; none until Start.
func (r *Replica) Members() []raftgroup.Member {
	if router := r.router.Load(); router != nil {
		return router.group.Members()
	}
	return nil
}

// Configuration returns the newest configuration that this node knows to be committed.
func (r *Replica) Configuration() raftgroup.Configuration {
	if router := r.router.Load(); router != nil {
		return router.group.Configurations.Committed()
	}
	return raftgroup.Configuration{}
}

// Silent returns how long ago each other member last answered a heartbeat of this node, if this node
// leads and the member has answered at all.
func (r *Replica) Silent() map[transport.NodeID]time.Duration {
	router := r.router.Load()
	if router == nil || !router.group.IsLeader() {
		return nil
	}
	silent := make(map[transport.NodeID]time.Duration)
	for _, m := range router.group.Members() {
		if last := router.group.Configurations.LastContact(m.ID); !last.IsZero() {
			silent[m.ID] = time.Since(last)
		}
	}
	return silent
}

// AddLearner adds a member that follows the log without a vote, if this node leads. The others
// elect nobody with fewer entries than they have, so it may be empty. It returns the index of a
// configuration that has the member. levelMax is the highest level that the member supports.
func (r *Replica) AddLearner(ctx context.Context, id transport.NodeID, levelMax int) (index uint64, err error) {
	router := r.router.Load()
	if router == nil {
		return 0, r.forming()
	}
	defer router.members.unlock()
	if err := router.members.lock(); err != nil {
		return 0, err
	}
	if reached := r.machine.Meta().Level(); reached > levelMax {
		return 0, fmt.Errorf("the cluster is at level %d: run %s", reached, level.Needs(reached, ""))
	}
	return router.group.Configurations.AddLearner(ctx, id)
}

// RemoveMember removes a member, if this node leads. If it is this node, leadership is transferred,
// and the error says that another node has to do it.
func (r *Replica) RemoveMember(ctx context.Context, id transport.NodeID) error {
	router := r.router.Load()
	if router == nil {
		return r.forming()
	}
	return router.members.remove(ctx, id)
}

// MakeLeader transfers leadership from this node to a voter.
func (r *Replica) MakeLeader(ctx context.Context, id transport.NodeID) error {
	router := r.router.Load()
	if router == nil {
		return r.forming()
	}
	return router.members.lead(ctx, id)
}

// Go runs f, which serves another node, on a goroutine that Stop waits for. It returns false if the
// replica is closing. The context of f ends when the replica begins to close.
func (r *Replica) Go(f func(ctx context.Context)) bool {
	return r.calls.run(func(ctx context.Context) {
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		defer context.AfterFunc(r.closing, cancel)()
		f(ctx)
	})
}
