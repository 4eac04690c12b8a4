package node

import (
	"errors"
	"fmt"
	"strings"
	"syscall"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/quorate/quorate/internal/base/level"
	"github.com/quorate/quorate/internal/cluster/datadir"
	"github.com/quorate/quorate/internal/cluster/fatal"
	"github.com/quorate/quorate/internal/replication/integrity"
	"github.com/quorate/quorate/internal/replication/raftgroup"
	"github.com/quorate/quorate/internal/storage"
	"github.com/quorate/quorate/internal/storage/wal"
	"github.com/quorate/quorate/internal/text/notation"
)

// ErrPermanent is wrapped by the error of a node that would stop again after each restart, until
// an operator changes its data directory or its configuration: it was removed, its data is
// outdated, damaged beyond its own repair or a copy, or belongs to another service, cluster or release.
var ErrPermanent = fatal.ErrPermanent

// explain adds what to do to an error of the data directory, which may be nil.
func (c Config) explain(err error) error {
	stop, decided := errors.AsType[*integrity.StopError](err)
	switch {
	case err == nil:
		return nil
	case vfs.IsNoSpaceError(err), errors.Is(err, syscall.EDQUOT):
		return c.explainFullDisk(err)
	case errors.Is(err, level.ErrNewer), errors.Is(err, ErrShape):
		return fatal.Permanent(err)
	case errors.Is(err, raftgroup.ErrLostWrites): // after a restart, a snapshot could replace the only copy of those writes
		return fatal.Permanent(err)
	case errors.Is(err, ErrOutdated):
		return fatal.Permanent(fmt.Errorf("%w; if the other members have a leader, move %s away and start the node again with --join, and it gets the data from them; "+
			"otherwise put back its newest copy, or restore a backup", err, c.Dir))
	case decided && stop.Refusal != "":
		return c.adviseRejoin(fmt.Errorf("%w; %s", err, stop.Refusal))
	case errors.Is(err, wal.ErrCorrupt) && len(c.knownAddrs()) > 0: // the next start asks them, also if they never vote
		return fmt.Errorf("%w to repair it: %w", ErrRestart, err)
	case datadir.IsDamage(err):
		return c.adviseRestore(err)
	}
	return err
}

// explainFullDisk names what the disk lacks.
func (c Config) explainFullDisk(err error) error {
	machine := c.platform.WithDefaults()
	lack := "is full"
	if folders := c.oldData().Folders(); len(folders) > 0 {
		lack += fmt.Sprintf(" (%s has old data, which the next start deletes)", strings.Join(folders, ", "))
	}
	lack += ": free some space on it"
	disk, unknown := machine.FS.GetDiskUsage(c.Dir)
	switch {
	case errors.Is(err, syscall.EDQUOT):
		lack = "refuses writes beyond a quota: raise the quota of this account or directory, for bytes or inodes, or delete files"
	case machine.Inodes(c.Dir).Low():
		lack = "has run out of inodes (df -i): delete other programs' files on it"
	case unknown == nil && int64(disk.AvailBytes) > storage.DiskReserve(disk):
		lack += fmt.Sprintf(" (%s are free now, so also check its inodes with df -i, and its quotas)", notation.FormatBytes(int64(disk.AvailBytes)))
	}
	return fmt.Errorf("the disk with the data directory %s %s, and start the node again with the same command: %w", c.Dir, lack, err)
}

// adviseRejoin is for damage to a node without which the other members have a sound majority.
func (c Config) adviseRejoin(damage error) error {
	return fatal.Permanent(fmt.Errorf("%w; the other members have a sound majority: move %s away and start the node again with --join, and it gets the data from them", damage, c.Dir))
}

// adviseToWait is for damage to a node whose cluster has no sound majority now. The error is no ErrPermanent.
func (c Config) adviseToWait(damage error) error {
	err := fmt.Errorf("%w until the other members have a sound majority: %v; keep %s, and start the members that are down; "+
		"if they are permanently lost, run recover on a sound member, or restore a backup", ErrRestart, damage, c.Dir)
	c.Log.Error(err.Error())
	return err
}

// adviseRestore is for damage that no other member can repair.
func (c Config) adviseRestore(damage error) error {
	advice := fmt.Sprintf("restore a backup into an empty data directory, and keep %s until that has worked", c.Dir)
	if len(c.knownAddrs()) > 0 && c.isAlone() {
		advice = "if an observer runs, it may have all writes, so run recover on it and then start this node again; otherwise " + advice
	}
	return fatal.Permanent(fmt.Errorf("%w; no other member can repair it: %s", damage, advice))
}

// ErrRemoved is wrapped by the error of a node that was removed from its cluster. When it is started
// again with Config.Join, it sets its data aside and joins as a new member.
var ErrRemoved error = fatal.ErrRemoved

// ErrRestart is wrapped by the error of a node that has to be started again, with the same
// configuration. One reason is that the node has Config.Join and found on startup that it had been
// removed from its cluster while it was down: the next start sets its data aside, and it joins as a new
// member. Another reason is a damaged log, which the next start repairs. Open restarts the node automatically until it is ready.
var ErrRestart = fatal.ErrRestart

// ErrOutdated is wrapped by the error of a node that stopped because another
// member has previously seen it with newer data.
var ErrOutdated error = fatal.ErrOutdated

// ErrRecovered is wrapped by the error of a node whose cluster was recovered without it. It has stopped,
// and its data is kept. When it is started again with Config.Join, it sets the data aside and joins the new
// cluster as a new member.
var ErrRecovered error = fatal.ErrRecovered
