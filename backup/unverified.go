package backup

import (
	"context"
	"errors"
	"io/fs"
	"slices"
	"time"

	"github.com/quorate/quorate/node"
)

// A listed segment counts as archived, but its writer may have crashed or failed before reading it back. So the member on duty
// also reads the segments that it has not verified itself, one in each round, and stores those again that are damaged.

// noteUnverified sets d.unverified for a new listing of the cluster's history, before that becomes d.own. Of the first listing, it
// takes the segments that a member can still replace, and those that neither a checkpoint nor a backup covers.
func (d *duty) noteUnverified(listed *history, status node.Status) {
	verified, from := make(map[segment]bool), uint64(0)
	if d.own == nil {
		from = min(firstAvailable(status), max(listed.record.checkpoint().Index, listed.newest().Index)+1)
	} else {
		for _, s := range d.own.segments {
			verified[s] = true
		}
		for _, s := range d.unverified {
			delete(verified, s)
		}
	}
	d.unverified = slices.DeleteFunc(slices.Clone(listed.segments), func(s segment) bool { return verified[s] || s.last < from })
	slices.Reverse(d.unverified)
}

// verifyNext reads the next unverified segment if that ends after an entry, and repairs it if necessary.
func (d *duty) verifyNext(ctx context.Context, r round, after uint64) {
	if len(d.unverified) == 0 || d.unverified[0].last <= after {
		return
	}
	name := d.unverified[0]
	d.unverified = d.unverified[1:]
	_, err := lastWrite(ctx, d.store, name)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		d.reader.noteMissing(name.String())
		d.reread = timer{}
	case isDamage(err):
		d.log.Warn("a segment of the archived log is damaged", "error", err)
		err = d.repairSegment(ctx, r, name)
	}
	if err != nil {
		d.unverified = append(d.unverified, name)
	}
}

// repairSegment stores a damaged segment again. If no member has its entries, the file stays for the sake of those that it
// still yields, and a backup becomes due.
func (d *duty) repairSegment(ctx context.Context, r round, name segment) error {
	if name.first < firstAvailable(r.status) {
		if name.last > d.own.newest().Index {
			d.own.record.BackupDue = r.now.Truncate(time.Second) // like the name of a backup
		}
		return nil
	}
	if name.last > r.status.AppliedIndex {
		return errors.New("this node has not applied the entries yet")
	}
	d.reread = timer{}
	err := d.storeSegment(ctx, name, r.status)
	if errors.Is(err, errMarked) { // the file is locked, and the second attempt takes another name
		err = d.storeSegment(ctx, name, r.status)
	}
	return err
}
