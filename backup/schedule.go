package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/quorate/quorate/internal/base/backoff"
	"github.com/quorate/quorate/internal/base/logqueue"
	"github.com/quorate/quorate/node"
)

const (
	// tick is how often the member on duty checks what is due, and the size of the log.
	tick = time.Second
	// dutyEvery is how often a member that does not lead checks whether it is on duty.
	dutyEvery = 5 * time.Second
	// heartbeatEvery is the time between two versions of the record.
	heartbeatEvery = 15 * time.Second
	// archiveEvery is the time between two segments, which is what a cluster loses with all its disks. A segment is
	// written earlier when the log has grown by archiveBytes.
	archiveEvery = time.Minute
	archiveBytes = 8 << 20
	// catalogEvery is how often the whole location is listed although nothing has happened.
	catalogEvery = 10 * time.Minute
	// retryAfter is the time after which a failed backup or deletion is tried again.
	retryAfter = time.Minute
	// retryMax is the longest pause between requests for a file that is missing or locked.
	retryMax = 10 * time.Minute
	// stopWithin bounds the work after the context of Run has ended.
	// If that work ignores its context, Run waits one more tick, so archiving delays a stop by 9 s at most.
	stopWithin = 8 * time.Second
	// locationCharsMax bounds node.BackupStatus.Location to 3 KiB of JSON. The status of a member must fit 64 KiB.
	locationCharsMax = 512
)

// LogRetention is the minimum node.Config.LogRetention of a cluster with a schedule. A leader may write no
// segment for a minute, fail, and need another minute to be replaced.
const LogRetention = 3 * archiveEvery

// Schedule configures a Scheduler. Give all nodes of a cluster the same Schedule.
type Schedule struct {
	Store Store
	// Every is the time between backups, at least 1 s. No backup is made while no data changes; the renewals
	// of sessions are no data. Default 1 hour.
	Every time.Duration
	// Keep is the retention period for point-in-time restore. Default 7 days. However short it is, the newest backup
	// and the log after it stay. So do the last backup from before damage to the state of a member and the log after it,
	// until 7 days after the repair.
	Keep time.Duration
	// Replaces lists the ids, or id prefixes of at least 8 digits, of clusters from which this cluster takes over
	// the location once they have stopped. Their files are deleted as they leave the window of Keep. A cluster
	// that was restored or recovered after its predecessor had stopped does not need it.
	Replaces []string
	// Log receives a line for each backup and each failure. Default: slog.Default().
	Log *slog.Logger
}

// Scheduler makes the backups of a node's cluster, and archives its log. One member is on duty at a time: the leader
// if it has a Scheduler, and otherwise the member with the lowest id that has one. A member whose state is damaged makes
// no backups: it gives up leadership, and leaves the duty to a sound member. The other members check that the backups arrive in
// their own Store, and otherwise set node.BackupStatus.Stale.
type Scheduler struct {
	schedule Schedule        // with its defaults
	logQueue *logqueue.Queue // of Schedule.Log; nil if the caller has one
	reporter
}

// NewScheduler returns a Scheduler, or an error if the schedule is invalid. It does not use the Store yet.
func NewScheduler(schedule Schedule) (*Scheduler, error) {
	if schedule.Store == nil {
		return nil, errors.New("a backup schedule needs a Store")
	}
	if schedule.Every != 0 && schedule.Every < time.Second {
		return nil, fmt.Errorf("the backup interval is %v: must be at least 1s", schedule.Every)
	}
	if schedule.Keep < 0 {
		return nil, fmt.Errorf("the backup retention period is %v: must not be negative", schedule.Keep)
	}
	for _, id := range schedule.Replaces {
		if !isClusterID(id) || len(id) < 8 || len(id) > 32 {
			return nil, fmt.Errorf("%.64q is not the id of a cluster: give 8 to 32 of the hexadecimal digits that backup list shows", id)
		}
	}
	log, logQueue := logqueue.Wrap(schedule.Log)
	s := &Scheduler{logQueue: logQueue}
	s.reporter = reporter{log: log.With("place", schedule.Store.String())}
	s.schedule = Schedule{
		Store:    watchedStore{schedule.Store, &s.reporter},
		Every:    cmp.Or(schedule.Every, time.Hour),
		Keep:     cmp.Or(schedule.Keep, 7*24*time.Hour),
		Replaces: slices.Clone(schedule.Replaces),
	}
	s.status.Location = fmt.Sprintf("%.*s", locationCharsMax, schedule.Store)
	s.status.EveryMS = s.schedule.Every.Milliseconds()
	return s, nil
}

// Status returns the state of the backups. Assign the method to node.Config.Backups, which informs
// the other members that this node has a Scheduler.
func (s *Scheduler) Status() node.BackupStatus { return s.current() }

// Run makes backups and archives the log for a node until ctx ends or the node stops. It may be
// called again when it has returned.
//
// When ctx ends, Run assumes that the node is about to be closed, and archives the rest of the log, for at most
// 8 s. To stop a node, therefore, transfer its leadership, stop its callers, cancel ctx, wait for Run to
// return, and then close the node.
func (s *Scheduler) Run(ctx context.Context, n *node.Node) {
	defer s.logQueue.Flush(context.WithoutCancel(ctx))
	// Without Run, no check is to come, and the backups of a leader must count as late.
	s.update(func(b *node.BackupStatus) { b.Unchecked = true })
	defer s.update(func(b *node.BackupStatus) { b.Unchecked = false })
	work, abort := context.WithCancel(context.WithoutCancel(ctx))
	defer abort()
	done := make(chan struct{})
	go func() {
		defer close(done)
		s.serve(ctx, work, n)
	}()
	select {
	case <-done:
		return
	case <-ctx.Done():
	case <-n.Done():
	}
	defer time.AfterFunc(stopWithin, abort).Stop()
	select {
	case <-done:
	case <-time.After(stopWithin + tick):
		// A hung file system ignores contexts, and must not keep the node from stopping.
		s.log.Error("the backup location does not respond; stopping without archiving the rest of the log")
	}
}

// serve takes and leaves the duty until ctx ends. It uses the node and the store with the context work.
func (s *Scheduler) serve(ctx, work context.Context, n *node.Node) {
	ctx, cancel := context.WithCancel(ctx)
	lead := leadership{changed: make(chan struct{}, 1)}
	var watching sync.WaitGroup
	defer watching.Wait()
	defer cancel()
	watching.Go(func() { lead.watch(ctx, n) })
	ticker := time.NewTicker(tick)
	defer ticker.Stop()
	var d *duty
	var check timer
	var reader catalogReader
	var idle lookout
	for ctx.Err() == nil {
		if check.due() {
			if n.Cluster() != "" {
				check.set(s.atMost(dutyEvery))
			}
			var status node.Status
			if d, status = s.assign(work, n, d, &lead, &reader); d == nil {
				idle.look(ctx, s, status)
			} else {
				idle = lookout{}
			}
		}
		var finished <-chan jobResult
		if d != nil {
			d.step(work)
			finished = d.job.result
		}
		select {
		case <-ctx.Done():
		case <-n.Done():
			cancel()
		case <-lead.changed:
			check = timer{}
			if d != nil {
				d.heartbeat = timer{}
			}
		case result := <-finished:
			d.finishJob(result)
		case <-ticker.C:
		}
	}
	if d == nil {
		d = s.newDuty(n, n.Status(work), &reader)
	}
	d.stop(work, &lead)
}

// assign returns the duty of this member: d, a new one, or nil. It leaves d if that has ended. Without a duty, it also
// returns the status of the cluster.
func (s *Scheduler) assign(ctx context.Context, n *node.Node, d *duty, lead *leadership, reader *catalogReader) (*duty, node.Status) {
	if d != nil && lead.leads.Load() && d.cluster == n.Cluster() {
		return d, node.Status{}
	}
	status := n.Status(ctx)
	onDuty := isOnDuty(status, d != nil && d.standsInFor == status.Leader)
	if d != nil && (!onDuty || d.cluster != status.Cluster) {
		d.leave(ctx)
		d = nil
	}
	if d == nil && onDuty {
		d = s.newDuty(n, status, reader)
		s.update(func(b *node.BackupStatus) { b.Member, b.Stale = status.Name, false })
	}
	if d != nil && status.Role != node.Leader && status.Leader != "" && status.Leader != d.standsInFor {
		d.standsInFor = status.Leader
		s.log.Warn("the leader has no backup schedule, so this member makes them; give all nodes the same settings")
	}
	return d, status
}

// isOnDuty reports whether a member makes the backups. Without a leader, the member on duty only archives what was
// committed. Two members may both be on duty for a moment, which costs only duplicate files. A member that stands
// in for its leader continues if that leader is slow to answer.
func isOnDuty(status node.Status, standsIn bool) bool {
	if status.Role != node.Follower && status.Role != node.Candidate {
		return status.Role == node.Leader
	}
	neverVotes := slices.ContainsFunc(status.Members, func(m node.Member) bool { return m.ID == status.ID && m.NeverVote })
	return knowsMembers(status) && !slices.ContainsFunc(status.Members, func(m node.Member) bool {
		if m.ID == status.Leader {
			return m.Backups || !m.Reached && !standsIn
		}
		if damaged := m.Integrity.Damage.ConcernsState(); m.ID != status.ID && damaged != status.Integrity.Damage.ConcernsState() {
			return m.Backups && m.Reached && !damaged
		}
		if m.NeverVote != neverVotes { // an observer may be slow or far away
			return m.Backups && m.Reached && neverVotes
		}
		return m.Backups && m.Reached && m.ID < status.ID
	})
}

// knowsMembers reports whether the members in a status include the node and its leader. A node that joins has no
// members, or earlier ones, until it has caught up.
func knowsMembers(status node.Status) bool {
	has := func(id string) bool {
		return slices.ContainsFunc(status.Members, func(m node.Member) bool { return m.ID == id })
	}
	return has(status.ID) && (status.Leader == "" || has(status.Leader))
}

// atMost shortens an interval to the time between backups.
func (s *Scheduler) atMost(interval time.Duration) time.Duration {
	return min(interval, s.schedule.Every)
}

// leadership follows whether a node leads.
type leadership struct {
	leads atomic.Bool
	// term is the last term in which it led, and ended the time at which that ended; nil while it lasts.
	term    atomic.Uint64
	ended   atomic.Pointer[time.Time]
	changed chan struct{}
}

func (l *leadership) watch(ctx context.Context, n *node.Node) {
	set := func(leads bool) {
		l.leads.Store(leads)
		select {
		case l.changed <- struct{}{}:
		default:
		}
	}
	_ = n.RunOnLeader(ctx, func(ctx context.Context, term uint64) error { // it fails only when ctx or the node ends
		l.term.Store(term)
		l.ended.Store(nil)
		set(true)
		<-ctx.Done()
		l.ended.Store(new(time.Now()))
		set(false)
		return nil
	})
}

// timer is a time at which something is due. The zero value is due.
type timer struct{ at time.Time }

// set makes the timer due at the tick that is closest to the end of an interval.
func (t *timer) set(interval time.Duration) { t.at = time.Now().Add(interval - tick/2) }

func (t *timer) due() bool { return !time.Now().Before(t.at) }

// retry is a timer that counts consecutive failures. The zero value is due.
type retry struct {
	timer
	failures int
}

// backOff counts a failure, and sets the timer to a pause that doubles from first to longest.
func (r *retry) backOff(first, longest time.Duration) {
	r.failures++
	r.set(backoff.Schedule{Min: first, Max: longest}.After(r.failures))
}
