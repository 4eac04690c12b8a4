package node_test

import (
	"bytes"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/migrate/v010"
	"github.com/quorate/quorate/node"
)

var oldCounts = quorate.NewCounters[string]("old counts")

// oldSet writes a raw key for an hour, a row, and a row of a table that is made on the spot.
type oldSet struct{ Key, Value []byte }

func (s oldSet) Apply(tx *quorate.Tx) (int64, error) {
	v010.SetUntil(tx, s.Key, s.Value, tx.Now().Add(time.Hour))
	quorate.NewCounters[string]("ambiguous").Add(tx, "k", 1)
	quorate.NewCounters[time.Time]("ambiguous")
	return oldCounts.Add(tx, "sets", 1), nil
}

type oldGet struct{ Key []byte }

func (g oldGet) Read(view *quorate.View) ([]byte, error) {
	value, _ := v010.Get(view, g.Key)
	return value, nil
}

// oldService is a service that was converted from release v0.1.0: it has raw keys, and lists no tables.
var oldService = quorate.Define("old", quorate.Write[oldSet]("SET", ""), quorate.Read[oldGet]("GET", ""))

// The longest raw key and the rows of unlisted tables survive a backup and an export.
func TestRestore_RawKeysAndUnlistedTables(t *testing.T) {
	testkit.Long(t)
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 1)
		defer c.close()
		c.service = oldService
		c.start(0)
		c.ready()
		key := bytes.Repeat([]byte{0xff}, quorate.KeyBytesMax)
		if _, err := quorate.Do(t.Context(), c.nodes[0], oldSet{key, []byte("v")}); err != nil {
			t.Fatal(err)
		}
		backup := c.mustBackup(0)
		rows := exportRows(t, oldService, backup)
		for _, want := range []string{
			`{"table":"\u0000raw","stored_key":"////`, `"stored_row":"dg==","expires":"2000-01-01T01:`,
			`{"table":"old counts","key":"sets","row":1}`, `{"table":"ambiguous","stored_key":"aw==","stored_row":"AQI="}`,
		} {
			if !strings.Contains(rows, want) {
				t.Errorf("there is no %s", want)
			}
		}
		_, want, _ := strings.Cut(rows, "\n")
		for _, from := range []string{string(backup), rows} {
			c.stop(0)
			c.disks[0] = vfs.NewMem()
			if _, err := node.Restore(oldService, c.config(0), strings.NewReader(from)); err != nil {
				t.Fatal(err)
			}
			c.start(0)
			c.ready()
			value, err := quorate.Ask(t.Context(), c.nodes[0], oldGet{key})
			if _, got, _ := strings.Cut(exportRows(t, oldService, c.mustBackup(0)), "\n"); string(value) != "v" || got != want {
				t.Errorf("the key holds %q, %v, and the rows are\n%s", value, err, got)
			}
		}
	})
}
