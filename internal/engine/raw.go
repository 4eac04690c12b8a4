package engine

import "bytes"

// RawPrefix begins the state key of each raw key. Package internal describes them.
const RawPrefix = "\x00raw\x00"

// RawPrefixBytes is the length of RawPrefix, as an untyped constant.
const RawPrefixBytes = 5

const _ = uint(RawPrefixBytes - len(RawPrefix))

// CountedKeyBytes returns how many bytes of a state key count toward quorate.KeyBytesMax: all but
// RawPrefix.
func CountedKeyBytes(key []byte) int { return len(bytes.TrimPrefix(key, []byte(RawPrefix))) }
