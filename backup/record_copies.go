package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"maps"
	"slices"
	"time"
)

// A store may refuse to replace a file, or limit its versions. A heartbeat that cannot replace the record is stored as a
// copy under a new name. A copy has the checksum of the record that it supersedes, and counts only while that record is
// unchanged. So the record can be replaced at any time, once the store allows it, and no clocks are compared.

const (
	// copyKept is how long an outdated copy stays, since a reader may have just listed it.
	copyKept = 10 * time.Minute
	// pruneAfterHeartbeats is the interval at which outdated copies are deleted: an hour by default. prunedMax bounds the
	// deletions for one history, since backups wait for them.
	pruneAfterHeartbeats = 240
	prunedMax            = 4 * pruneAfterHeartbeats
)

// storeRecord replaces the record of the cluster, or else stores a copy. Stores share no error for a refused
// replacement, so any failure leads to a copy.
func (d *duty) storeRecord(ctx context.Context, r *record) error {
	var refusal error
	if d.mayReplace.due() || d.recorded != r.State {
		refusal = writeRecord(ctx, d.store, recordName(d.service, d.cluster), r)
		if refusal == nil {
			d.mayReplace = retry{}
			return nil
		}
	}
	if err := writeCopy(ctx, d.store, d.service, *r); err != nil {
		d.mayReplace.timer = timer{}
		return cmp.Or(refusal, err)
	}
	if refusal != nil {
		if d.mayReplace.failures == 0 {
			d.log.Info("the record of the history cannot be replaced; storing heartbeats under new names", "reason", refusal)
		}
		d.mayReplace.backOff(d.atMost(heartbeatEvery), retryMax)
	}
	return nil
}

// writeCopy stores a record as the newest copy.
func writeCopy(ctx context.Context, store Store, service string, r record) error {
	_, checksum, err := readOriginal(ctx, store, service, r.Cluster)
	if err != nil && !isDamage(err) {
		return err
	}
	if text, _ := r.encode(); crc32.Checksum(text, castagnoli) == checksum {
		return errors.New("the record is stored already") // only the answer was lost
	}
	newest, err := newestCopy(ctx, store, service, r.Cluster)
	if err != nil {
		return err
	}
	r.Supersedes = checksum
	name := recordCopy{service, r.Cluster, max(newest.number+1, r.Alive.UnixMicro())}
	return writeRecord(ctx, store, name.String(), &r)
}

// newestCopy returns the name of the newest copy of a record, or the zero value.
func newestCopy(ctx context.Context, store Store, service, cluster string) (newest recordCopy, err error) {
	objects, err := listFirst(ctx, store, copyPrefix(service)+cluster+"-")
	for _, object := range objects {
		if name, ok := parseRecordCopy(service, object.Name); ok && name.number > newest.number {
			newest = name
		}
	}
	return newest, err
}

// readNewestRecord returns the record of a cluster, or the copy that supersedes it together with the name of that copy.
func readNewestRecord(ctx context.Context, store Store, service, cluster string) (*record, recordCopy, error) {
	original, checksum, originalErr := readOriginal(ctx, store, service, cluster)
	if originalErr != nil && !isDamage(originalErr) {
		return nil, recordCopy{}, originalErr
	}
	name, err := newestCopy(ctx, store, service, cluster)
	if err != nil || name == (recordCopy{}) {
		return original, recordCopy{}, cmp.Or(err, originalErr)
	}
	newest, _, err := readRecord(ctx, store, name.String(), cluster)
	switch {
	case errors.Is(err, fs.ErrNotExist), isDamage(err):
		if originalErr == nil && original.Alive.UnixMicro() > name.number {
			return original, recordCopy{}, nil // no further copy would ever replace the unreadable one
		}
		return nil, name, damageError{err} // the original may be months old
	case err != nil:
		return nil, name, err
	case originalErr == nil && newest.Supersedes != checksum:
		return original, recordCopy{}, nil
	}
	newest.Supersedes = 0
	return newest, name, nil
}

// pruneCopies deletes the outdated copies from before a time. For each history it begins with the oldest copy, whose lock
// ends first, and stops at the first failure.
func pruneCopies(ctx context.Context, store Store, service string, before time.Time) error {
	objects, err := store.List(ctx, copyPrefix(service))
	if err != nil {
		return err
	}
	numbers := make(map[string][]int64)
	for _, object := range objects {
		if name, ok := parseRecordCopy(service, object.Name); ok && name.number < before.UnixMicro() {
			numbers[name.cluster] = append(numbers[name.cluster], name.number)
		}
	}
	var failure error
	for _, cluster := range slices.Sorted(maps.Keys(numbers)) {
		_, valid, err := readNewestRecord(ctx, store, service, cluster)
		if err != nil && !isDamage(err) && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		outdated := slices.DeleteFunc(numbers[cluster], func(number int64) bool { return number == valid.number })
		slices.Sort(outdated)
		for _, number := range outdated[:min(len(outdated), prunedMax)] {
			name := recordCopy{service, cluster, number}
			if err := store.Delete(ctx, name.String()); err != nil {
				failure = fmt.Errorf("%s: %w", name, err)
				break
			}
		}
	}
	return failure
}
