package kv

import (
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/core"
	"github.com/quorate/quorate/internal/redis/collection"
)

// Delete deletes a key and returns whether it existed.
type Delete struct{ Key Key }

// Validate returns an error if the key is invalid.
func (d Delete) Validate() error { return checkRecord(d.Key) }

// Apply implements quorate.Command.
func (d Delete) Apply(tx *quorate.Tx) (bool, error) {
	if err := bridge.Refusal(tx, d.Validate()); err != nil {
		return false, err
	}
	return remove(tx, d.Key), nil
}

// remove deletes a key and reports whether it existed.
func remove(tx *quorate.Tx, key Key) bool {
	value, found := read(tx, key)
	if found {
		records(tx).Delete(tx, key)
		collection.Clean(tx, value)
	}
	return found
}

// MDelete deletes keys and returns how many existed.
type MDelete struct{ Keys []Key }

// Validate returns an error if a key is invalid.
func (m MDelete) Validate() error { return checkKeys(m.Keys) }

// Apply implements quorate.Command.
func (m MDelete) Apply(tx *quorate.Tx) (int64, error) {
	if err := bridge.Refusal(tx, m.Validate()); err != nil {
		return 0, err
	}
	var count int64
	for _, key := range m.Keys {
		if remove(tx, key) {
			count++
		}
	}
	return count, nil
}

// GetDel deletes a key and returns its value, or an error with code quorate.CodeNotFound.
type GetDel struct{ Key Key }

// Validate returns an error if the key is invalid.
func (g GetDel) Validate() error { return checkRecord(g.Key) }

// Apply implements quorate.Command.
func (g GetDel) Apply(tx *quorate.Tx) (quorate.Value, error) {
	if err := bridge.Refusal(tx, g.Validate()); err != nil {
		return quorate.Value{}, err
	}
	value, found, err := readString(tx, g.Key)
	if err != nil {
		return quorate.Value{}, err
	}
	if !found {
		return quorate.Value{}, notFound(g.Key)
	}
	records(tx).Delete(tx, g.Key)
	return value, nil
}

// Flush deletes keys in order, one batch per command. While More is true, the caller repeats it
// with After set to Next. This deletes every key that exists throughout; a key that is added
// concurrently may remain.
type Flush struct {
	After *Key `doc:"paging cursor, not a prefix: deletes all keys that sort after it"`
}

// Flushed is the result of one Flush.
type Flushed struct {
	Deleted int64
	Next    Key
	More    bool
}

const (
	// flushKeysMax bounds the keys of one Flush: some 16 ms at 8 µs each.
	flushKeysMax = 2_000
	// flushTimeMax bounds how long one Flush delays other commands. On a busy machine large values
	// take far longer, and the command must not reach its timeout.
	flushTimeMax = 50 * time.Millisecond
	// flushBytesMax bounds the size of these keys. A command may write four times as many
	// bytes.
	flushBytesMax = quorate.TxBytesMax / 4
)

// Validate returns an error if After is too long for a key.
func (f Flush) Validate() error {
	if f.After == nil {
		return nil
	}
	return checkLength(*f.After)
}

// Apply implements quorate.Command.
func (f Flush) Apply(tx *quorate.Tx) (Flushed, error) {
	if err := bridge.Refusal(tx, f.Validate()); err != nil {
		return Flushed{}, err
	}
	var from keyRange
	if f.After != nil {
		from.after = *f.After
	}
	return deleteBatch(tx, from, false), nil
}

// deleteBatch deletes the first keys of a range.
func deleteBatch(tx *quorate.Tx, from keyRange, dryRun bool) Flushed {
	var (
		done  Flushed
		bytes int
		began = time.Now()
	)
	// Stored(v0.1.0): a replay must delete the keys that the release did. It had no limit on time, counted their prefix,
	// and left the empty key.
	state, _ := bridge.StateOf(tx)
	_, replays := state.(core.ReplayState)
	for key := range records(tx).Keys(tx, from.bounds()...) {
		if replays && key == "" {
			continue
		}
		if done.Deleted == flushKeysMax || bytes >= flushBytesMax || !replays && done.Deleted > 0 && time.Since(began) > flushTimeMax {
			done.More = true
			break
		}
		if dryRun {
			records(tx).Ref(tx, key) // checks the right to write
		} else {
			records(tx).Delete(tx, key)
		}
		done.Deleted++
		done.Next = key
		bytes += len(key)
		if replays {
			bytes += len(tableName) + 1
		}
	}
	return done
}
