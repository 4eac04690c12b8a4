package node

import (
	"context"
	"errors"
	"fmt"
	"io/fs"

	"github.com/quorate/quorate/internal/replication/raftgroup"
	"github.com/quorate/quorate/internal/replication/transport"
)

// A member that was removed does not learn it from the log: the leader no longer sends it any
// (raft.go: startStopReplication). But every other member says which configuration it knows. An id
// never returns after its removal, so a configuration that is newer than the one that added this
// node, and does not have it, is proof. The node notes that in its data directory and stops, and
// takes no part in the cluster with that directory again.

// ErrRemoved is wrapped by the error of a node that was removed from its cluster. When it is started
// again with Config.Join, it sets its data aside and joins as a new member.
var ErrRemoved error = permanentError{errors.New("this node was removed from its cluster")}

// ErrRestart is wrapped by the error of a node that has to be started again, with the same
// configuration. One reason is that the node has Config.Join and found on startup that it had been
// removed from its cluster while it was down: the next start sets its data aside, and it joins as a new
// member. Another reason is a damaged log, which the next start repairs. Open restarts the node automatically until it is ready.
var ErrRestart = errors.New("restarting this node")

// asidePrefix begins the names of directories with the data of a removed node; see old_data.go.
const asidePrefix = "removed-"

// removedIn reports whether a committed configuration proves that the node was removed.
func (id *identity) removedIn(c raftgroup.Configuration) bool {
	return c.Index > id.Since && !c.Has(id.Node)
}

// noteRemoved takes the members that a committed configuration no longer has. It must not block.
func (e *exchange) noteRemoved(ids []transport.NodeID) {
	select {
	case e.dismissed <- ids:
	default: // they notice by themselves, only later
	}
}

// tellRemoved tells members that they were removed. Otherwise they notice it only once they miss the
// leader, and calls through them wait for it. Each member that is left tells them, since a node that runs
// believes no single one.
func (e *exchange) tellRemoved(ctx context.Context) {
	for {
		select {
		case ids := <-e.dismissed:
			var addrs []string
			for _, id := range ids {
				if addr := e.locate(id); addr != "" {
					addrs = append(addrs, addr)
				}
			}
			e.with(ctx, addrs)
		case <-ctx.Done():
			return
		}
	}
}

// removed stops the node after its removal. It returns at once.
func (n *Node) removed() {
	err := ErrRemoved
	if !n.replica.Status().Started && n.config.hasOthers() {
		err = fmt.Errorf("%w: it was removed from its cluster while it was stopped", ErrRestart)
	}
	n.fail(errors.Join(err, n.dir.update(func(id *identity) { id.Removed = true })))
}

// setAside moves the data of a removed node into a directory of its own. node.json goes last, so that
// the next start goes on after a crash.
func (d *directory) setAside(c Config, removed transport.NodeID) error {
	aside := asidePrefix + string(removed)
	if err := d.fs.MkdirAll(d.join(aside), 0o700); err != nil {
		return err
	}
	names, err := d.fs.List(d.path)
	if err != nil {
		return err
	}
	for _, name := range names {
		if name == lockFile || name == identityFile || name == journalFile || isAside(name) {
			continue
		}
		if err := d.fs.Rename(d.join(name), d.fs.PathJoin(d.path, aside, name)); err != nil {
			return err
		}
	}
	if err := d.fs.Rename(d.join(identityFile), d.fs.PathJoin(d.path, aside, identityFile)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if err := d.sync(d.path); err != nil {
		return err
	}
	c.trimOldData(d.join(aside))
	c.makeRoomToStart()
	return nil
}
