package node

import (
	"errors"
	"io"
	"io/fs"

	"github.com/quorate/quorate/internal/replication/integrity"
	"github.com/quorate/quorate/internal/storage/reread"
)

const journalFile = "integrity.json"

// openJournal opens the record of verifications and repairs.
func (d *directory) openJournal(c Config) {
	data, err := d.read(journalFile, integrity.JournalBytesMax)
	d.journal = integrity.OpenJournal(data, err, func(data []byte) error { return d.write(journalFile, data) }, c.Log)
}

// read returns a file up to a size.
func (d *directory) read(name string, bytesMax int64) ([]byte, error) {
	file, err := d.fs.Open(d.join(name))
	if err != nil {
		return nil, err
	}
	data, err := io.ReadAll(io.LimitReader(file, bytesMax))
	return data, errors.Join(err, file.Close())
}

// verifyFiles rereads the files that this process has written, and writes those again that have changed. A directory that
// was removed or replaced is left to watchDirectory.
func (d *directory) verifyFiles() (rewritten []string, err error) {
	for _, name := range []string{identityFile, membersFile, timeFile, journalFile} {
		damaged, failure := d.verifyFile(name)
		if err = errors.Join(err, failure); damaged && failure == nil {
			rewritten = append(rewritten, name)
		}
	}
	return rewritten, err
}

func (d *directory) verifyFile(name string) (damaged bool, err error) {
	file := d.writtenFile(name)
	file.lock <- struct{}{}
	defer func() { <-file.lock }()
	if file.data == nil {
		return false, nil
	}
	matches, err := reread.Matches(d.fs, d.join(name), file.data)
	if matches || errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	if err != nil || d.missingIdentity() != "" {
		return false, err
	}
	return true, d.replace(name, file.data)
}

// writtenFile is a file of the directory, as this process has last written it.
type writtenFile struct {
	// lock is held while the file is written or reread, and guards data, which is nil while its content is not known.
	lock chan struct{}
	data []byte
}

func (d *directory) writtenFile(name string) *writtenFile {
	file, _ := d.written.LoadOrStore(name, &writtenFile{lock: make(chan struct{}, 1)})
	return file.(*writtenFile)
}

// integrityConfig returns what the monitor of the replica needs from the node.
func (c Config) integrityConfig(dir *directory) integrity.Config {
	return integrity.Config{
		Journal: dir.journal, Interval: c.VerifyInterval, BytesPerSecond: c.VerifyBytesPerSecond, NoRepair: c.NoRepair,
		VerifyOwn: dir.verifyFiles, AsideFolder: c.damagedFolder, MakeRoom: c.makeRoom,
	}
}
