package redis

import (
	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal"
	"github.com/quorate/quorate/internal/acl"
	"github.com/quorate/quorate/internal/codec"
	"github.com/quorate/quorate/internal/collection"
	"github.com/quorate/quorate/kv"
	"github.com/quorate/quorate/values"
)

// keyTable is the table of package kv. Its rows are two Values: the revision of the last write, and the value of
// the key. Commands on large collections use them encoded, and so need no Value of the roots.
var keyTable = internal.ListedTable(kv.Service, acl.KeyTable)

// loadEncoded is kv.Load without decoding the value. It returns nil if the key does not exist.
func loadEncoded(from quorate.Reader, key []byte) []byte {
	row, found := internal.GetEncoded(keyTable, from, key)
	if !found {
		return nil
	}
	if len(row) > 0 && row[0] == codec.RowVersion {
		if value := 1 + codec.ElementBytes(row[1:]); value < len(row) {
			return row[value:]
		}
	}
	return codec.AppendElements(nil, kv.Load(from, kv.Key(key))) // fails with the cause
}

// storeLarge is kv.Store for a large collection.
func storeLarge(tx *quorate.Tx, key []byte, large *collection.Large) {
	revision := codec.AppendElements(append(make([]byte, 0, 16), codec.RowVersion), values.Uint(tx.Revision()))
	internal.ReplaceEncoded(keyTable, tx, key, large.Write(tx, string(key), revision))
}
