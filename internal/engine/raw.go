package engine

import (
	"bytes"

	"github.com/quorate/quorate/internal/acl"
)

// RawPrefix begins the state key of each raw key. Package bridge describes them.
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
