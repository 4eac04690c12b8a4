package quoratetest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/node"
)

// Upgrade restarts a node with a new release of the service. If the node reaches a majority, Upgrade
// waits until it has caught up. It ends the test if the release is refused, with the reason.
//
//	c := quoratetest.NewCluster(t, old.Service, 3)
//	for _, n := range c.All() {
//		c.Upgrade(n, service)
//	}
//	c.WaitMigrated()
//
// Once a migration has begun, nodes of older releases are refused, including nodes that were stopped or
// cut off at that time. This is not a failure: the cluster upgrades them, as an operator would.
func (c *Cluster) Upgrade(n *Node, release *quorate.Service) {
	c.t.Helper()
	if release == nil {
		c.t.Fatalf("upgrade %s: the release is nil", n.Name())
	}
	c.newest.Store(release)
	if err := n.install(release); err != nil {
		c.t.Fatalf("upgrade %s: %v", n.Name(), err)
	}
}

// RollBack is like Upgrade, but to an older release. If a migration has begun, the older release
// is refused: RollBack then upgrades the node again, and returns an error that wraps
// node.ErrShape. Any other error ends the test.
func (c *Cluster) RollBack(n *Node, release *quorate.Service) error {
	c.t.Helper()
	if release == nil {
		c.t.Fatalf("roll back %s: the release is nil", n.Name())
	}
	var refusal error
	err := n.install(release)
	if c.isOutdated(release, err) {
		refusal, err = err, n.install(c.newest.Load())
	}
	if err != nil {
		c.t.Fatalf("roll back %s: %v", n.Name(), err)
	}
	return refusal
}

// install restarts the node with a release, and waits until it has caught up.
func (n *Node) install(release *quorate.Service) (err error) {
	ctx, cancel := context.WithTimeout(context.Background(), stopMax)
	defer cancel()
	var l *process
	n.exclusive(func() {
		if err = n.stop(ctx); err != nil {
			return
		}
		n.release.Store(release)
		l, err = n.launch()
	})
	if err != nil {
		return err
	}
	return n.catchUp(l)
}

// catchUp waits until a process has all committed entries, one of which may refuse its release. It
// stops waiting if the process ends or reaches no majority.
func (n *Node) catchUp(l *process) error {
	end := time.Now().Add(waitMax)
	for l.node.Err() == nil && n.running() == l && n.cluster.serves(n) {
		ctx, cancel := context.WithTimeout(context.Background(), electionTimeout)
		err := l.node.View(ctx, func(*quorate.View) error { return nil })
		cancel()
		if err == nil {
			break
		}
		if time.Now().After(end) {
			return fmt.Errorf("the node has not caught up after %v: %w", waitMax, err)
		}
		time.Sleep(pollInterval)
	}
	if n.isForgotten(l.node.Err()) {
		return nil // it joins again, and copies the current state
	}
	if l.dead.Load() && !errors.Is(l.node.Err(), node.ErrShape) {
		return nil // it was killed meanwhile
	}
	return l.node.Err()
}

// isOutdated reports whether err refuses a release because a newer one has changed the stored rows.
func (c *Cluster) isOutdated(release *quorate.Service, err error) bool {
	return errors.Is(err, node.ErrShape) && release != c.newest.Load()
}

// replaceOutdated makes the node start with the newest release from now on, if err refuses an older
// one. It reports whether it did.
func (n *Node) replaceOutdated(err error) bool {
	c := n.cluster
	if !c.isOutdated(n.Service(), err) {
		return false
	}
	c.log.Info("the old release is refused; upgrading the node", "at", n.Name(), "error", err)
	n.release.Store(c.newest.Load())
	return true
}

// WaitMigrated waits until the release of the last Upgrade has finished its migrations, filled its indexes and
// completed its backfills. It ends the test if they make no progress, such as while a node runs an older release.
func (c *Cluster) WaitMigrated() {
	c.t.Helper()
	var last string
	for end := time.Now().Add(waitMax); time.Now().Before(end); time.Sleep(10 * pollInterval) {
		left := strings.Join(c.unfinished(), "; ")
		if left == "" {
			return
		}
		if left != last {
			last, end = left, time.Now().Add(waitMax)
		}
	}
	c.t.Fatalf("the upgrade has made no progress for %v: %s", waitMax, last)
}

// unfinished describes the migrations, indexes and backfills that the newest release still works on.
func (c *Cluster) unfinished() (left []string) {
	asked := false
	for _, n := range c.all() {
		l := n.running()
		if l == nil || l.service != c.newest.Load() || !c.serves(n) {
			continue
		}
		asked = true
		s := l.status()
		for _, m := range s.Migrations {
			left = append(left, fmt.Sprintf("the migration of table %s is %s after %d rows", m.Table, m.Phase, m.Done))
			if m.Error != "" {
				left = append(left, m.Error)
			}
		}
		for _, index := range s.Indexes {
			left = append(left, fmt.Sprintf("%s %s is %s after %d rows", cmp.Or(index.Kind, "index"), index.Name, index.Phase, index.Done))
		}
		for _, b := range s.Backfills {
			left = append(left, fmt.Sprintf("backfill %s is %s after %d rows", b.Name, b.Phase, b.Done))
			left = append(left, b.Errors...)
		}
	}
	if !asked {
		return []string{"no node runs the new release and reaches a majority"}
	}
	slices.Sort(left)
	return slices.Compact(left)
}

// As returns the cluster for callers that use the operations and tables of one release. Their calls go
// through the nodes of that release. If none of those nodes can serve, commands and queries go through
// other nodes, as a client's calls would. Update and View always need a node of the release.
func (c *Cluster) As(release *quorate.Service) quorate.DB { return releaseDB{c, release} }

// releaseDB is a cluster for the callers of one release.
type releaseDB struct {
	cluster *Cluster
	release *quorate.Service
}

// Service implements quorate.Executor.
func (db releaseDB) Service() *quorate.Service { return db.release }

// Execute implements quorate.Executor.
func (db releaseDB) Execute(ctx context.Context, calls []quorate.Call) []quorate.Reply {
	c := db.cluster
	n := c.next(db.nodes())
	if n == nil || !c.serves(n) {
		n = c.next(c.all())
	}
	return n.Execute(ctx, bridge.RefuseWaitsAmong(calls))
}

// Update implements quorate.DB.
func (db releaseDB) Update(ctx context.Context, fn func(tx *quorate.Tx) error) error {
	n := db.cluster.next(db.nodes())
	if n == nil {
		return noNodeOfRelease()
	}
	return n.Update(ctx, fn)
}

// View implements quorate.DB.
func (db releaseDB) View(ctx context.Context, fn func(view *quorate.View) error, options ...quorate.Option) error {
	n := db.cluster.next(db.nodes())
	if n == nil {
		return noNodeOfRelease()
	}
	return n.View(ctx, fn, options...)
}

// nodes returns the nodes that have the release, running or not.
func (db releaseDB) nodes() []*Node {
	return slices.DeleteFunc(db.cluster.All(), func(n *Node) bool { return n.Service() != db.release })
}

func noNodeOfRelease() error {
	return quorate.Errorf(quorate.CodeUnavailable, "no node has this release of the service")
}
