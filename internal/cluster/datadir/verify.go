package datadir

import (
	"errors"
	"io/fs"

	"github.com/quorate/quorate/internal/replication/integrity"
	"github.com/quorate/quorate/internal/state/statemachine"
	"github.com/quorate/quorate/internal/storage"
	"github.com/quorate/quorate/internal/storage/reread"
	"github.com/quorate/quorate/internal/storage/wal"
)

const journalFile = "integrity.json"

// OpenJournal opens the record of verifications and repairs.
func (d *Dir) OpenJournal() {
	data, err := d.Read(journalFile, integrity.JournalBytesMax)
	d.Journal = integrity.OpenJournal(data, err, func(data []byte) error { return d.Write(journalFile, data) }, d.log)
}

// VerifyFiles rereads the files that this process has read or written, and writes those again that have changed. A directory
// that was removed or replaced is left to Watch.
func (d *Dir) VerifyFiles() (rewritten []string, err error) {
	for _, name := range []string{IdentityFile, MembersFile, timeFile, journalFile} {
		damaged, failure := d.verifyFile(name)
		if err = errors.Join(err, failure); damaged && failure == nil {
			rewritten = append(rewritten, name)
		}
	}
	return rewritten, err
}

func (d *Dir) verifyFile(name string) (damaged bool, err error) {
	file := d.knownFile(name, nil)
	file.lock.Lock()
	defer file.lock.Unlock()
	if file.data == nil {
		return false, nil
	}
	matches, err := reread.Matches(d.fs, d.join(name), file.data)
	if matches || errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	if err != nil || d.missingIdentity(new([]byte)) != "" {
		return false, err
	}
	return true, d.replace(name, file.data)
}

// damageError is the error of a file of this package that is not what was written, or is missing.
type damageError struct {
	error
	missing bool
}

// IsDamage reports whether an error says that a part of the data directory is damaged or missing.
func IsDamage(err error) bool {
	_, damaged := errors.AsType[damageError](err)
	return damaged || errors.Is(err, reread.ErrUnreadable) ||
		errors.Is(err, wal.ErrCorrupt) || errors.Is(err, storage.ErrDamaged) || errors.Is(err, statemachine.ErrDiverged)
}

// IsMissing reports whether such an error says that a part is missing.
func IsMissing(err error) bool {
	damage, ok := errors.AsType[damageError](err)
	return ok && damage.missing
}
