package membership

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/base/level"
	"github.com/quorate/quorate/internal/calls/retry"
	"github.com/quorate/quorate/internal/state/statemachine"
)

// This file lets an operator set the number of voters. The number is in the state, and plan.go moves the configuration toward
// it, so a change that one leader has begun is completed by the next one.

// CheckVoters returns an error unless a cluster can have a number of voters.
func CheckVoters(count int) error {
	if count < 1 || count > votersMax {
		return quorate.Errorf(quorate.CodeInvalid, "the number of voters is %d: it must be from 1 to %d, and 3 or 5 suits most clusters", count, votersMax)
	}
	return nil
}

// SetVoters sets the number of voters, if this node leads. It then waits until no voter is in excess, and no standby is due for
// a promotion or a swap. If ctx ends first, the number stays set, and the error says what the change waits for.
func (m *Manager) SetVoters(ctx context.Context, count int) error {
	if err := m.storeVoters(ctx, count); err != nil {
		return err
	}
	for {
		wait, err := m.awaitedByVoters(ctx, count)
		if err == nil && wait == "" {
			return nil
		}
		if err != nil {
			return retry.Unknown(fmt.Sprintf("the number of voters is set to %d, and the next leader completes the change", count))
		}
		select {
		case <-time.After(m.config.ElectionTimeout / 4):
		case <-ctx.Done():
			return retry.Unknown(fmt.Sprintf("the number of voters is set to %d, but the change is not complete: %s", count, wait))
		}
	}
}

// storeVoters commits a number of voters, unless the state has it.
func (m *Manager) storeVoters(ctx context.Context, count int) error {
	if err := CheckVoters(count); err != nil {
		return err
	}
	m.lock()
	defer m.unlock()
	if err := m.checkLeader(); err != nil {
		return err
	}
	reached := m.config.Machine.Meta().Level()
	if reached < level.Voters {
		return quorate.Errorf(quorate.CodeFailed, "the number of voters needs cluster level %d, and the cluster is at level %d: run upgrade finish first", level.Voters, reached)
	}
	clear(m.stability.swaps) // the operator wants the votes to move now
	// The entry is needed even if the state has this number: an earlier request may have left an entry with another number in
	// flight, and a deposed leader must not report success.
	withdraw := m.config.Machine.ProposeVoters(m.term, reached, statemachine.VoterCount{Cluster: m.config.Cluster, Count: count})
	defer withdraw()
	if err := m.config.ProposeEntry(ctx); err != nil {
		return retry.Unknown(retry.Reason(err)) // also an entry with other calls may have taken the number along
	}
	if stored, _ := m.config.Machine.Voters(); stored != count {
		return retry.Unknown("the leader changed while the number of voters was set")
	}
	return nil
}

// awaitedByVoters returns what the leader waits for before the configuration agrees with a number of voters, or "".
func (m *Manager) awaitedByVoters(ctx context.Context, count int) (wait string, err error) {
	m.lock()
	defer m.unlock()
	if err := m.checkLeader(); err != nil {
		return "", err
	}
	if current, _ := m.config.Machine.Voters(); current != count && current != 0 {
		return "", nil // a later request has replaced this one
	}
	states := m.observe(m.config.NotReady(ctx))
	voters := countStayingVoters(states)
	if voters > count {
		_, blocker := m.chooseSurplus(states, voters-count)
		switch {
		case blocker.notReady != "":
			return m.cannotServe(blocker.id, blocker.notReady), nil
		case blocker.damaged:
			return m.cannotServe(blocker.id, Damaged), nil
		case blocker.id != "":
			return fmt.Sprintf("member %s does not answer", m.config.Name(blocker.id)), nil
		}
		return fmt.Sprintf("%d members still vote", voters), nil
	}
	if countVoters(states) > count {
		// The operator may stop that member next. A leader first hands over, which takes ten election timeouts.
		return "a member with --never-vote still votes, until all other voters can serve", nil
	}
	// Members that are missing, silent or unable to serve are promoted later, and nobody should wait for that.
	isDue := func(s memberState) bool {
		return s.isCandidate() && s.notReady == "" && (voters < count || !s.damaged && isOwedVote(s, states, count))
	}
	if at := slices.IndexFunc(states, isDue); at >= 0 {
		return fmt.Sprintf("member %s has no vote yet", m.config.Name(states[at].id)), nil
	}
	// The newest configuration may not be committed, and an operator may stop the former voters next. An entry commits only
	// after all entries before it.
	if m.config.ProposeEntry(ctx) != nil {
		return "no majority has confirmed the voters yet", nil
	}
	return "", nil
}

// wantedVoters returns the number of voters of the cluster, or 0 below level.Voters. It first commits the number of init,
// which a member that joins later knows only from the state. The caller holds the lock, and has called checkLeader.
func (m *Manager) wantedVoters(ctx context.Context) (int, error) {
	count, initial := m.config.Machine.Voters()
	if initial {
		ctx, cancel := context.WithTimeout(ctx, silentTimeouts*m.config.ElectionTimeout)
		defer cancel()
		if err := m.config.ProposeEntry(ctx); err != nil {
			return 0, quorate.Errorf(quorate.CodeUnavailable, "the number of voters is not committed yet: %s", retry.Reason(err))
		}
	}
	if count == 0 && m.config.Machine.Meta().Level() >= level.Voters {
		return 0, quorate.Errorf(quorate.CodeUnavailable, "the leader cannot read the number of voters")
	}
	return count, nil
}
