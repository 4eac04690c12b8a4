package datadir

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"time"

	"github.com/quorate/quorate/internal/base/sorting"
	"github.com/quorate/quorate/internal/replication/transport"
	"github.com/quorate/quorate/internal/storage"
	"github.com/quorate/quorate/internal/sys/platform"
)

// A node that joins again after its removal keeps its old data in removed-ID, for a person who wants to look at it. The node
// deletes that folder as soon as space is short, but only if its cluster covers it: see isCovered. It leaves alone a folder
// that was given any other name. A damaged state in damaged-TIME is deleted in the same way. But a state that was replaced
// while no sound majority existed is in kept-TIME, which only an operator deletes. So is the data of a node that follows its
// cluster to a successor which may lack some of its writes.

const (
	damagedPrefix = "damaged-"
	keptPrefix    = "kept-"
	folderTime    = "20060102T150405.000Z"
)

// isAside reports whether a name in the data directory is that of a folder with data that is no longer used.
func isAside(name string) bool {
	return strings.HasPrefix(name, asidePrefix) || strings.HasPrefix(name, damagedPrefix) || strings.HasPrefix(name, keptPrefix)
}

// KeptFolder returns the name of a folder that only an operator deletes.
func KeptFolder(now time.Time) string { return keptPrefix + now.UTC().Format(folderTime) }

// OldData manages those folders in one data directory.
type OldData struct {
	Dir      string
	Platform platform.Platform
	Log      *slog.Logger
}

// DamagedFolder returns an unused name for a damaged state, and deletes the old data that this makes too much.
func (o OldData) DamagedFolder(pinned bool) string {
	prefix := keptPrefix
	if !pinned {
		prefix = damagedPrefix
		o.trim("")
	}
	for at := o.Platform.Now().UTC(); ; at = at.Add(time.Millisecond) {
		name := prefix + at.Format(folderTime)
		if _, err := o.Platform.FS.Stat(o.Platform.FS.PathJoin(o.Dir, name)); err != nil {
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

// Folders returns the paths of the folders with old data that the node may delete.
func (o OldData) Folders() (folders []string) {
	names, _ := o.Platform.FS.List(o.Dir) // a directory that cannot be read has none
	for _, name := range names {
		folder := o.Platform.FS.PathJoin(o.Dir, name)
		id, removed := strings.CutPrefix(name, asidePrefix)
		_, damaged := damagedAt(name)
		if _, err := transport.ParseNodeID(id); removed && err == nil && o.isCovered(folder) || damaged {
			folders = append(folders, folder)
		}
	}
	slices.Sort(folders)
	return folders
}

// isCovered reports whether the node's cluster has every acknowledged write in a folder removed-ID. That is not known if the
// cluster was recovered or restored after the removal, or if the identity in the folder cannot be read.
func (o OldData) isCovered(folder string) bool {
	old, _ := At(folder, o.Platform, nil).Load()
	own, _ := At(o.Dir, o.Platform, nil).Load()
	if own.Cluster == "" || own.Removed {
		// It may need the room to join the cluster that has just covered its data. A folder from an earlier removal is not
		// covered by a recovery since then, even if that covers the node's last log, which may have been empty.
		return old.CoveredBy != "" && old.CoveredBy == own.CoveredBy
	}
	// A repair sets no CoveredBy. Stored(v0.6.0): neither did that release, which used such a folder after a recovery too.
	return own.Cluster == cmp.Or(old.CoveredBy, old.Cluster)
}

// DeleteAll deletes all old data because space is short, and reports whether it has deleted any. The error
// names the folders that are left.
func (o OldData) DeleteAll() (deleted bool, err error) {
	var left []string
	for _, folder := range o.Folders() {
		if failure := o.deleteOld(folder, "space is short"); failure != nil {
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

// MakeRoom deletes the old data unless the disk has some free bytes besides its reserve, and reports whether it has them.
func (o OldData) MakeRoom(bytes int64) bool {
	hasRoom := func() bool {
		disk, err := o.Platform.FS.GetDiskUsage(o.Dir)
		return err != nil || int64(disk.AvailBytes) >= bytes+storage.DiskReserve(disk)
	}
	if hasRoom() {
		return true
	}
	if _, err := o.DeleteAll(); err != nil {
		o.Log.Warn("cannot delete old data", "error", err)
	}
	return hasRoom()
}

// trim deletes the oldest folders beyond oldDataMax, but not the newest one.
func (o OldData) trim(newest string) {
	folders := slices.DeleteFunc(o.Folders(), func(folder string) bool { return folder == newest })
	sorting.Stable(folders, func(a, b string) int { return o.removedAt(b).Compare(o.removedAt(a)) })
	var err error
	for _, folder := range folders[min(len(folders), oldDataMax-1):] {
		err = errors.Join(err, o.deleteOld(folder, "a newer copy of old data exists"))
	}
	if err != nil {
		o.Log.Warn("cannot delete old data", "error", err)
	}
}

// removedAt returns when a state was set aside, or a removed node last wrote its identity; zero if the folder has lost it.
func (o OldData) removedAt(folder string) time.Time {
	if at, ok := damagedAt(o.Platform.FS.PathBase(folder)); ok {
		return at
	}
	info, err := o.Platform.FS.Stat(o.Platform.FS.PathJoin(folder, IdentityFile))
	if err != nil {
		return time.Time{}
	}
	return info.ModTime()
}

func (o OldData) deleteOld(folder, reason string) error {
	if err := o.Platform.FS.RemoveAll(folder); err != nil {
		return err
	}
	o.Log.Warn("deleted the data from before this node was removed or repaired; the cluster does not need it", "file", folder, "reason", reason)
	return nil
}
