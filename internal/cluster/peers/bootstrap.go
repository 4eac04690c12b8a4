package peers

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/quorate/quorate/internal/cluster/clusterpolicy"
	"github.com/quorate/quorate/internal/cluster/datadir"
	"github.com/quorate/quorate/internal/cluster/fatal"
	"github.com/quorate/quorate/internal/cluster/peerinfo"
	"github.com/quorate/quorate/internal/replication/transport"
	"github.com/quorate/quorate/internal/state/statemachine"
)

// A node with an empty data directory cannot tell the first start of a cluster from the loss of its own disk. So it
// asks the nodes at Config.Join in rounds, and clusterpolicy.Node.Seek decides from their answers. The node joins a
// cluster that it finds, adopts a cluster that init (the operator's command) has founded with it as an initial member,
// or waits. Only a lone node, which admits no other member, begins a cluster without init.
//
// Invariants:
//
//   - Only the goroutine of run brings the node into a cluster. Init passes its decision to that goroutine, so the node
//     cannot join one cluster while it founds another.
//   - The node is in a cluster from the moment at which node.json names that cluster. After an earlier crash it seeks
//     again with the same id, and the leader accepts a repeated request to join.

const (
	// askInterval is how often the other nodes are asked.
	askInterval = 200 * time.Millisecond
	// askStep is by how much the pause of a new node grows in each round, up to askInterval.
	askStep = 10 * time.Millisecond
	// joinTimeout bounds a request to join. The leader answers when a majority has stored it.
	joinTimeout = 5 * time.Second
	// warnRounds is after how many rounds without progress a log line says what is missing, and repeatRounds after how many
	// further ones it repeats the same text.
	warnRounds, repeatRounds = 25, 300
)

// bootstrap brings a node with an empty data directory into a cluster. clusterpolicy/seek.go has the rules.
type bootstrap struct {
	*exchange
	// nameSeen is when a member with the name of this node last answered, or else when run began.
	nameSeen time.Time
	// founding passes a decision of init to run. It is unbuffered, so a decision is taken only between two rounds.
	founding chan clusterpolicy.Action
	// restoring is true while a backup is restored for init, and failure is the last such restore that has failed.
	restoring atomic.Bool
	failure   atomic.Pointer[failure]
	// lone is true with Config.Alone, and once the node has begun a cluster without init.
	lone atomic.Bool
}

// run returns nil once this node is in a cluster, and an error if it must not be in any.
func (b *bootstrap) run(ctx context.Context) error {
	b.nameSeen = time.Now()
	defer b.presence.await("")
	var answers []peerinfo.Answer
	var logged string
	for round := 1; b.dir.Identity().Cluster == ""; round++ {
		next := time.After(min(time.Duration(round)*askStep, askInterval))
		answers = b.askAll(ctx, b.node().SeekAddrs(answers))
		n := b.node()
		b.waiting.setFinds(n.Finds(answers))
		action := n.Seek(answers, transport.NewClusterID().String())
		// Seek begins a cluster only for a lone node. The flag is set first, so that there is no moment at which the
		// new cluster could admit a member.
		if action.Kind == clusterpolicy.Found || action.Kind == clusterpolicy.Restore {
			b.lone.Store(true)
		}
		missing, err := b.carryOut(ctx, action)
		if err != nil || b.dir.Identity().Cluster != "" {
			return err
		}
		b.presence.await(missing)
		hasNews := round%warnRounds == 0 && missing != logged
		if hasNews || round%repeatRounds == 0 {
			b.config.Log.Warn("waiting for the cluster", "missing", missing)
			logged = missing
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-next:
		case <-b.waiting.wake:
		case action := <-b.founding:
			if err := b.found(ctx, action); err != nil {
				return err
			}
		}
	}
	return nil
}

// carryOut carries out a decision of Seek. If the node has to try again, missing says what it waits for. After an error
// the node has to stop.
func (b *bootstrap) carryOut(ctx context.Context, action clusterpolicy.Action) (missing string, err error) {
	b.presence.joining.Store(action.Kind == clusterpolicy.Join)
	switch action.Kind {
	case clusterpolicy.Join:
		admitted, err := b.askToJoin(ctx, action.In)
		switch {
		case errors.Is(err, fatal.ErrPermanent), errors.Is(err, statemachine.ErrShape):
			// No retry can help: for example, the directory is outdated, or the schema does not fit the cluster's.
			return "", err
		case err != nil:
			return err.Error(), nil
		}
		return "", b.enter(admitted.Profiles, clusterpolicy.Enter(action.In.Cluster, admitted.Since, admitted.Level, admitted.Lineage))
	case clusterpolicy.Restore:
		_, err := b.config.Restore(nil, 0)
		return "", err
	case clusterpolicy.Found, clusterpolicy.Adopt:
		return "", b.enter(action.Profiles, action.Save)
	}
	return action.Text, errors.Join(action.Err, b.save(action))
}

// askToJoin asks the leader of another node's cluster to add this node. in is the answer of that other node. The checks
// of the release, the name and the schema come first, so that the cluster gains no member that could not run in it.
func (b *bootstrap) askToJoin(ctx context.Context, in *peerinfo.Info) (admitted admission, err error) {
	if err := b.checkClusterOf(ctx, in); err != nil {
		return admitted, err
	}
	if err := b.checkName(ctx, in); err != nil {
		return admitted, err
	}
	profile := in.ProfileOf(in.Leader)
	if profile.Peer == "" {
		return admitted, fmt.Errorf("the cluster of the node at %s has no leader: a majority of its members must run before it can accept a new member", in.Peer)
	}
	ctx, cancel := context.WithTimeout(ctx, joinTimeout)
	defer cancel()
	leader := transport.Member{ID: in.Leader, Addr: profile.Peer}
	if err := b.replica.ShapeGuard().CheckLeader(ctx, b.port, leader); err != nil {
		return admitted, peerinfo.Cause(err)
	}
	admitted, err = callProbe[admission](ctx, b.port, leader, transport.MethodJoin, b.info())
	if err != nil {
		return admitted, peerinfo.Cause(err)
	}
	if admitted.Outdated {
		return admitted, fmt.Errorf("%w, from before the node joined its cluster: delete it, and the node joins as a new member", fatal.ErrOutdated)
	}
	return admitted, nil
}

// enter records the profiles of the members, and then saves in node.json that this node is in their cluster.
func (b *bootstrap) enter(profiles []peerinfo.Profile, save func(*datadir.Identity)) error {
	b.records.learn(profiles, "")
	if err := b.dir.Update(save); err != nil {
		return err
	}
	// An unfinished restore may have marked the directory as incomplete. The cluster's data takes the place of that
	// restore.
	if err := b.dir.MarkComplete(); err != nil {
		return err
	}
	switch id := b.dir.Identity(); {
	case len(id.InitialMembers) > 0:
		b.config.Log.Info("the cluster has formed", "cluster", id.Cluster, "count", len(id.InitialMembers))
	case b.config.NeverVote:
		b.config.Log.Info("this node has joined a cluster as an observer", "cluster", id.Cluster)
	default:
		b.config.Log.Info("this node has joined a cluster, and will vote once it has caught up", "cluster", id.Cluster)
	}
	return nil
}
