package incident

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/test/sim/disk"
	"github.com/quorate/quorate/kv"
	"github.com/quorate/quorate/node"
)

// patience is how long the operator waits for the cluster to repair itself, or for a step to take effect.
const patience = replaceAfter + time.Minute

// repair waits for the cluster to become healthy, and takes the steps that it needs.
func (in *incident) repair() {
	// Each step must end its condition, and a story has at most a stopped node, a difference and a lost voter.
	for range 3 {
		problem := in.awaitHealth()
		if in.checkRows(problem); problem == nil || in.Ctx.Err() != nil {
			return
		}
		if in.checkStandby(); !repairCheck.On(in.World, unrepaired{problem, in.needsOperator()}) {
			return
		}
		in.LogEvent("the operator acts, because %s: %v", in.needsOperator(), problem)
		in.act()
	}
	repairCheck.On(in.World, unrepaired{Problem: in.awaitHealth()})
	in.checkRows(nil)
}

// awaitHealth returns what keeps the cluster from being healthy after some patience, or nil.
func (in *incident) awaitHealth() (problem error) {
	for began := in.Now(); in.Ctx.Err() == nil; in.pass(3*time.Second + (in.Now()-began)/2) {
		if problem = in.diagnose(); problem == nil || in.Now()-began > patience {
			break
		}
	}
	return problem
}

// diagnose returns nil if all remaining nodes serve, the voters are as many as possible, and a verification finds nothing.
func (in *incident) diagnose() error {
	verified := in.verify()
	for _, m := range in.members {
		if m.node == nil {
			return fmt.Errorf("%s is down: %w", m.name(), m.err)
		}
		if _, err := in.wrongKeys(m.node); err != nil || m.node.Health() != nil || m.node.Integrity().Damage != nil {
			return fmt.Errorf("%s is not healthy: %v, %v, %+v", m.name(), err, m.node.Health(), m.node.Integrity().Damage)
		}
	}
	s := in.members[0].node.Status(in.Ctx)
	if countVoters(s) < min(len(in.members), 3) || len(s.Differences()) > 0 {
		return fmt.Errorf("%s: %+v", s.Summary, s.Attention)
	}
	return verified
}

// verify returns what a verification finds. It ignores that a member which is down takes no part.
func (in *incident) verify() error {
	m := in.anyRunning()
	if m == nil {
		return errors.New("no node runs")
	}
	ctx, cancel := context.WithTimeout(in.Ctx, time.Minute)
	defer cancel()
	v, err := m.node.Verify(ctx)
	if err != nil {
		return err
	}
	v.Members = slices.DeleteFunc(v.Members, func(v node.VerifiedMember) bool {
		return in.other != nil && in.other.node == nil && v.Name == in.other.name()
	})
	return v.Err()
}

// act takes the step that the manual gives for the condition of the cluster.
func (in *incident) act() {
	switch {
	case in.story.Row != "":
		in.endDifference()
	case in.victim.node != nil:
		in.giveUp()
	case len(in.members) > 1 && !in.hasMajorityWithoutVictim() && (in.victim.ran || in.random.IntN(2) == 0):
		in.recoverCluster()
	case in.victim.ran:
		in.giveUp()
	default:
		in.putFileBack()
	}
}

// putFileBack undoes the damage after a start has refused it.
func (in *incident) putFileBack() {
	if err := in.file.Undo(in.victim.CurrentDisk()); err != nil {
		in.Fail("simulator", "undo %v: %v", in.file, err)
	}
	in.victim.start()
}

// giveUp ends the story of a node that has run with damage which no other member can repair. It has given no wrong answer,
// and the operator restores a backup.
func (in *incident) giveUp() { in.Cancel() }

// recoverCluster continues from a sound member. The victim must notice that, and either join or stop.
func (in *incident) recoverCluster() {
	in.insist("recover the cluster", func(ctx context.Context, n *node.Node) error {
		_, err := n.Recover(ctx)
		return err
	})
	for began := in.Now(); in.Ctx.Err() == nil && errors.Is(in.victim.err, node.ErrRestart); in.pass(time.Second) {
		recoveryCheck.On(in.World, missedRecovery{in.victim.err, in.Now() - began})
	}
	if in.victim.node == nil {
		in.victim.replaceDisk()
	}
}

// endDifference writes the right row, or chooses the copy of a member that has it.
func (in *incident) endDifference() {
	holders := in.holders()
	switch {
	case len(holders) > 0 && in.story.Use == unused && in.random.IntN(2) == 0:
		in.insist("choose a copy", func(ctx context.Context, n *node.Node) error { return n.ChooseCopy(ctx, holders[0].name()) })
	case in.story.Row == extraRow:
		// Deleting a row that the leader lacks writes nothing.
		in.put(extraKey, []byte("to be deleted"))
		in.insist("delete the extra row", func(ctx context.Context, n *node.Node) error {
			_, err := quorate.Do(ctx, n, kv.Delete{Key: extraKey})
			return err
		})
		delete(in.rows, extraKey)
	default:
		in.put(damagedKey, in.rows[damagedKey][0])
	}
}

// holders returns the sound members whose state has the damaged row as it was first stored, and no extra row.
func (in *incident) holders() []*member {
	return slices.DeleteFunc(slices.Clone(in.members), func(m *member) bool {
		return m == in.victim || disk.CountRows(m.CurrentDisk(), firstValue(rowCount-1)) != 1
	})
}
