package backup

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"
	"strings"
	"time"
)

// A listed backup or segment is unusable if the store says that it does not exist, or if it is a damaged upload that a
// lock keeps. It then belongs to no history, so the member on duty stores its contents again.

const (
	// missingBackupsMax is the number of missing backups in a row after which no other is made.
	missingBackupsMax = 3
	// missingSegmentRetryMax is the longest pause between requests for a missing segment. Nothing waits for such a
	// segment, and there may be one for each minute.
	missingSegmentRetryMax = 24 * time.Hour
	// damagedMax bounds record.Damaged, and thus the space that a store with failing uploads takes.
	damagedMax = 16
)

// noteMissing notes that the store has not found a file, and delays the next request for it.
func (r *catalogReader) noteMissing(name string) {
	longest := retryMax
	if strings.HasSuffix(name, segmentSuffix) {
		longest = missingSegmentRetryMax
	}
	next := r.missing[name]
	next.backOff(tick, longest)
	if r.missing == nil {
		r.missing = make(map[string]retry)
	}
	r.missing[name] = next
}

// withoutUnusable removes the unusable files from a listing, and notes them in the catalog, which must have its records.
func (r *catalogReader) withoutUnusable(ctx context.Context, c *catalog, objects []Object) []Object {
	damaged := slices.Clone(r.damaged)
	for _, h := range c.histories {
		damaged = append(damaged, h.record.Damaged...)
	}
	missing := r.missing
	r.missing = make(map[string]retry) // without the files that are no longer listed
	return slices.DeleteFunc(objects, func(object Object) bool {
		if slices.Contains(damaged, object.Name) {
			c.discarded = append(c.discarded, object.Name)
			return true
		}
		next, wasMissing := missing[object.Name]
		due := wasMissing && next.due()
		if !wasMissing || due && exists(ctx, c.store, object.Name) {
			return false
		}
		r.missing[object.Name] = next
		if due {
			r.noteMissing(object.Name)
		}
		c.missing = append(c.missing, object.Name)
		return true
	})
}

func exists(ctx context.Context, store Store, name string) bool {
	return read(ctx, store, name, func(io.Reader) error { return nil }) == nil
}

// checkMissing returns an error if at least count backups from a time on are missing.
func (c *catalog) checkMissing(since time.Time, count int) error {
	names := slices.DeleteFunc(slices.Clone(c.missing), func(name string) bool {
		b, ok := parseBackupName(c.service, name)
		return !ok || b.made.Before(since)
	})
	if len(names) < count {
		return nil
	}
	return fmt.Errorf("the location lists backups that it does not find when they are read (%d, up to %s): "+
		"check the server and any proxy or cache, and delete these backups if they are lost", len(names), slices.Max(names))
}

// noteUnusable takes the error of a file that was stored and read back, and reports whether the file is unusable.
func (d *duty) noteUnusable(name string, err error) bool {
	switch record := d.own.record; {
	case errors.Is(err, errNotStored):
		d.reader.noteMissing(name)
	case isDamage(err) && d.locks().caused(err):
		if len(record.Damaged) < damagedMax && !slices.Contains(record.Damaged, name) {
			record.Damaged = append(record.Damaged, name)
		}
		d.reader.damaged = slices.Clone(record.Damaged)
	default:
		return false
	}
	return true
}

var errNotStored = errors.New("the location has accepted the file, but does not find it: check the server and any proxy or cache")

// discardIfDamaged takes the error of reading a file back, and deletes the file if it is damaged. It returns the error
// for noteUnusable.
func discardIfDamaged(ctx context.Context, store Store, name string, err error) error {
	switch {
	case isDamage(err):
		return errors.Join(err, store.Delete(ctx, name))
	case errors.Is(err, fs.ErrNotExist):
		return fmt.Errorf("%w; %w", err, errNotStored)
	}
	return err
}
