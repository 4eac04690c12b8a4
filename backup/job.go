package backup

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/quorate/quorate/node"
)

// job is a backup or a deletion, which runs beside the heartbeats and the archiving. The zero value is none.
type job struct {
	cancel context.CancelFunc
	result chan jobResult
}

type jobResult struct {
	task   task
	backup backupName // that was stored or read back
	err    error
}

// startJob starts what is due, unless a job runs. Only the sole current history may delete.
func (d *duty) startJob(ctx context.Context, r round, sole bool) {
	d.scanLog(ctx, r) // also during a backup, which may take longer than the log is kept
	if d.job.result != nil {
		return
	}
	if err := d.catalog.checkNewest(d.own); err != nil {
		d.report(backingUp, err)
		return
	}
	newest, locks := d.own.newest(), d.locks()
	if name, ok := d.unverifiedBackup(); ok {
		if d.mayBackUp.due() {
			d.run(ctx, jobResult{task: backingUp, backup: name}, func(ctx context.Context) error {
				_, err := d.readBack(ctx, name, locks)
				return err
			})
		}
		return
	}
	if len(d.own.backups) > 0 {
		d.noteBackup(r, newest)
		if sole && d.mayDelete.due() && d.startDeletion(ctx, d.retentionTime(r, d.schedule.Keep).Add(-d.schedule.Keep)) {
			return
		}
		if sole && d.prune.due() {
			d.run(ctx, jobResult{task: pruning}, func(ctx context.Context) error { return pruneCopies(ctx, d.store, d.service, r.now.Add(-copyKept)) })
			return
		}
	}
	age := r.now.Sub(newest.name.made)
	changed := d.isOutdated(newest, r)
	if due := d.needsBase() || d.own.record.distrusts(newest, r.now) || changed && (age < 0 || age >= d.schedule.Every); !due {
		d.report(backingUp, nil) // another member may have made it
	} else if d.mayBackUp.due() {
		name := backupName{d.service, r.status.AppliedIndex, r.now}
		d.uploaded = name
		d.mayBackUp.set(d.atMost(heartbeatEvery))
		d.scan = logScan{base: r.status.AppliedIndex, last: r.status.AppliedIndex}
		d.run(ctx, jobResult{task: backingUp, backup: name}, func(ctx context.Context) error { return d.backUp(ctx, name, locks) })
	}
}

// unverifiedBackup returns a backup that must be read back before another one is made. A backup with a damaged header belongs
// to no history, so only its writer may discard it.
func (d *duty) unverifiedBackup() (backupName, bool) {
	for _, u := range d.catalog.unreadable {
		if isDamage(u.err) && u.name.String() == d.uploaded.String() {
			return u.name, true
		}
	}
	name := d.own.newest().name
	return name, len(d.own.backups) > 0 && name.String() != d.own.record.Verified
}

// needsBase reports whether no backup leads to the end of the archived log.
func (d *duty) needsBase() bool {
	return len(d.own.backups) == 0 || d.own.spanAfter(d.own.newest()).resumes > 0
}

// noteBackup sets node.BackupStatus.Last from the newest backup, which was read back.
func (d *duty) noteBackup(r round, newest storedBackup) {
	if !d.isOutdated(newest, r) {
		d.upToDate, d.upToDateAt = newest.name.String(), r.now
	}
	last := newest.MadeAt
	if d.upToDate == newest.name.String() { // the first write after a quiet night does not make the backup late
		last = d.upToDateAt
	}
	d.update(func(b *node.BackupStatus) { b.Last = last })
}

// startDeletion starts to delete the files that no moment from cutoff on needs, and reports whether there are any.
func (d *duty) startDeletion(ctx context.Context, cutoff time.Time) bool {
	names := d.catalog.expired(d.own, cutoff)
	if len(names) == 0 {
		d.report(deleting, nil)
		return false
	}
	locks := d.locks()
	d.run(ctx, jobResult{task: deleting}, func(ctx context.Context) error { return locks.deleteUnlocked(ctx, d.store, names) })
	return true
}

// run starts a job. work may use only the fields of the duty that never change.
func (d *duty) run(ctx context.Context, result jobResult, work func(context.Context) error) {
	ctx, cancel := context.WithCancel(ctx)
	done := make(chan jobResult, 1)
	d.job = job{cancel, done}
	go func() {
		result.err = work(ctx)
		done <- result
	}()
}

// finishJob takes the result of the job, and makes the next round due.
func (d *duty) finishJob(result jobResult) {
	d.job.cancel()
	d.job = job{}
	locked := result.task != backingUp && d.locks().caused(result.err)
	if locked {
		d.report(result.task, nil)
	} else {
		d.report(result.task, result.err)
	}
	d.reread = timer{} // also a request that failed may have taken effect
	d.heartbeat = timer{}
	switch {
	case result.task == pruning && result.err != nil && !locked:
		d.prune.set(d.atMost(retryAfter))
	case result.task == pruning:
		d.prune.set(pruneAfterHeartbeats * d.atMost(heartbeatEvery))
	case locked:
		if d.mayDelete.failures == 0 {
			d.log.Info("expired backups are locked, and stay until the location allows their deletion", "reason", result.err)
		}
		d.mayDelete.backOff(d.atMost(retryAfter), retryMax)
	case result.task == deleting && result.err != nil:
		d.mayDelete.set(d.atMost(retryAfter))
	case result.task == deleting:
		d.mayDelete.failures = 0
		d.mayDelete.set(tick) // a backup that is due goes first
	case errors.Is(result.err, errMarked): // in the long run, damaged backups take no more space than sound ones
		d.mayBackUp.backOff(d.atMost(retryAfter), max(retryMax, d.schedule.Every))
	case d.noteUnusable(result.backup.String(), result.err):
		d.mayBackUp.backOff(d.atMost(retryAfter), retryMax)
	case result.err != nil:
		d.mayBackUp.set(d.atMost(retryAfter))
	default:
		if d.mayBackUp.failures > 0 {
			d.mayBackUp = retry{}
		}
		d.own.record.Verified = result.backup.String()
		d.segment = timer{} // so that the log reaches the backup
	}
}

// cancelJob ends the job, if one runs.
func (d *duty) cancelJob() {
	if d.job.result != nil {
		d.job.cancel()
		<-d.job.result
		d.job = job{}
	}
}

// backUp stores a backup and reads it back.
func (d *duty) backUp(ctx context.Context, name backupName, locks locks) error {
	began := time.Now()
	if err := putOnce(ctx, d.store, name.String(), func(w io.Writer) error { return d.node.Backup(ctx, w) }); err != nil {
		return err
	}
	info, err := d.readBack(ctx, name, locks)
	if err == nil {
		d.log.Info("a regular backup was made", "file", name.String(), "revision", info.Revision, "took", time.Since(began).Round(time.Millisecond).String())
	}
	return err
}

// readBack verifies a backup, and discards it if it is damaged. A backup that the store does not deliver stays, and no
// other is made until it does.
func (d *duty) readBack(ctx context.Context, name backupName, locks locks) (info node.BackupInfo, err error) {
	err = read(ctx, d.store, name.String(), func(file io.Reader) (err error) {
		info, err = node.VerifyBackup(file)
		return err
	})
	err = discardIfDamaged(ctx, d.store, name.String(), err, locks.caused)
	if err != nil {
		return info, fmt.Errorf("read back %w", err)
	}
	return info, nil
}
