package node

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/quorate/quorate/internal/replication/transport"
	"github.com/quorate/quorate/internal/storage"
)

// A node that joins again after its removal keeps its old data in removed-ID, for a person who wants to look at it.
// The cluster needs none of it. The folder belongs to the node, which deletes it as soon as space is short, and
// leaves alone a folder that was given any other name. The same holds for a damaged state in damaged-TIME. But a state
// that was replaced while no sound majority existed is in kept-TIME, which only an operator deletes.

const (
	damagedPrefix = "damaged-"
	keptPrefix    = "kept-"
	folderTime    = "20060102T150405.000Z"
)

// isAside reports whether a name in the data directory is that of a folder with data that is no longer used.
func isAside(name string) bool {
	return strings.HasPrefix(name, asidePrefix) || strings.HasPrefix(name, damagedPrefix) || strings.HasPrefix(name, keptPrefix)
}

// damagedFolder returns an unused name for a damaged state, and deletes the old data that this makes too much.
func (c Config) damagedFolder(pinned bool) string {
	prefix := keptPrefix
	if !pinned {
		prefix = damagedPrefix
		c.trimOldData("")
	}
	for at := c.platform.Now().UTC(); ; at = at.Add(time.Millisecond) {
		name := prefix + at.Format(folderTime)
		if _, err := c.platform.FS.Stat(c.platform.FS.PathJoin(c.Dir, name)); err != nil {
			return name
		}
	}
}

// damagedAt returns the time in the name of a folder with a damaged state that may be deleted.
func damagedAt(name string) (time.Time, bool) {
	text, ok := strings.CutPrefix(name, damagedPrefix)
	at, err := time.Parse(folderTime, text)
	return at, ok && err == nil
}

// oldDataMax is the number of such folders that a node keeps.
const oldDataMax = 3

// oldData returns the paths of the folders with old data.
func (c Config) oldData() (folders []string) {
	names, _ := c.platform.FS.List(c.Dir) // a directory that cannot be read has none
	for _, name := range names {
		id, ok := strings.CutPrefix(name, asidePrefix)
		_, damaged := damagedAt(name)
		if _, err := transport.ParseNodeID(id); ok && err == nil || damaged {
			folders = append(folders, c.platform.FS.PathJoin(c.Dir, name))
		}
	}
	slices.Sort(folders)
	return folders
}

// deleteOldData deletes all old data because space is short, and reports whether it has deleted any. The error
// names the folders that are left.
func (c Config) deleteOldData() (deleted bool, err error) {
	var left []string
	for _, folder := range c.oldData() {
		if failure := c.deleteOld(folder, "space is short"); failure != nil {
			left, err = append(left, folder), failure
		} else {
			deleted = true
		}
	}
	if err != nil {
		err = fmt.Errorf("delete the old data in %s: %w", strings.Join(left, ", "), err)
	}
	return deleted, err
}

// makeRoomToStart deletes the old data if the disk has less than its reserve.
func (c Config) makeRoomToStart() { c.makeRoom(0) }

// makeRoom deletes the old data unless the disk has some free bytes besides its reserve, and reports whether it has them.
func (c Config) makeRoom(bytes int64) bool {
	hasRoom := func() bool {
		disk, err := c.platform.FS.GetDiskUsage(c.Dir)
		return err != nil || int64(disk.AvailBytes) >= bytes+storage.DiskReserve(disk)
	}
	if hasRoom() {
		return true
	}
	if _, err := c.deleteOldData(); err != nil {
		c.Log.Warn("cannot delete old data", "error", err)
	}
	return hasRoom()
}

// trimOldData deletes the oldest folders beyond oldDataMax, but not the newest one.
func (c Config) trimOldData(newest string) {
	folders := slices.DeleteFunc(c.oldData(), func(folder string) bool { return folder == newest })
	slices.SortStableFunc(folders, func(a, b string) int { return c.removedAt(b).Compare(c.removedAt(a)) })
	var err error
	for _, folder := range folders[min(len(folders), oldDataMax-1):] {
		err = errors.Join(err, c.deleteOld(folder, "a newer copy of old data exists"))
	}
	if err != nil {
		c.Log.Warn("cannot delete old data", "error", err)
	}
}

// removedAt returns when a state was set aside, or a removed node last wrote its identity; zero if the folder has lost it.
func (c Config) removedAt(folder string) time.Time {
	if at, ok := damagedAt(c.platform.FS.PathBase(folder)); ok {
		return at
	}
	info, err := c.platform.FS.Stat(c.platform.FS.PathJoin(folder, identityFile))
	if err != nil {
		return time.Time{}
	}
	return info.ModTime()
}

func (c Config) deleteOld(folder, reason string) error {
	if err := c.platform.FS.RemoveAll(folder); err != nil {
		return err
	}
	c.Log.Warn("deleted the data from before this node was removed or repaired; the cluster does not need it", "file", folder, "reason", reason)
	return nil
}
