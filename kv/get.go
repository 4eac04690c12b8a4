package kv

import (
	"github.com/quorate/quorate"
	"github.com/quorate/quorate/values"
)

// Get returns the value of a key, or an error with code quorate.CodeNotFound. For a collection that
// takes more than 4 MiB of memory the error has code quorate.CodeWrongType, and its Value is the type.
type Get struct{ Key Key }

// Validate returns an error if the key is invalid.
func (g Get) Validate() error { return checkRecord(g.Key) }

// Read implements quorate.Query.
func (g Get) Read(view *quorate.View) (quorate.Value, error) {
	value, found := read(view, g.Key)
	if !found {
		return quorate.Value{}, notFound(g.Key)
	}
	result := shown(view, value)
	if isTooLarge(result) {
		t := TypeOf(value)
		err := quorate.Errorf(quorate.CodeWrongType, "key %.64q holds a %s that is too large to return in one reply: read parts of it with REDIS_RO", string(g.Key), t)
		err.Value = values.Bytes(t)
		return quorate.Value{}, err
	}
	return result, nil
}

// MGet returns the values of keys. The value of a missing key is of kind None, and a collection for which
// Get fails is a marker such as {"omitted":{"type":"list"}}, as in Watch.
type MGet struct{ Keys []Key }

// resultBytesMax bounds the text of one result. It is the limit for the writes of one command.
const resultBytesMax = quorate.TxBytesMax

// Validate returns an error if a key is invalid.
func (m MGet) Validate() error { return checkKeys(m.Keys) }

// Read implements quorate.Query.
func (m MGet) Read(view *quorate.View) ([]quorate.Value, error) {
	values, size := make([]quorate.Value, len(m.Keys)), 0
	for i, key := range m.Keys {
		value, _ := read(view, key)
		values[i] = shown(view, value)
		if size += sizeOf(values[i]); size > resultBytesMax {
			return nil, quorate.Errorf(quorate.CodeTooLarge, "the values have more than %d bytes in total", resultBytesMax)
		}
	}
	return values, nil
}

// Exists returns how many of the keys exist. Duplicates count.
type Exists struct{ Keys []Key }

// Validate returns an error if a key is invalid.
func (e Exists) Validate() error { return checkKeys(e.Keys) }

// Read implements quorate.Query.
func (e Exists) Read(view *quorate.View) (int64, error) {
	var count int64
	for _, key := range e.Keys {
		if _, found := records(view).Get(view, key); found {
			count++
		}
	}
	return count, nil
}

// Length returns the length of the text of a value in bytes, 0 for a missing key.
type Length struct{ Key Key }

// Validate returns an error if the key is invalid.
func (l Length) Validate() error { return checkRecord(l.Key) }

// Read implements quorate.Query.
func (l Length) Read(view *quorate.View) (int64, error) {
	value, _, err := readString(view, l.Key)
	return int64(len(value.String())), err
}

// Range returns the bytes of the text of a value from Start to End inclusive. A negative position
// counts from the end: -1 is the last byte. Positions outside the text are ignored, and a missing
// key has an empty text.
type Range struct {
	Key   Key
	Start int64 `doc:"first byte"`
	End   int64 `doc:"last byte"`
}

// Validate returns an error if the key is invalid.
func (r Range) Validate() error { return checkRecord(r.Key) }

// Read implements quorate.Query.
func (r Range) Read(view *quorate.View) ([]byte, error) {
	value, _, err := readString(view, r.Key)
	if err != nil {
		return nil, err
	}
	text := value.String()
	// As in Redis, a range of negative positions in the wrong order is empty, even if both are
	// before the text.
	if r.Start < 0 && r.End < 0 && r.Start > r.End {
		return nil, nil
	}
	start, end := position(r.Start, len(text)), min(position(r.End, len(text)), int64(len(text)-1))
	if start > end {
		return nil, nil
	}
	return []byte(text[start : end+1]), nil
}

// position converts a position that may count from the end to one that counts from the start.
func position(p int64, length int) int64 {
	if p < 0 {
		p += int64(length)
	}
	return max(p, 0)
}

// Version returns the revision of the last write to a key, even if the value stayed the same or only the expiry changed. So
// quorate.RevisionInto gives a writer the new version. It is 0 for a missing key. Scan returns versions together with values.
type Version struct{ Key Key }

// Validate returns an error if the key is invalid.
func (v Version) Validate() error { return checkRecord(v.Key) }

// Read implements quorate.Query.
func (v Version) Read(view *quorate.View) (uint64, error) {
	r, _ := records(view).Get(view, v.Key)
	return r.revision(), nil
}
