package backup

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
)

// lockedMax is the number of locked files after which the deletion of a history's files ends. Locks end in the order in
// which the files were stored, except for a few files that a person holds.
const lockedMax = 8

// locks tells the intended refusals of a store from its failures.
type locks struct {
	// writeOnce is true if the store accepts new files, but does not replace the record.
	writeOnce bool
}

func (d *duty) locks() locks { return locks{writeOnce: d.mayReplace.failures > 0} }

// caused reports whether a deletion has failed because the store protects the file. Some write-once buckets only say that
// access is denied. In a directory, that means that the permissions are wrong.
func (l locks) caused(err error) bool {
	_, inDirectory := errors.AsType[*fs.PathError](err)
	return errors.Is(err, ErrLocked) || l.writeOnce && errors.Is(err, fs.ErrPermission) && !inDirectory
}

// deleteUnlocked deletes the result of catalog.expired. It returns the first failure, or else the error of a locked file.
// The order keeps the remaining backups whole, so nothing is deleted after a failure. A locked file keeps only the last
// file of its list: the record of the history, or the segment that shows where the archived log ends.
func (l locks) deleteUnlocked(ctx context.Context, store Store, expired [][]string) (refusal error) {
	for _, names := range expired {
		locked := 0
		for i, name := range names {
			if locked == lockedMax || locked > 0 && i == len(names)-1 {
				break
			}
			if err := store.Delete(ctx, name); l.caused(err) {
				locked++
				refusal = fmt.Errorf("%s: %w", name, err)
			} else if err != nil {
				return fmt.Errorf("%s: %w", name, err)
			}
		}
	}
	return refusal
}

// putOnce stores a backup or a segment, and succeeds too if the store keeps a file of that name. That file is from
// another member, or from an attempt whose answer was lost. The caller verifies it.
func putOnce(ctx context.Context, store Store, name string, write func(io.Writer) error) error {
	err := store.Put(ctx, name, write)
	if (errors.Is(err, ErrLocked) || errors.Is(err, fs.ErrPermission)) && exists(ctx, store, name) {
		return nil
	}
	return err
}
