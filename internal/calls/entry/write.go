package entry

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
)

// Kinds of a write.
const (
	writeSet = iota
	writeDelete
	writePatch
	writeKey
)

// WriteBytesMax is the maximum size of a write without its key and value. The sum over the writes
// of an entry, each with its whole key, its whole value and WriteBytesMax, is at most BytesMax.
const WriteBytesMax = 1 + 3*binary.MaxVarintLen32

// Write sets or deletes one key.
type Write struct {
	Key     []byte // with its space
	Value   []byte // unused if the key is deleted or there is a patch
	Deleted bool
	Patch   *Patch // if not nil, it makes the value from one in the state
}

// previousKeys holds the previous key of each space. Spaces are letters.
type previousKeys [32][]byte

func (n *previousKeys) of(space byte) []byte {
	if before := n[space%32]; len(before) > 0 && before[0] == space {
		return before
	}
	return nil
}

func (n *previousKeys) set(key []byte) { n[key[0]%32] = key }

// WriteEncoder encodes the writes of one entry. The zero value is ready for use.
type WriteEncoder struct {
	previous    previousKeys
	previousKey []byte // key of the previous write, in any space
}

// Append appends an encoded write to dst. The encoder keeps the key. Afterwards w.Value is the
// encoded value, in the memory of dst or of a key.
func (e *WriteEncoder) Append(dst []byte, w *Write) []byte {
	shared := 1
	for before := e.previous.of(w.Key[0]); shared < min(len(before), len(w.Key)) && before[shared] == w.Key[shared]; {
		shared++
	}
	e.previous.set(w.Key)
	dst = binary.AppendUvarint(append(dst, w.Key[0]), uint64(shared-1))
	dst = appendBytes(dst, w.Key[shared:])
	before := e.previousKey
	e.previousKey = w.Key
	switch {
	case w.Deleted:
		return append(dst, writeDelete)
	case w.Patch != nil:
		return w.Patch.append(binary.AppendUvarint(dst, uint64(w.Patch.Len())<<2|writePatch))
	case len(w.Value) > 0 && len(before) > 0 && bytes.Equal(w.Value, before[1:]):
		w.Value = before[1:]
		return binary.AppendUvarint(dst, uint64(len(w.Value))<<2|writeKey)
	}
	dst = append(binary.AppendUvarint(dst, uint64(len(w.Value))<<2), w.Value...) // writeSet is 0
	w.Value = dst[len(dst)-len(w.Value) : len(dst) : len(dst)]
	return dst
}

func appendBytes(dst, b []byte) []byte {
	return append(binary.AppendUvarint(dst, uint64(len(b))), b...)
}

// WriteDecoder decodes the writes of one entry.
type WriteDecoder struct {
	reader      reader
	previous    previousKeys
	previousKey []byte
	// bytes is the size of the decoded writes so far. It is limited because a few bytes can encode
	// a long key or value.
	bytes uint64
	// Keys is the memory of all keys. It can be reused once they are not needed any more.
	Keys []byte
	// skimming is set if each key overwrites the previous one of its space.
	skimming bool
}

// SkimWrites returns a decoder that needs next to no memory. Its keys are valid until the next one is decoded, and of
// its values only the lengths are right.
func SkimWrites(writes []byte) *WriteDecoder {
	return &WriteDecoder{reader: reader{data: writes}, skimming: true}
}

// NewWriteDecoder returns a decoder for writes. Values share the memory of writes; keys are put
// into keys, as far as they fit.
func NewWriteDecoder(writes, keys []byte) *WriteDecoder {
	return &WriteDecoder{reader: reader{data: writes}, Keys: keys[:0]}
}

// Next decodes the next write. It returns false after the last one or an error.
func (d *WriteDecoder) Next() (w Write, ok bool) {
	r := &d.reader
	if r.err != nil || r.left() == 0 {
		return Write{}, false
	}
	w.Key = d.key()
	what := r.uvarint()
	length := what >> 2
	if d.bytes += uint64(len(w.Key)-1+WriteBytesMax) + length; d.bytes > BytesMax {
		r.fail(fmt.Errorf("the writes of an entry are larger than %d bytes", BytesMax))
	}
	switch what & 3 {
	case writeSet:
		if length > uint64(r.left()) {
			r.fail(errTruncated)
			break
		}
		w.Value = r.bytes(int(length))
	case writeDelete:
		w.Deleted = true
		if length != 0 {
			r.fail(errors.New("a deleted key has a value"))
		}
	case writePatch:
		w.Patch = readPatch(r, length)
	case writeKey:
		if len(d.previousKey) == 0 || length != uint64(len(d.previousKey)-1) {
			r.fail(fmt.Errorf("a value of %d bytes is the previous key, which has %d", length, len(d.previousKey)))
			break
		}
		w.Value = d.previousKey[1:]
	}
	d.previousKey = w.Key
	return w, r.err == nil
}

// key decodes a key.
func (d *WriteDecoder) key() []byte {
	r := &d.reader
	space, shared := r.byte(), r.uvarint()
	rest := r.bytes(r.count(1))
	before := d.previous.of(space)
	if r.err != nil || shared > 0 && shared >= uint64(len(before)) {
		r.fail(errors.New("a key shares more bytes than the previous one has"))
		return nil
	}
	if d.skimming && before != nil {
		key := append(before[:1+shared], rest...)
		d.previous.set(key)
		return key
	}
	from := len(d.Keys)
	d.Keys = append(d.Keys, space)
	if shared > 0 {
		d.Keys = append(d.Keys, before[1:1+shared]...)
	}
	d.Keys = append(d.Keys, rest...)
	key := d.Keys[from:len(d.Keys):len(d.Keys)]
	d.previous.set(key)
	return key
}

// Err returns the first error, nil if there was none.
func (d *WriteDecoder) Err() error { return d.reader.err }
