package statemachine

import (
	"encoding/binary"
	"testing"

	"github.com/quorate/quorate/internal/test/testkit"
)

// The limit covers the memory of entries and keys, not only the bytes in them.
func TestRecentKeys_Add_IsBounded(t *testing.T) {
	testkit.Long(t)
	never := func([]byte) bool { return false }
	var c recentKeys
	for revision := range uint64(1_000_000) {
		c.add(revision+1, nil) // an entry without writes, such as SET NX of an existing key
	}
	if len(c.entries) != 0 || c.anyAfter(0, never) {
		t.Errorf("%d entries without keys are kept", len(c.entries))
	}
	for revision := range uint64(1_000_000) {
		c.add(revision+1, append(binary.AppendUvarint(nil, 1), 'k'))
	}
	if most := recentKeysBytesMax / keyOverheadBytes; len(c.entries) > most || len(c.entries) < most/2 {
		t.Errorf("%d entries of one key are kept, want up to %d", len(c.entries), most)
	}
	if !c.anyAfter(0, never) || c.anyAfter(999_999, never) {
		t.Error("a dropped entry counts as unchanged, or a kept one as changed")
	}
}
