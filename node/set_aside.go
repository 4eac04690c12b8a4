package node

import (
	"errors"
	"io/fs"

	"github.com/quorate/quorate/internal/replication/integrity"
	"github.com/quorate/quorate/internal/replication/transport"
)

// asidePrefix begins the names of directories with the data of a removed node; see old_data.go.
const asidePrefix = "removed-"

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

// continueRejoin sets the damaged data aside if planRejoin has decided so. It can be called again after a crash.
func (d *directory) continueRejoin(c Config) error {
	rejoin := d.journal.Record().Rejoin
	if rejoin == nil || rejoin.Moved {
		return nil
	}
	if err := d.setAside(c, rejoin.Aside); err != nil {
		return err
	}
	rejoin = new(*rejoin)
	rejoin.Moved = true
	d.journal.Change(func(r *integrity.Record) { r.Rejoin = rejoin })
	return d.journal.Save()
}
