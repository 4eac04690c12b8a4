package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/quorate/quorate/node"
)

// Schedule configures a Scheduler.
type Schedule struct {
	Store Store
	// Every is the time between backups, at least 1 s. Default 1 hour.
	Every time.Duration
	// Keep is the age at which backups are deleted. Default 7 days. If it is negative, only the newest is kept.
	Keep time.Duration
	// Log receives a line for each backup and each failure. The default discards them.
	Log *slog.Logger
}

// NewScheduler returns a Scheduler, or an error if the schedule is invalid. It does not use the Store yet.
func NewScheduler(s Schedule) (*Scheduler, error) {
	if s.Store == nil {
		return nil, errors.New("a schedule of backups needs a Store")
	}
	if s.Every != 0 && s.Every < time.Second {
		return nil, fmt.Errorf("the time between backups is %v: must be at least 1s", s.Every)
	}
	return &Scheduler{
		store: s.Store, every: cmp.Or(s.Every, time.Hour), keep: max(cmp.Or(s.Keep, 7*24*time.Hour), 0),
		log: cmp.Or(s.Log, slog.New(slog.DiscardHandler)), needed: make(chan struct{}, 1), failed: make(map[string]error),
	}, nil
}

// Scheduler makes backups while its node leads.
type Scheduler struct {
	every time.Duration
	keep  time.Duration

	store Store
	log   *slog.Logger
	// needed receives when the archived log has a gap after the newest backup.
	needed chan struct{}

	// mu guards the fields below.
	mu     sync.Mutex
	status node.BackupStatus // without Error
	// failed has the last error of each part of the schedule that fails.
	failed map[string]error
}

// setLast sets node.BackupStatus.Last.
func (s *Scheduler) setLast(at time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.status.Last = at
}

// report notes how a part of the schedule went, and logs an error.
func (s *Scheduler) report(part string, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if delete(s.failed, part); err != nil {
		s.log.Error(part+" failed and is tried again", "place", s.store.String(), "error", err)
		s.failed[part] = err
		s.status.Failures++
	}
}

// Status is for node.Config.Backups.
func (s *Scheduler) Status() node.BackupStatus {
	s.mu.Lock()
	defer s.mu.Unlock()
	status := s.status
	for part, err := range s.failed {
		status.Error = fmt.Sprintf("%s failed: %v", part, err)
	}
	return status
}

// pollMax is the longest time between two looks at whether a backup is due: another node may have led
// until now.
const pollMax = time.Minute

// Run makes backups until ctx ends.
func (s *Scheduler) Run(ctx context.Context, n *node.Node) {
	var archive sync.WaitGroup
	archive.Go(func() { s.runArchive(ctx, n) })
	defer archive.Wait()
	ticker := time.NewTicker(min(s.every, pollMax))
	defer ticker.Stop()
	for ctx.Err() == nil {
		if status := n.Status(ctx); status.Role == node.Leader {
			if err := s.backUp(ctx, n, status); ctx.Err() == nil {
				s.report("a regular backup", err)
			}
		}
		select {
		case <-ctx.Done():
		case <-s.needed:
		case <-ticker.C:
		}
	}
}

// backUp makes a backup if one is due and anything has changed since the newest one, or if the archived log
// has a gap after it. Old ones and their log are deleted after the new one was read back.
func (s *Scheduler) backUp(ctx context.Context, n *node.Node, status node.Status) error {
	names, err := list(ctx, s.store)
	if err != nil {
		return err
	}
	all, now := scheduled(status.Service, names), time.Now()
	if newest, _, complete := s.archived(ctx, status, names); complete {
		if newest.index == status.AppliedIndex {
			s.setLast(now)
			return nil
		}
		s.setLast(newest.made)
		if age := now.Sub(newest.made); age >= 0 && age < s.every {
			return nil
		}
	}
	name := backupName{status.Service, status.AppliedIndex, now}.String()
	if err := s.store.Put(ctx, name, func(w io.Writer) error { return n.Backup(ctx, w) }); err != nil {
		return err
	}
	file, err := s.store.Get(ctx, name)
	if err != nil {
		return err
	}
	info, err := node.VerifyBackup(file)
	if err := errors.Join(err, file.Close()); err != nil {
		return errors.Join(fmt.Errorf("read %s back: %w", name, err), s.store.Delete(ctx, name))
	}
	s.log.Info("a regular backup was made", "place", s.store.String(), "file", name, "revision", info.Revision, "took", time.Since(now).Round(time.Millisecond).String())
	s.setLast(now)
	needed := status.AppliedIndex // the log after the backups that stay
	for _, old := range all {
		if now.Sub(old.made) > s.keep {
			err = errors.Join(err, s.store.Delete(ctx, old.String()))
		} else {
			needed = min(needed, old.index)
		}
	}
	for _, segment := range segments(status.Service, names) {
		if segment.last <= needed {
			err = errors.Join(err, s.store.Delete(ctx, segment.String()))
		}
	}
	return err
}

// backupName is the name of a scheduled backup: SERVICE-INDEX-TIME.qbk. The index is a log entry that it
// reflects at least. Names have the order of the states, also over restores.
type backupName struct {
	service string
	index   uint64
	made    time.Time
}

const (
	backupSuffix = ".qbk"
	nameTime     = "20060102T150405Z"
)

// String returns the name.
func (b backupName) String() string {
	return fmt.Sprintf("%s-%020d-%s%s", b.service, b.index, b.made.UTC().Format(nameTime), backupSuffix)
}

// scheduled returns the backups of a service among some names, the newest last. Other files are not
// touched.
func scheduled(service string, names []string) (all []backupName) {
	for _, name := range names {
		rest, _ := strings.CutPrefix(name, service+"-")
		index, rest, _ := strings.Cut(rest, "-")
		b := backupName{service: service}
		b.index, _ = strconv.ParseUint(index, 10, 64)
		b.made, _ = time.Parse(nameTime+backupSuffix, rest)
		if b.String() == name {
			all = append(all, b)
		}
	}
	slices.SortFunc(all, func(a, b backupName) int { return strings.Compare(a.String(), b.String()) })
	return all
}
