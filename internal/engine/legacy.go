package engine

import (
	"bytes"

	"github.com/quorate/quorate/internal/acl"
)

// RawPrefix begins the state key of each raw key. Package legacy describes them.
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

// ReplayState is the state below a call that is replayed from a log of release v0.1.0.
type ReplayState interface {
	State
	// Opened is called when the call uses another table than before.
	Opened(table string, counters bool)
	// Failed is called with each error of a table, even if the call handles it.
	Failed(error)
}
