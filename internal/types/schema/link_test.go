package schema_test

import (
	"bytes"
	"fmt"
	"maps"
	"os"
	"slices"
	"testing"

	"github.com/quorate/quorate/internal/test/inmem"
	"github.com/quorate/quorate/internal/types/codec"
	"github.com/quorate/quorate/internal/types/schema"
	"github.com/quorate/quorate/internal/types/shape"
)

// The golden file has both kinds of links, an omitted table and a failure.
func TestNotes_GoldenFile(t *testing.T) {
	state, table := make(inmem.State), shape.Table{Version: 1, Key: of(""), Row: of("")}
	lead(t, state, &shape.Schema{Tables: map[string]shape.Table{"old": table, "omitted": table}})
	state.Set([]byte("omitted\x00a"), []byte{codec.RowVersion})
	renamed := table
	renamed.Retired, renamed.Renamed, renamed.MovedTo = true, true, "new"
	release := &shape.Schema{Tables: map[string]shape.Table{"old": renamed, "new": table}}
	lead(t, state, release)
	if err := schema.Begin(state, release); err != nil {
		t.Fatal(err)
	}
	schema.Link(state, []byte("from\x00a"), []byte("to\x00b"))
	schema.StoreFailure(state, &schema.Failure{Term: 3, Release: []byte{1}, Rows: []schema.FailedRow{{Key: []byte("t\x00a"), Reason: "why"}}, Complete: true, Hung: true})
	var got bytes.Buffer
	for _, key := range slices.Sorted(maps.Keys(state)) {
		fmt.Fprintf(&got, "%+q %q\n", key, state[key].Value)
	}
	if want, err := os.ReadFile("testdata/notes-1.txt"); err != nil || !bytes.Equal(got.Bytes(), want) {
		t.Errorf("the state differs from the golden file (%v):\n%s", err, &got)
	}
	if schema.LoadFailure(state, 3) == nil || schema.LoadFailure(state, 4) != nil {
		t.Error("the failure is not valid in exactly its term")
	}
}
