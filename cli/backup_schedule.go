package cli

import (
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

	"github.com/spf13/cobra"

	"github.com/quorate/quorate/node"
)

// backupStore keeps scheduled backups.
type backupStore interface {
	// put stores what write writes. If write fails, nothing is stored.
	put(ctx context.Context, name string, write func(io.Writer) error) error
	get(ctx context.Context, name string) (io.ReadCloser, error)
	list(ctx context.Context) (names []string, err error)
	remove(ctx context.Context, name string) error
}

// openStore returns the store at a place, which is s3://bucket/prefix or a directory.
func openStore(place string) (backupStore, error) {
	if rest, ok := strings.CutPrefix(place, s3Scheme); ok {
		return newBucket(rest)
	}
	return directoryStore(place), nil
}

// schedule makes backups while this node leads.
type schedule struct {
	to    string
	every time.Duration
	keep  lifetime

	store backupStore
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
func (s *schedule) setLast(at time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.status.Last = at
}

// report notes how a part of the schedule went, and logs an error.
func (s *schedule) report(part string, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if delete(s.failed, part); err != nil {
		s.log.Error(part+" failed and is tried again", "place", s.to, "error", err)
		s.failed[part] = err
		s.status.Failures++
	}
}

// describe is node.Config.Backups.
func (s *schedule) describe() node.BackupStatus {
	s.mu.Lock()
	defer s.mu.Unlock()
	status := s.status
	for part, err := range s.failed {
		status.Error = fmt.Sprintf("%s failed: %v", part, err)
	}
	return status
}

func (s *schedule) addTo(cmd *cobra.Command) {
	s.keep = 7 * day
	flags := cmd.Flags()
	flags.StringVar(&s.to, "backup-to", "", "directory or s3://BUCKET/PREFIX for regular backups")
	flags.DurationVar(&s.every, "backup-every", time.Hour, "time between regular backups")
	flags.Var(&s.keep, "backup-keep", "age at which regular backups are deleted")
}

func (s *schedule) check(log *slog.Logger) (err error) {
	if s.to == "" {
		return nil
	}
	if s.every < time.Second {
		return usage("--backup-every is %v: must be at least 1s", s.every)
	}
	if s.store, err = openStore(s.to); err != nil {
		return usage("--backup-to: %v", err)
	}
	s.log, s.needed, s.failed = log, make(chan struct{}, 1), make(map[string]error)
	return nil
}

// pollMax is the longest time between two looks at whether a backup is due: another node may have led
// until now.
const pollMax = time.Minute

// run makes backups until ctx ends.
func (s *schedule) run(ctx context.Context, n *node.Node) {
	if s.store == nil {
		return
	}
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
func (s *schedule) backUp(ctx context.Context, n *node.Node, status node.Status) error {
	names, err := s.store.list(ctx)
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
	if err := s.store.put(ctx, name, func(w io.Writer) error { return n.Backup(ctx, w) }); err != nil {
		return err
	}
	file, err := s.store.get(ctx, name)
	if err != nil {
		return err
	}
	info, err := node.VerifyBackup(file)
	if err := errors.Join(err, file.Close()); err != nil {
		return errors.Join(fmt.Errorf("read %s back: %w", name, err), s.store.remove(ctx, name))
	}
	s.log.Info("a regular backup was made", "place", s.to, "file", name, "revision", info.Revision, "took", time.Since(now).Round(time.Millisecond).String())
	s.setLast(now)
	needed := status.AppliedIndex // the log after the backups that stay
	for _, old := range all {
		if now.Sub(old.made) > time.Duration(s.keep) {
			err = errors.Join(err, s.store.remove(ctx, old.String()))
		} else {
			needed = min(needed, old.index)
		}
	}
	for _, segment := range segments(status.Service, names) {
		if segment.last <= needed {
			err = errors.Join(err, s.store.remove(ctx, segment.String()))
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

// day is a unit that package time does not have.
const day = 24 * lifetime(time.Hour)

// lifetime is a duration flag that can be in days, such as 7d.
type lifetime time.Duration

// String implements pflag.Value.
func (l *lifetime) String() string {
	if *l%day == 0 {
		return strconv.Itoa(int(*l/day)) + "d"
	}
	return time.Duration(*l).String()
}

// Set implements pflag.Value.
func (l *lifetime) Set(text string) error {
	if days, err := strconv.ParseUint(strings.TrimSuffix(text, "d"), 10, 16); err == nil && strings.HasSuffix(text, "d") {
		*l = lifetime(days) * day
		return nil
	}
	d, err := time.ParseDuration(text)
	if err != nil || d < 0 {
		return errors.New("must be a duration such as 7d or 12h")
	}
	*l = lifetime(d)
	return nil
}

// Type implements pflag.Value.
func (l *lifetime) Type() string { return "duration" }
