package kv

import (
	"github.com/quorate/quorate"
)

// Key names a value: 1 to KeyBytesMax bytes. In JSON it is a string or a 64-bit integer, which is
// the same key as the string of its digits: 7, 7.0 and "7" are one key, and "7.0" is another.
type Key string

// KeyBytesMax is the maximum length of a Key. It leaves room for the table name, which prefixes the
// key in the state.
const KeyBytesMax = quorate.KeyBytesMax - len(tableName) - 1

// UnmarshalJSON accepts the same as quorate.Value: an integer from -2^63 to 2^63-1, a string, or
// {"base64":"…"} for bytes that are not UTF-8.
func (k *Key) UnmarshalJSON(raw []byte) error {
	var v quorate.Value
	if err := v.UnmarshalJSON(raw); err != nil {
		return err
	}
	*k = Key(v.String())
	return nil
}

// JSONSchema describes what UnmarshalJSON accepts.
func (Key) JSONSchema() string {
	return `{"anyOf":[{"type":"integer","minimum":-9223372036854775808,"maximum":9223372036854775807},{"type":"string"},` +
		`{"type":"object","properties":{"base64":{"type":"string","contentEncoding":"base64",` +
		`"pattern":"^(?:[A-Za-z0-9+/]{4})*(?:[A-Za-z0-9+/]{2}[AEIMQUYcgkosw048]=|[A-Za-z0-9+/][AQgw]==)?$"}},"required":["base64"],"additionalProperties":false}]}`
}

func (k Key) check() error {
	switch {
	case k == "":
		return quorate.Errorf(quorate.CodeInvalid, "the key is empty")
	case len(k) > KeyBytesMax:
		return quorate.Errorf(quorate.CodeTooLarge, "a key of %d bytes is over the limit of %d", len(k), KeyBytesMax)
	}
	return nil
}
