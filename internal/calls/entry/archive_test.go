package entry_test

import (
	"bytes"
	"io"
	"reflect"
	"testing"

	"github.com/quorate/quorate/internal/calls/entry"
)

// Records can be joined, and end after any of them. No part of one and none with a flipped bit is valid.
func TestReadArchived(t *testing.T) {
	one, two := entry.Archived{Index: 7, Term: 2, Data: []byte("data")}, entry.Archived{Index: 8, Term: 3, Data: []byte{}}
	first := one.Append(nil)
	golden := "\x01\x07\x00\x00\x00\x00\x00\x00\x00\x02\x00\x00\x00\x00\x00\x00\x00\x04\x00\x00\x00data"
	if string(first[:len(first)-4]) != golden {
		t.Errorf("the record is %x", first)
	}
	log := bytes.NewReader(two.Append(first))
	for _, want := range []entry.Archived{one, two} {
		if got, err := entry.ReadArchived(log); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("got %+v, want %+v (%v)", got, want, err)
		}
	}
	if _, err := entry.ReadArchived(log); err != io.EOF {
		t.Errorf("at the end: %v", err)
	}
	for length := 1; length < len(first); length++ {
		if _, err := entry.ReadArchived(bytes.NewReader(first[:length])); err == nil || err == io.EOF {
			t.Errorf("the first %d of %d bytes: %v", length, len(first), err)
		}
	}
	for bit := range 8 * len(first) {
		damaged := bytes.Clone(first)
		damaged[bit/8] ^= 1 << (bit % 8)
		if got, err := entry.ReadArchived(bytes.NewReader(damaged)); err == nil {
			t.Errorf("with bit %d flipped it is %+v", bit, got)
		}
	}
}
