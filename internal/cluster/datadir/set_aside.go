package datadir

import (
	"errors"
	"io/fs"
	"log/slog"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/quorate/quorate/internal/replication/integrity"
)

// asidePrefix begins the names of directories with the data of a removed node; see old_data.go.
const asidePrefix = "removed-"

// setAside moves the data of a node into a folder. node.json goes last, so that the next start continues after a crash.
// takeIdentity renames that file, or copies it if the next identity is to replace it.
func (d *Dir) setAside(aside string, takeIdentity func(fs vfs.FS, from, to string) error) error {
	if err := d.fs.MkdirAll(d.join(aside), 0o700); err != nil {
		return err
	}
	names, err := d.fs.List(d.path)
	if err != nil {
		return err
	}
	for _, name := range names {
		if name == lockFile || name == IdentityFile || name == journalFile || isAside(name) {
			continue
		}
		if err := d.fs.Rename(d.join(name), d.fs.PathJoin(d.path, aside, name)); err != nil {
			return err
		}
	}
	if err := takeIdentity(d.fs, d.join(IdentityFile), d.fs.PathJoin(d.path, aside, IdentityFile)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if err := errors.Join(d.sync(d.join(aside)), d.sync(d.path)); err != nil {
		return err
	}
	old := OldData{Dir: d.path, Platform: d.platform, Log: d.log}
	old.trim(d.join(aside))
	old.MakeRoom(0)
	return nil
}

// continueRejoin sets the damaged data aside if the journal says that the node joins anew. It can be called again after a crash.
func (d *Dir) continueRejoin() error {
	rejoin := d.Journal.Record().Rejoin
	if rejoin == nil || rejoin.Moved {
		return nil
	}
	if err := d.setAside(asidePrefix+string(rejoin.Aside), vfs.FS.Rename); err != nil {
		return err
	}
	rejoin = new(*rejoin)
	rejoin.Moved = true
	d.Journal.Change(func(r *integrity.Record) { r.Rejoin = rejoin })
	return d.Journal.Save()
}

// FinishRejoin records the repair of a node that has joined as a new member, and serves.
func (d *Dir) FinishRejoin(rejoin *integrity.Rejoin, log *slog.Logger) {
	repair := integrity.Repair{Damage: rejoin.Damage, Method: integrity.Rejoined, At: d.platform.Now(), Folder: asidePrefix + string(rejoin.Aside)}
	d.Journal.Change(func(r *integrity.Record) {
		r.AddRepair(repair)
		r.Rejoin = nil
	})
	log.Warn("damage was repaired: check the disk and the memory of this machine", "method", string(repair.Method), "reason", repair.Damage.Cause, "file", repair.Folder)
	if err := d.Journal.Save(); err != nil {
		log.Warn(journalFile+" could not be saved", "error", err)
	}
}
