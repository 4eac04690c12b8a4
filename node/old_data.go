package node

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/quorate/quorate/internal/storage"
	"github.com/quorate/quorate/internal/transport"
)

// A node that joins again after its removal keeps its old data in removed-ID, for a person who wants to look at it.
// The cluster needs none of it. The folder belongs to the node, which deletes it as soon as space is short, and
// leaves alone a folder that was given any other name.

// oldDataMax is the number of such folders that a node keeps.
const oldDataMax = 3

// oldData returns the paths of the folders with old data.
func (c Config) oldData() (folders []string) {
	names, _ := c.platform.FS.List(c.Dir) // a directory that cannot be read has none
	for _, name := range names {
		id, ok := strings.CutPrefix(name, asidePrefix)
		if _, err := transport.ParseNodeID(id); ok && err == nil {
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
func (c Config) makeRoomToStart() {
	disk, err := c.platform.FS.GetDiskUsage(c.Dir)
	if err != nil || int64(disk.AvailBytes) >= storage.DiskReserve(disk) {
		return
	}
	if _, err := c.deleteOldData(); err != nil {
		c.Log.Warn("cannot delete old data", "error", err)
	}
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

// removedAt returns when a removed node last wrote its identity; zero if the folder has lost it.
func (c Config) removedAt(folder string) time.Time {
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
	c.Log.Warn("deleted the data from before this node was removed; the cluster does not need it", "file", folder, "reason", reason)
	return nil
}
