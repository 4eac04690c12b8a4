package disk

import (
	"bytes"
	"errors"
	"log/slog"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/quorate/quorate/internal/storage"
)

// RowChange writes a wrong version of a stored record.
type RowChange func(batch *storage.Batch, key, value []byte)

// FlipValue returns the change that flips one bit of a value, at an offset from the beginning of a text in it.
func FlipValue(text []byte, offset int) RowChange {
	return func(batch *storage.Batch, key, value []byte) {
		value[bytes.Index(value, text)+offset] ^= 1
		batch.Set(storage.Data, key, value)
	}
}

// LoseRow is the change that deletes a record.
func LoseRow(batch *storage.Batch, key, _ []byte) { batch.Delete(storage.Data, key) }

// AddRow is the change that copies a record to the next key.
func AddRow(batch *storage.Batch, key, value []byte) {
	key[len(key)-1]++
	batch.Set(storage.Data, key, value)
}

// ChangeRow changes the first record whose value contains a text, in the state of a stopped node. All checksums stay valid, as
// when bad memory changes a row before it reaches the disk. It reports whether there is such a record.
func ChangeRow(fs vfs.FS, folder string, text []byte, change RowChange) (found bool, err error) {
	store, err := storage.Open(storage.Options{FS: fs, Dir: folder, Log: slog.New(slog.DiscardHandler)})
	if err != nil {
		return false, err
	}
	view := store.View()
	batch := view.Begin()
	for key, value := range view.Scan(nil, nil) {
		if found = bytes.Contains(value, text); found {
			change(batch, bytes.Clone(key), bytes.Clone(value))
			break
		}
	}
	batch.Accept()
	err = batch.Commit(store.Meta())
	view.Release()
	return found, errors.Join(err, store.Flush(), store.Close())
}

// CountRows counts the records whose value contains a text, in the states on a disk. States that were set aside do not count.
func CountRows(fs *vfs.MemFS, text []byte) (count int) {
	copied := CopyOf(fs)
	for _, folder := range StateFolders(copied) {
		store, err := storage.Open(storage.Options{FS: copied, Dir: folder, Log: slog.New(slog.DiscardHandler)})
		if err != nil {
			continue // it is being received
		}
		view := store.View()
		for _, value := range view.Scan(nil, nil) {
			if bytes.Contains(value, text) {
				count++
			}
		}
		view.Release()
		_ = store.Close() // it is a copy
	}
	return count
}
