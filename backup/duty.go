package backup

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/base/inner"
	"github.com/quorate/quorate/internal/base/logtime"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/sys/platform"
	"github.com/quorate/quorate/node"
)

// confirmWithin bounds the wait for a majority, so that a stop without one is quick.
const confirmWithin = 2 * time.Second

// duty is the work of one member for one cluster. One goroutine uses it. Whatever takes long runs as its job.
type duty struct {
	*Scheduler
	store            Store
	node             *node.Node
	service, cluster string
	succession       succession
	// reader outlives the duty. headersMax is the number of the newest backups that it reads.
	reader     *catalogReader
	headersMax int

	// catalog is the location as it was last read, with the segments stored since; nil at first. own is the history of
	// the cluster in it. Its record is this member's, and may be newer than the stored one.
	catalog *catalog
	own     *history
	// unverified has the segments of own that this member has yet to read, the next one first.
	unverified []segment
	// uploaded is the last backup that this member has tried to store.
	uploaded backupName
	// verifiedBefore is record.Verified as of the last complete listing.
	verifiedBefore string
	// recorded is the state of the stored record; empty if there is none.
	recorded State
	job      job
	scan     logScan
	// The timers are due when the catalog must be read again, a heartbeat or a segment must be written, and the
	// copies of records must be pruned.
	reread, heartbeat, segment, prune timer
	// The retries are due when a backup, a segment or a deletion may begin, the record may be replaced, and a missing
	// record may cause the catalog to be read again.
	mayBackUp, mayArchive, mayDelete, mayReplace, maySeekRecord retry
	// upToDate names the last backup that was found to have all writes, at upToDateAt.
	upToDate   string
	upToDateAt time.Time
	// standsInFor is the id of the last leader without a schedule.
	standsInFor string
	// archives is true if the last attempt to archive the log succeeded.
	archives bool
	// clusterOffset is how far the clock of the cluster was ahead of this node's in the last confirmed round; nil before that.
	clusterOffset *time.Duration
	// agreed is the last time that the clocks of a majority have confirmed, and agreedAt the monotonic clock then.
	agreed, agreedAt time.Time
}

func (s *Scheduler) newDuty(n *node.Node, status node.Status, reader *catalogReader) *duty {
	d := &duty{
		Scheduler: s, store: s.schedule.Store, node: n, service: status.Service, cluster: status.Cluster, reader: reader, headersMax: math.MaxInt,
		succession: succession{named: s.schedule.Replaces, unrecordedPatience: 2*s.atMost(archiveEvery) + dutyEvery, sightings: make(map[string]sighting)},
	}
	d.prune.set(copyKept)
	return d
}

// step does what is due.
func (d *duty) step(ctx context.Context) {
	if d.archives && inner.Of(d.node).LogBytes(d.nextEntry()-1) >= archiveBytes {
		d.segment = timer{}
	} else if !d.heartbeat.due() {
		return
	}
	d.heartbeat.set(d.atMost(heartbeatEvery))
	d.archives = false
	r := d.beginRound(ctx)
	if !d.survey(ctx, &r) {
		return
	}
	refused := d.judge(r)
	d.reportCatalog()
	d.takeOver(r)
	// A leader that fails to confirm its rounds makes no backups, so it must not stay exempt from being late.
	if r.confirmed || r.status.Role == node.Leader {
		defer d.update(func(b *node.BackupStatus) { b.Unchecked = false })
	}
	admitted := d.own.record.State == Current
	if admitted {
		d.verifyNext(ctx, r, 0)
		d.archiveIfDue(ctx, r)
		d.fillGaps(ctx, r.status)
	} else {
		d.cancelJob()
	}
	damage := backupRefusal(r.status.Integrity)
	if damage != nil {
		d.cancelJob()
		d.report(backingUp, damage)
	}
	if !r.confirmed {
		return
	}
	d.own.record.noteDamage(r.status, r.now)
	if len(d.catalog.unreadable)+len(d.catalog.missing) == 0 && !d.catalog.partial {
		d.own.record.Suspect = d.own.suspectRanges()
	}
	d.own.record.releaseHolds(d.retentionTime(r, damageKept))
	// A first backup makes the cluster a current history, so the record must already say what it replaces.
	if recorded := d.writeRecord(ctx, r); admitted && damage == nil && (recorded || d.own.established) {
		d.startJob(ctx, r, refused == nil && recorded)
	}
}

// reportCatalog sets the parts of the status that follow from the contents of the location, and so need no majority.
func (d *duty) reportCatalog() {
	d.update(func(b *node.BackupStatus) {
		b.Oldest, b.Lost = d.catalog.oldest(d.own), d.own.record.Lost.At
		if len(d.own.backups) == 0 && !b.Lost.IsZero() {
			b.Last = time.Time{}
		}
		for _, stored := range d.own.backups {
			if b.Unchecked && stored.name.String() == d.own.record.Verified {
				b.Last = stored.MadeAt // until noteBackup, which needs a majority
			}
		}
	})
}

// takeOver continues from the times that the previous member on duty has reported, which a status has while this member's are
// unchecked. Otherwise, after a quiet night and one write, the newest backup would seem a night late.
func (d *duty) takeOver(r round) {
	known, newest := r.status.Backups, d.own.newest()
	if known != nil && known.Unchecked && len(d.own.backups) > 0 && known.Last.After(newest.MadeAt) {
		d.upToDate, d.upToDateAt = newest.name.String(), known.Last
	}
}

// round is the cluster and the location at one moment.
type round struct {
	look
	status node.Status
	// confirmed is true if a majority answered, so that status has all writes that were acknowledged before now.
	confirmed bool
	// wallOffset is the offset of the voters' wall clocks; 0 if it is unknown. clock is log time, with that offset or else
	// the offset of the state. Both follow a step of the clocks up to a second later than now does.
	wallOffset logtime.Offset
	clock      logtime.State
	// last is true if the cluster stops, and its whole log is archived.
	last bool
}

// beginRound notes the time, and then waits for a majority.
func (d *duty) beginRound(ctx context.Context) (r round) {
	// The wall clock dates files; intervals below an hour are measured on the monotonic clock.
	r.now = platform.Of(d.node).Now().UTC()
	r.began = time.Now()
	ctx, cancel := context.WithTimeout(ctx, confirmWithin)
	defer cancel()
	err := d.node.View(ctx, func(view *quorate.View) error {
		if at := bridge.Handle(view).At(); at.Time != 0 { // the clock begins with the first write
			d.clusterOffset = new(view.Now().Sub(platform.Of(d.node).Now()))
			r.wallOffset = at.WallOffset
			r.clock = logtime.State{Time: max(at.Clock, at.Time), Offset: cmp.Or(at.WallOffset, at.Offset)}
		}
		return nil
	})
	r.confirmed = err == nil
	return r
}

// survey completes a round with the status of the cluster and the contents of the location.
func (d *duty) survey(ctx context.Context, r *round) (ok bool) {
	r.status = d.node.Status(ctx)
	if r.status.Cluster != d.cluster {
		return false
	}
	// One wrong clock among three must neither delete the window nor vouch for a time that has not come.
	r.now = r.now.Add(d.clockOffset(r.status))
	err := d.refresh(ctx, *r)
	d.report(readingLocation, err)
	r.catalog = d.catalog
	r.own = d.own
	r.revision = r.status.Revision
	return err == nil
}

// clockLeadMax is how far the clocks of some members may be ahead of the clock of the cluster before they count as wrong.
const clockLeadMax = time.Minute

// clockOffset returns by how much the clock of this node must be corrected. A status lacks the members that are down or far
// away, so its median may be that of the wrong clocks alone. The clock of the cluster comes from a majority.
func (d *duty) clockOffset(status node.Status) time.Duration {
	offset, agreeing := status.ClockOffset(), 0
	for _, m := range status.Members {
		if m.Voter && m.Reached && m.ClockOffsetMS >= (offset-clockLeadMax).Milliseconds() {
			agreeing++
		}
	}
	now := platform.Of(d.node).Now().UTC()
	if agreeing > inner.Of(d.node).Voters()/2 {
		d.agreed, d.agreedAt = now.Add(offset), time.Now()
	} else if !d.agreed.IsZero() && now.Add(offset).Sub(d.agreed) <= time.Since(d.agreedAt)+clockLeadMax {
		return offset // the clock of an idle cluster lags after all wall clocks were set ahead
	}
	if agreeing <= inner.Of(d.node).Voters()/2 && d.clusterOffset != nil && offset > *d.clusterOffset+clockLeadMax {
		return *d.clusterOffset
	}
	return offset
}

// judge decides on the standing of the cluster. Without a majority it keeps the last decision.
func (d *duty) judge(r round) *refusal {
	if !r.confirmed {
		return nil
	}
	refused := d.succession.judge(r.look)
	d.reportStanding(refused)
	return refused
}

// refresh brings the catalog up to date. Usually the records suffice, since every other writer changes its record.
func (d *duty) refresh(ctx context.Context, r round) error {
	if !d.reread.due() {
		if ok, err := d.refreshRecords(ctx); ok || err != nil {
			return err
		}
		d.reread = timer{}
	}
	c, err := d.reader.read(ctx, d.store, d.service, d.headersMax)
	if err != nil {
		return err
	}
	own := c.history(d.cluster)
	own.lineage = inner.Of(d.node).Lineage()
	d.noteRecordFound(own.record != nil || len(c.damaged) > 0)
	d.recorded = ""
	if own.record != nil {
		d.recorded = own.record.State
	}
	switch {
	case d.own != nil && (d.own.record.State == Current || own.record == nil && !own.established):
		own.record = d.own.record
	case own.record == nil:
		own.record = c.firstRecord(own, r.now)
	}
	if d.own == nil && own.established && r.now.Sub(own.alive()) > d.schedule.Keep {
		d.mayDelete.set(d.atMost(longOutagePause))
	}
	d.noteUnverified(own, r.status)
	d.noteLoss(c, own, r.now)
	d.catalog = c
	d.own = own
	if own.established && c.checkNewest(own) == nil {
		d.reread.set(d.atMost(catalogEvery))
	} else if own.established || own.record.State == Refused || own.record.State == "" || d.mayBackUp.failures > 0 {
		d.reread.set(d.atMost(archiveEvery))
	}
	return nil
}

// refreshRecords reads the records again, and reports whether the rest of the catalog is still valid.
func (d *duty) refreshRecords(ctx context.Context) (bool, error) {
	records, _, err := readRecords(ctx, d.store, d.service)
	if err != nil {
		return false, err
	}
	for _, h := range d.catalog.histories {
		r := records[h.cluster]
		delete(records, h.cluster)
		switch {
		case h == d.own:
			if r != nil {
				d.noteRecordFound(true)
			} else if d.recorded != "" && d.maySeekRecord.due() {
				return false, nil
			}
		case (r == nil) != (h.record == nil), r != nil && (r.Verified != h.record.Verified || r.checkpoint().Index != h.record.checkpoint().Index):
			return false, nil
		default:
			h.record = r
		}
	}
	return len(records) == 0, nil
}

// noteRecordFound notes whether the location has the record of the cluster. The next heartbeat replaces a record that was
// deleted, so only a record that stays missing is a failure.
func (d *duty) noteRecordFound(found bool) {
	switch {
	case found:
		d.maySeekRecord = retry{}
		d.report(findingRecord, nil)
	case d.recorded != "" && d.maySeekRecord.due():
		if d.maySeekRecord.failures > 0 {
			d.report(findingRecord, fmt.Errorf("%s: %w", recordName(d.service, d.cluster), errNotStored))
		}
		d.maySeekRecord.backOff(d.atMost(heartbeatEvery), retryMax)
	}
}

// firstRecord returns the record for a history that has none.
func (c *catalog) firstRecord(own *history, now time.Time) *record {
	r := &record{Cluster: own.cluster, Lineage: own.lineage, Arrived: now}
	if !own.established {
		return r
	}
	// Stored(v0.2.0): that release makes backups without a record. The new record keeps what its files imply.
	r.State = Current
	r.Start = own.start()
	r.Arrived = r.Start
	r.Replaces = make(map[string]mark)
	for _, h := range c.histories {
		if own.replaces(h) {
			r.Replaces[h.cluster] = h.mark()
		}
	}
	return r
}

// checkNewest returns an error if the store does not deliver a backup that is newer than all others, and was never read
// back. It may be the cluster's own. Each further backup would be unreadable too, and they would fill the location.
func (c *catalog) checkNewest(own *history) error {
	verified, _ := parseBackupName(c.service, own.record.Verified)
	newest := verified.made
	for _, h := range c.histories {
		newest = latest(newest, h.newest().name.made)
	}
	for _, u := range c.unreadable {
		if !isDamage(u.err) && !u.name.made.Before(newest) && u.name.String() != own.record.Verified {
			return u.err
		}
	}
	return c.checkMissing(newest, missingBackupsMax)
}

// writeRecord writes a heartbeat, and reports whether that succeeded. A stranger writes none, and a cluster that was
// refused only one.
func (d *duty) writeRecord(ctx context.Context, r round) bool {
	record := d.own.record
	if record.State == "" || record.State == Refused && d.recorded == Refused {
		return true
	}
	record.Alive = r.now
	record.Term = r.status.Term
	record.IntervalMS = d.atMost(heartbeatEvery).Milliseconds()
	record.Stopped = r.last
	if len(d.own.backups) > 0 && len(d.catalog.unreadable)+len(d.catalog.missing) == 0 && !d.catalog.partial {
		record.dropCheckpointsBefore(d.own.backups[0].Index)
	}
	err := d.storeRecord(ctx, record)
	d.report(writingRecord, err)
	if err == nil {
		d.recorded = record.State
	}
	return err == nil
}
