package quoratetest

import (
	"math/rand/v2"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/base/backoff"
)

// UpgradeFrom makes each round of CheckLinearizable a rolling upgrade from an older release of the
// service. The cluster begins with the older release. While faults and calls continue, its nodes are
// upgraded in random order, and in half of the rounds one node is rolled back along the way; see
// Cluster.Upgrade. Then all migrations must finish, and the calls continue on the migrated rows.
//
// The generator may return the operations of either release, and the model must handle every operation
// that it returns. The calls go through all nodes during the whole round, as the calls of old and new
// clients do. A call that a node refuses, such as one that its release lacks, is not given to the
// model: use CheckSchema to find operations that have changed in a way that breaks their callers.
//
// The cluster has one observer, unless Observers says otherwise. A fifth of the operations run inside an
// Update or a View, as in a program that embeds a node, on nodes of both releases. The model checks the
// answers to those queries. The log of t counts the functions that had to wait for the end of the
// rollout, and names one. Those commands are undone, since Tx.Revision and Tx.Now in an Update are not
// those of its commit. So no Update commits, and none restarts a backfill: test that with Cluster.Upgrade.
func UpgradeFrom(old *quorate.Service) Option {
	return func(e *settings) { e.upgrades, e.old = true, old }
}

// releaseOf returns the release that has the type of a command or query.
func (l check) releaseOf(operation any) *quorate.Service {
	if l.upgrades {
		if _, err := l.service.Call(operation); quorate.CodeOf(err) == quorate.CodeUnknownOperation {
			return l.old
		}
	}
	return l.service
}

// upgradeStep restarts one node.
type upgradeStep struct {
	node *Node
	back bool // with the older release
}

// planUpgrade returns the steps of a rolling upgrade.
func planUpgrade(random *rand.Rand, nodes []*Node) (steps []upgradeStep) {
	rollBackAfter := random.IntN(2 * len(nodes))
	order := random.Perm(len(nodes))
	for done, i := range order {
		steps = append(steps, upgradeStep{node: nodes[i]})
		if done == rollBackAfter {
			n := nodes[order[random.IntN(done+1)]]
			steps = append(steps, upgradeStep{node: n, back: true}, upgradeStep{node: n})
		}
	}
	return steps
}

// upgrade upgrades all nodes while the callers run. endFaults ends the faults and heals the cluster.
func (r *round) upgrade(endFaults func()) {
	random := newRand(r.seed, "upgrade")
	steps := planUpgrade(random, r.nodes.all())
	// Each stage has an equal share of the calls, so that the last one has some too.
	share := int64(callsMax / (len(steps) + 2))
	r.callsLeft.Store(share)
	r.awaitAnswers("before the upgrade")
	for _, step := range steps {
		backoff.Sleep(r.over, between(random, quietMin, quietMax))
		if r.over.Err() != nil {
			return
		}
		r.callsLeft.Store(share)
		switch {
		case !step.back:
			r.nemesis.count("upgrades")
			r.nodes.Upgrade(step.node, r.trial.service)
		case r.nodes.RollBack(step.node, r.trial.old) == nil:
			r.nemesis.count("rollbacks")
		default:
			r.nemesis.count("refused rollbacks")
		}
	}
	backoff.Sleep(r.over, between(random, quietMin, quietMax))
	endFaults()
	if r.over.Err() != nil {
		return
	}
	r.nodes.WaitMigrated()
	r.callsLeft.Store(share)
	r.awaitAnswers("after the upgrade")
	backoff.Sleep(r.over, quietMax/4)
}

// awaitAnswers waits for answersMin further answers, without which a stage of an upgrade proves nothing.
func (r *round) awaitAnswers(when string) {
	before := r.history.answered().all()
	for end := time.Now().Add(waitMax + r.overtime); r.over.Err() == nil; backoff.Sleep(r.over, 10*time.Millisecond) {
		got := r.history.answered().all() - before
		if got >= answersMin {
			return
		}
		if time.Now().After(end) {
			r.recorder.Fatalf("only %d calls were answered %s, too few for a result; the last refusal was: %v", got, when, r.history.lastRefusal())
		}
	}
}
