package kv

import (
	"math"
	"strconv"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/values"
)

// Inc adds to the integer under a key and returns the new value. A missing key starts at 0. An
// error with code quorate.CodeWrongType or quorate.CodeOverflow changes nothing.
type Inc struct {
	Key  Key
	By   *int64 `json:"value" default:"1" doc:"number to add"`
	Text *bool  `doc:"accept a string that holds an integer, as Redis does"`
}

// Validate returns an error if the key is invalid.
func (i Inc) Validate() error { return checkRecord(i.Key) }

// Apply implements quorate.Command.
func (i Inc) Apply(tx *quorate.Tx) (int64, error) {
	if err := bridge.Refusal(tx, i.Validate()); err != nil {
		return 0, err
	}
	value, found, err := readString(tx, i.Key)
	if err != nil {
		return 0, err
	}
	if isSet(i.Text) && value.Kind() == values.KindBytes {
		value = number(value.Text())
	}
	if found && value.Kind() != values.KindInt {
		return 0, quorate.Errorf(quorate.CodeWrongType, "key %.64q holds a %s, not an integer", string(i.Key), value.Kind())
	}
	was, by := value.Int(), int64(1)
	if i.By != nil { // it may be nil if another command calls Apply
		by = *i.By
	}
	if by > 0 && was > math.MaxInt64-by || by < 0 && was < math.MinInt64-by {
		return 0, quorate.Errorf(quorate.CodeOverflow, "the sum of %d and %d does not fit a 64-bit integer", was, by)
	}
	storeKeepExpiry(tx, i.Key, values.Int(was+by))
	return was + by, nil
}

// number converts text to a value: an integer if text is its canonical decimal form, otherwise a
// string.
func number(text string) quorate.Value {
	const digitsMax = len("-9223372036854775808")
	if len(text) > digitsMax {
		return values.Bytes(text)
	}
	n, err := strconv.ParseInt(text, 10, 64)
	if err != nil || strconv.FormatInt(n, 10) != text {
		return values.Bytes(text)
	}
	return values.Int(n)
}

// IncFloat adds to the number under a key, which may have a fraction, and returns the new value: an
// integer if it is whole, otherwise a string of at most 17 decimals. A missing key starts at 0. It
// computes as Redis does on amd64, with 64 bits of precision. An error with code
// quorate.CodeWrongType or quorate.CodeOverflow changes nothing.
type IncFloat struct {
	Key Key
	By  Number `json:"value" doc:"number to add"`
}

// Validate returns an error if the key or the number is invalid.
func (i IncFloat) Validate() error {
	if err := i.By.Validate(); err != nil {
		return err
	}
	return checkRecord(i.Key)
}

// Apply implements quorate.Command.
func (i IncFloat) Apply(tx *quorate.Tx) (quorate.Value, error) {
	if err := bridge.Refusal(tx, i.Validate()); err != nil {
		return quorate.Value{}, err
	}
	value, found, err := readString(tx, i.Key)
	if err != nil {
		return quorate.Value{}, err
	}
	if !found {
		value = values.Int(0)
	}
	was := Number(value.String())
	if was.Validate() != nil {
		return quorate.Value{}, quorate.Errorf(quorate.CodeWrongType, "key %.64q holds a string that is not a number", string(i.Key))
	}
	sum, ok := was.Add(i.By)
	if !ok {
		return quorate.Value{}, quorate.Errorf(quorate.CodeOverflow, "the sum is not finite")
	}
	value = number(string(sum))
	storeKeepExpiry(tx, i.Key, value)
	return value, nil
}
