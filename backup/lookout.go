package backup

import (
	"context"
	"errors"
	"io/fs"
	"time"

	"github.com/quorate/quorate/node"
)

// Only the member on duty stores files. If another member has another location, such as a directory on its own disk, that
// location does not advance, and a restore from it would return an old state. Names cannot tell whether two locations are the
// same. So each member that is not on duty looks for the heartbeats of the member on duty in its own location.
//
// It looks whenever the member on duty reports that the archived log has advanced. That member writes a heartbeat in the same
// round. So no clocks or intervals are compared, and an outage, which stops both, raises no alarm.

const (
	// missedLooksMax is the number of looks in a row without a new heartbeat after which a location is stale. One look may come
	// before the heartbeat of its round, and another after a member has left the duty, which it does without a heartbeat.
	missedLooksMax = 3
	// lookWithin bounds a look, which delays a member that is about to take the duty.
	lookWithin = 10 * time.Second
)

// lookout checks that the location of a member that is not on duty advances. The zero value has seen nothing.
type lookout struct {
	// archived is node.BackupStatus.Archived of the member on duty at the last look.
	archived time.Time
	// alive is the time of the last heartbeat that was found, and missed counts the looks since then.
	alive  time.Time
	missed int
}

// look reads the location if the member on duty has advanced, and updates node.BackupStatus.Stale.
func (l *lookout) look(ctx context.Context, s *Scheduler, status node.Status) {
	onDuty := status.Backups
	if onDuty == nil || onDuty.Member == "" || onDuty.Archived.IsZero() || onDuty.Archived.Equal(l.archived) {
		return
	}
	if onDuty.Unchecked {
		return // its time may be another member's, for which it has written no heartbeat
	}
	l.archived = onDuty.Archived
	ctx, cancel := context.WithTimeout(ctx, lookWithin)
	defer cancel()
	r, _, err := readNewestRecord(ctx, s.schedule.Store, status.Service, status.Cluster)
	if err == nil && !r.Alive.Equal(l.alive) {
		l.alive, l.missed = r.Alive, 0
	} else {
		l.missed++
	}
	s.update(func(b *node.BackupStatus) { b.Stale = l.missed >= missedLooksMax })
	switch {
	case l.missed != missedLooksMax:
	case err != nil && !errors.Is(err, fs.ErrNotExist):
		s.log.Error("this member cannot read its backup location, so it is unknown whether the backups arrive there", "error", err)
	default:
		s.log.Error("the backups of another member do not arrive in this location: give all nodes the same bucket or shared directory", "name", onDuty.Member)
	}
}
