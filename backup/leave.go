package backup

import (
	"context"
	"time"

	"github.com/quorate/quorate/node"
)

const (
	// handedOverWithin is the time between the transfer of leadership and the end of Run, in a clean stop.
	handedOverWithin = 15 * time.Second
	// othersStopWithin is how long a member that has handed over looks whether the others stop too.
	othersStopWithin = time.Second
)

// leave ends the duty of a member that keeps running, and archives what the location lacks.
func (d *duty) leave(ctx context.Context) {
	defer d.reset()
	d.cancelJob()
	r := d.beginRound(ctx)
	if d.surveyAgain(ctx, &r) {
		d.archiveRest(ctx, r)
	}
}

// stop is leave for a member that is about to be closed, whether or not it was on duty: the writes that it has
// acknowledged must be in the location if all members stop together. The last leader also records the stop.
func (d *duty) stop(ctx context.Context, lead *leadership) {
	defer d.reset()
	d.cancelJob()
	if d.cluster == "" || d.node.LocallyReady() != nil {
		return
	}
	r := d.beginRound(ctx)
	last := d.isLast(ctx, lead)
	if !d.surveyAgain(ctx, &r) {
		return
	}
	last = last && d.own.record.Term <= r.status.Term
	if last {
		d.judge(r)
	}
	if d.archiveRest(ctx, r) && last {
		d.conclude(ctx, r)
	} else if last && d.own.record.State == Waiting {
		d.log.Error("stopping before the first backup: the writes of this cluster are not in the location")
	}
}

// isLast reports whether the cluster stops with this member: it was the last leader, or has just handed over to
// members that stop too.
func (d *duty) isLast(ctx context.Context, lead *leadership) bool {
	term := lead.term.Load()
	if term == 0 {
		return false
	}
	status := d.node.Status(ctx)
	if status.Term == term && (status.Leader == "" || status.Leader == status.ID) {
		return true
	}
	if ended := lead.ended.Load(); ended != nil && time.Since(*ended) > handedOverWithin {
		return false
	}
	for began := time.Now(); othersContinue(status); status = d.node.Status(ctx) {
		if time.Since(began) >= othersStopWithin {
			return false
		}
		time.Sleep(othersStopWithin / 10)
	}
	return ctx.Err() == nil
}

// othersContinue reports whether another member leads, or the voters that answer are a majority without this member.
func othersContinue(status node.Status) bool {
	var voters, others int
	for _, m := range status.Members {
		if m.Role == node.Leader && m.ID != status.ID {
			return true
		}
		if m.Voter {
			voters++
		}
		if m.Voter && m.Reached && m.ID != status.ID {
			others++
		}
	}
	return others > voters/2
}

// surveyAgain is survey without what this member remembers, since another member may have been on duty meanwhile.
func (d *duty) surveyAgain(ctx context.Context, r *round) bool {
	d.own = nil
	d.reread = timer{}
	return d.survey(ctx, r)
}

// archiveRest archives what the location lacks, if the cluster is admitted there, and reports whether it did.
func (d *duty) archiveRest(ctx context.Context, r round) bool {
	if d.own.record.State != Current {
		return false
	}
	err := d.archive(ctx, r)
	if err != nil {
		d.log.Error("the rest of the log could not be archived", "error", err)
	}
	return err == nil
}

// conclude makes the state of a cluster that stops restorable, and records the stop.
func (d *duty) conclude(ctx context.Context, r round) {
	if r.confirmed && d.needsBase() && (d.writeRecord(ctx, r) || d.own.established) {
		name := backupName{d.service, r.status.AppliedIndex, r.now}
		if err := d.backUp(ctx, name); err != nil {
			d.log.Error("the last backup failed", "error", err)
			return
		}
		d.own.record.Verified = name.String()
	}
	// The last leader has every write that was acknowledged, even if its majority has gone. A later leader that
	// stopped has archived its own.
	index := max(r.status.AppliedIndex, d.own.lastIndex())
	d.addCheckpoint(checkpoint{index, r.now})
	r.last = d.node.Status(ctx).AppliedIndex <= index
	d.writeRecord(ctx, r)
}
