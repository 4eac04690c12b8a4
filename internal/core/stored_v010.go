package core

import (
	"bytes"
	"math/rand/v2"
	"strings"
	"time"

	"github.com/quorate/quorate/internal/acl"
	"github.com/quorate/quorate/internal/types/args"
	"github.com/quorate/quorate/values"
)

// Stored(v0.6.0): this file has the machinery of package migrate/v010: raw keys, and the replay of a log of release v0.1.0.

// RawPrefix begins the state keys of the hidden table of raw keys. The state key is RawPrefix and the raw key verbatim, and the
// value is verbatim too.
//
//   - No name of a table contains a zero byte, so the table overlaps no other.
//   - The prefix does not count toward quorate.KeyBytesMax, so each key of v0.1.0 fits.
//   - Backups hold raw keys like rows, and exports as stored_key and stored_row of the table "\u0000raw".
//   - A user needs rights for all keys (~*) to use raw keys. They count toward the bytes of such a user.
//   - In v0.1.0, raw access could also reach the rows of tables and of package kv, under
//     undocumented keys. Now it cannot: a raw key such as "kv\x00a" is only a raw key.
const RawPrefix = "\x00raw\x00"

// RawPrefixBytes is the length of RawPrefix, as an untyped constant.
const RawPrefixBytes = 5

const _ = uint(RawPrefixBytes - len(RawPrefix))

// CountedKeyBytes returns how many bytes of a state key count toward quorate.KeyBytesMax: all but
// RawPrefix, or the number of a database, which is shorter. So all databases allow the same keys.
func CountedKeyBytes(key []byte) int {
	if _, rest, ok := acl.CutStateKey(key); ok {
		return len(acl.KeyTable) + 1 + len(rest)
	}
	return len(bytes.TrimPrefix(key, []byte(RawPrefix)))
}

// rawTable holds the raw keys. Its name begins with a zero byte, which no table of a user does.
var rawTable = &Table{name: RawPrefix[:len(RawPrefix)-1], prefix: RawPrefix}

// coversRaw reports whether rights are for all keys, and so for the raw ones. No pattern but *
// covers this key: it is shorter than each row.
func coversRaw(ranges acl.Ranges) bool { return ranges.Contain([]byte{1}) }

// rawKey returns the key of the state for a raw key. It checks the rights, and the length of a key
// that is to be written.
func (h *Handle) rawKey(key []byte, to access) []byte {
	switch u := h.at.User; {
	case u != nil && to == toRead && !coversRaw(u.Readable):
		h.fail(Errorf(CodeForbidden, "user %s has no permissions to read raw keys: that needs %%R~*", u.Name))
	case u != nil && to == toWrite && !coversRaw(u.Writable):
		h.fail(Errorf(CodeForbidden, "user %s has no permissions to write raw keys: that needs %%W~*", u.Name))
	case to == toWrite && len(key) == 0:
		h.fail(Errorf(CodeInvalid, "a key must not be empty"))
	case to == toWrite && len(key) > KeyBytesMax:
		h.fail(Errorf(CodeTooLarge, "a key of %d bytes is over the limit of %d", len(key), KeyBytesMax))
	}
	return append(append(h.alloc(len(RawPrefix)+len(key)), RawPrefix...), key...)
}

// GetRaw returns the value of a raw key, and whether it exists.
func (h *Handle) GetRaw(key []byte) (value []byte, found bool) {
	h.use(func() {
		stateKey := h.rawKey(key, toRead)
		value, found = h.get(stateKey)
		h.noteInput(stateKey, value)
	})
	return value, found
}

// RawExpiry returns when a raw key expires; zero if it never does, or does not exist.
func (h *Handle) RawExpiry(key []byte) (expiry time.Time) {
	h.use(func() { expiry = h.fromWall(h.expiry(h.rawKey(key, toRead))) })
	return expiry
}

// SetRaw stores a value under a raw key, with an expiry unless that is zero.
func (h *Handle) SetRaw(key, value []byte, expiry time.Time) {
	h.use(func() { h.setWithExpiry(h.rawKey(key, toWrite), value, h.toWall(expiry)) })
}

// ReplaceRaw stores a value under a raw key, and keeps its expiry.
func (h *Handle) ReplaceRaw(key, value []byte) {
	h.use(func() { h.replace(h.rawKey(key, toWrite), value) })
}

// SetRawExpiry changes when a raw key expires, and reports whether it exists.
func (h *Handle) SetRawExpiry(key []byte, expiry time.Time) (found bool) {
	h.use(func() {
		var value []byte
		if value, found = h.get(h.rawKey(key, toRead)); found {
			h.noteInput(h.rawKey(key, toRead), value)
			h.setWithExpiry(h.rawKey(key, toWrite), value, h.toWall(expiry))
		}
	})
	return found
}

// DeleteRaw deletes a raw key if it exists.
func (h *Handle) DeleteRaw(key []byte) {
	h.use(func() { h.delete(h.rawKey(key, toWrite)) })
}

// ScanRaw is ScanState for raw keys that have not expired. A nil end means no upper bound.
func (h *Handle) ScanRaw(start, end []byte) (rows Scan) {
	h.use(func() {
		within := prefixRange(rawTable.prefix)
		within.raiseStart(h.rawKey(start, toRead))
		if end != nil {
			within.lowerEnd(h.rawKey(end, toRead))
		}
		rows.view = h
		if !within.empty() {
			rows = h.scanBytes(func(yield func(key, value []byte) bool) {
				h.unexpired(h.state.Scan(within.start, within.end))(yield)
			}, len(rawTable.prefix))
		}
	})
	return rows
}

// replay is the position of a call in a log of release v0.1.0.
type replay struct{ index, seed uint64 }

// Replayed returns a copy of an operation that runs as it did in a log of release v0.1.0, so other calls pay nothing for replays.
// seed is the seed in the header of the entry plus the position of the call in it. In the call and in those that it runs, Rand draws
// the old numbers, and Index returns index.
func (o *Operation) Replayed(index, seed uint64) *Operation {
	own := *o
	own.run = func(h *Handle, list [][]byte) (values.Value, error) {
		h.replay = &replay{index, seed}
		return o.run(h, list)
	}
	return &own
}

// Index is v010.Index.
func (h *Handle) Index() uint64 {
	if h.replay != nil {
		return h.replay.index
	}
	return h.at.Revision
}

// Rand is v010.Rand.
func (h *Handle) Rand() *rand.Rand {
	h.mu.Lock()
	defer h.mu.Unlock()
	switch {
	case h.rand != nil:
	case h.replay != nil:
		h.rand = rand.New(rand.NewPCG(h.replay.seed, h.replay.index))
	default:
		h.rand = rand.New(rand.NewPCG(rand.Uint64(), rand.Uint64()))
	}
	return h.rand
}

// CallByType is v010.Call.
func (h *Handle) CallByType(operation any) (values.Value, error) {
	value, err := StructValue(operation)
	if err != nil {
		return values.Value{}, err
	}
	call := args.Call{Name: strings.ToUpper(value.Type().Name())}
	codec, err := args.CodecOf(value.Type())
	if err == nil {
		call.Args, err = codec.FromStruct(value)
	}
	if err != nil {
		return values.Value{}, ArgsError(err)
	}
	if err := h.descend(call.Name, callDepthMax); err != nil {
		return values.Value{}, err
	}
	defer h.ascend()
	if op := h.service.OperationOfType(value.Type()); op != nil {
		call.Name = op.name
	}
	return h.Call(call)
}

// noteReplayed tells the state of a replay that a table is used.
func (h *Handle) noteReplayed(t *Table) {
	if state, ok := h.state.(ReplayState); ok {
		state.Opened(t.name, t.counters)
	}
}

// ReplayState is the state below a call that is replayed from a log of release v0.1.0.
type ReplayState interface {
	State
	// Opened is called when the call uses another table than before.
	Opened(table string, counters bool)
	// Failed is called with each error of a table, even if the call handles it.
	Failed(error)
}
