package backup

import (
	"slices"
	"time"
)

// A directory that was moved or unmounted, and a bucket that was emptied, look like a new location: the next backup succeeds.
// But the window has shrunk to nothing, which an operator must learn while the files can still be found.

// loss says that a backup has vanished from the location.
type loss struct {
	// Name is the backup, which had been read back. At is when it was first missed.
	Name string    `json:"name"`
	At   time.Time `json:"at"`
}

// noteLoss compares a new listing with the backups that are known to have been stored, and updates record.Lost. The loss ends
// if its backup is listed again.
func (d *duty) noteLoss(c *catalog, own *history, now time.Time) {
	record := own.record
	isListed := func(name string) bool {
		return slices.ContainsFunc(own.backups, func(b storedBackup) bool { return b.name.String() == name })
	}
	if isListed(record.Lost.Name) {
		record.Lost = loss{}
	}
	if c.partial || len(c.unreadable)+len(c.missing) > 0 {
		return // the backups of own may be incomplete, and those files are reported as failures
	}
	// The location may have vanished just before a backup, which is then the only one, and verified. So the backup that
	// was verified at the previous listing counts too.
	for _, verified := range []string{d.verifiedBefore, record.Verified} {
		name, ok := parseBackupName(d.service, verified)
		if !ok || isListed(verified) || c.hasMarker(verified) || verified == record.Lost.Name {
			continue
		}
		// Another member may have been on duty meanwhile. Its retention deletes only what is old and has a successor.
		mayHaveExpired := own.newest().name.made.After(name.made) && now.Sub(name.made) >= d.schedule.Keep
		if !mayHaveExpired {
			record.Lost = loss{verified, now}
			d.log.Error("backups have vanished from the location; a new backup follows, but earlier moments may be lost", "file", verified)
		}
	}
	d.verifiedBefore = record.Verified
}
