package v010_test

import (
	"bytes"
	"fmt"
	"testing"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/migrate/v010"
	"github.com/quorate/quorate/quoratetest"
)

var blobs = quorate.NewTable[[]byte, []byte]("blobs")

// MoveRaw moves a batch of raw keys into blobs, and returns whether more are left.
type MoveRaw struct{}

func (MoveRaw) Apply(tx *quorate.Tx) (more bool, _ error) {
	keys, size := 0, 0
	for key, value := range v010.Scan(tx, nil, nil) {
		if keys == 1000 || size >= 4<<20 { // far below the limits of a transaction
			return true, nil
		}
		blobs.PutWithExpiry(tx, key, value, v010.Expiry(tx, key))
		v010.Delete(tx, key)
		keys, size = keys+1, size+len(value)
	}
	return false, nil
}

// The manual shows this command.
func TestMoveRaw(t *testing.T) {
	db := quoratetest.NewLocal(t, quorate.Define("shop", blobs, quorate.Write[MoveRaw]("MOVERAW", "")))
	update := func(fn func(tx *quorate.Tx)) {
		t.Helper()
		if err := db.Update(t.Context(), func(tx *quorate.Tx) error { fn(tx); return nil }); err != nil {
			t.Fatal(err)
		}
	}
	want := map[string][]byte{"\x00\xff": {}, "brief": []byte("gone in an hour")}
	for i := range 1500 {
		want[fmt.Sprint("small ", i)] = fmt.Append(nil, i)
	}
	for i := range 20 { // more than one transaction may write
		want[fmt.Sprint("large ", i)] = bytes.Repeat([]byte{byte(i)}, quorate.RowBytesMax-100)
	}
	var expiry time.Time
	for key, value := range want {
		update(func(tx *quorate.Tx) { v010.Set(tx, []byte(key), value) })
	}
	update(func(tx *quorate.Tx) {
		expiry = tx.Now().Add(time.Hour)
		v010.SetExpiry(tx, []byte("brief"), expiry)
	})

	for more := true; more; {
		var err error
		if more, err = quorate.Do(t.Context(), db, MoveRaw{}); err != nil {
			t.Fatal(err)
		}
	}

	update(func(tx *quorate.Tx) {
		for key := range v010.Scan(tx, nil, nil) {
			t.Errorf("the raw key %q is left", key)
		}
		for key, value := range want {
			if got, found := blobs.Get(tx, []byte(key)); !found || !bytes.Equal(got, value) {
				t.Errorf("row %q is %.20q, %t", key, got, found)
			}
		}
	})
	db.Advance(time.Hour)
	update(func(tx *quorate.Tx) {
		_, brief := blobs.Get(tx, []byte("brief"))
		if _, other := blobs.Get(tx, []byte("small 0")); brief || !other {
			t.Errorf("an hour later, the key with an expiry exists: %t, and another key: %t", brief, other)
		}
	})
}
