package kv

import (
	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/core"
	"github.com/quorate/quorate/values"
)

// Append appends to the text of a value and returns its new length. The value becomes a string. For
// a missing key, it stores the given value as it is.
type Append struct {
	Key   Key
	Value quorate.Value
}

// Validate returns an error if the key or the value is invalid.
func (a Append) Validate() error { return checkRecord(a.Key, a.Value) }

// Apply implements quorate.Command.
func (a Append) Apply(tx *quorate.Tx) (int64, error) {
	if err := bridge.Refusal(tx, a.Validate()); err != nil {
		return 0, err
	}
	value, found, err := readString(tx, a.Key)
	if err != nil {
		return 0, err
	}
	if !found {
		store(tx, a.Key, a.Value)
		return int64(len(a.Value.String())), nil
	}
	text := value.String() + a.Value.String()
	if err := checkText(len(text), sizeLimit(tx)); err != nil {
		return 0, err
	}
	storeKeepExpiry(tx, a.Key, values.Bytes(text))
	return int64(len(text)), nil
}

// SetRange overwrites the text of a value starting at an offset and returns its new length. The
// value becomes a string, and a gap before the offset is filled with zero bytes. An empty Value
// changes nothing.
type SetRange struct {
	Key    Key
	Offset int64
	Value  []byte
}

// Validate returns an error if the key is invalid or the offset negative.
func (s SetRange) Validate() error {
	if s.Offset < 0 {
		return quorate.Errorf(quorate.CodeInvalid, "an offset of %d is negative", s.Offset)
	}
	return checkRecord(s.Key)
}

// Apply implements quorate.Command.
func (s SetRange) Apply(tx *quorate.Tx) (int64, error) {
	if err := bridge.Refusal(tx, s.Validate()); err != nil {
		return 0, err
	}
	value, _, err := readString(tx, s.Key)
	if err != nil {
		return 0, err
	}
	text := value.String()
	if len(s.Value) == 0 {
		return int64(len(text)), nil
	}
	if limit := sizeLimit(tx); s.Offset > int64(limit) {
		return 0, checkText(limit+1, limit)
	}
	end := int(s.Offset) + len(s.Value)
	if err := checkText(end, sizeLimit(tx)); err != nil {
		return 0, err
	}
	written := make([]byte, max(end, len(text)))
	copy(written, text)
	copy(written[s.Offset:], s.Value)
	storeKeepExpiry(tx, s.Key, values.Bytes(written))
	return int64(len(written)), nil
}

// checkText returns an error if a string is too long.
func checkText(length, limit int) error {
	if length > limit {
		return quorate.Errorf(quorate.CodeTooLarge, "the string would be longer than the limit of %d bytes%s", limit, core.SizeAdviceFor(limit))
	}
	return nil
}

func sizeLimit(tx *quorate.Tx) int { return bridge.ServiceOf(&tx.View).SizeLimit() }
