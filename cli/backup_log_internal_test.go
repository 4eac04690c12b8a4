package cli

import (
	"fmt"
	"strings"
	"testing"
	"time"
	"unicode"

	"pgregory.net/rapid"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/backup"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/core"
	"github.com/quorate/quorate/internal/rowtool"
	"github.com/quorate/quorate/internal/test/seeds"
	"github.com/quorate/quorate/kv"
	"github.com/quorate/quorate/lease"
)

func TestDescribeEntry_KeysAsRowsTakesThem(t *testing.T) {
	service := quorate.Define("shop", kv.Service, quorate.NewTable[int64, string]("orders"))
	for _, c := range [][2]string{{"orders", "-42"}, {"kv", `"a b"`}, {"kv.3", `"\u202e\u009b"`}, {"kv", `"12"`}} {
		table, key := c[0], c[1]
		row, err := rowtool.DecodeLine(bridge.Service(service), []byte(`{"table":"`+table+`","key":`+key+`}`), 0)
		if err != nil {
			t.Fatal(err)
		}
		change := backup.Change{Action: backup.ActionSet, Table: table, Key: row.Key[len(table)+1:]}
		if got := describeEntry(service, backup.Entry{Changes: []backup.Change{change}}); !strings.HasSuffix(got, "set "+table+" "+key) {
			t.Errorf("the key %s is shown as %q", key, got)
		}
	}
}

// Any key of the state can be printed, under any name of a table, and stays one line of text.
func TestDescribeEntry_AnyKey(t *testing.T) {
	type pair struct {
		Name string
		At   time.Time
	}
	pairs := quorate.NewTable[pair, string]("pairs")
	byRow := quorate.NewUniqueIndex(pairs, "row", func(_ pair, row string) (string, bool) { return row, true })
	services := []*quorate.Service{quorate.Define("shop", kv.Service, pairs, byRow, quorate.Drop("gone")), quorate.Define("bare")}
	tables := rapid.OneOf(rapid.String(), rapid.SampledFrom([]string{
		"", "kv", "kv.3", "pairs", "gone", "\x00raw", "\x00ix/epairs", "a\nb", strings.Repeat("t", 65),
	}))
	keys := rapid.OneOf(rapid.SliceOf(rapid.Byte()), rapid.SampledFrom([][]byte{[]byte("acl/user/ann"), []byte("ix/"), []byte("row"), []byte("row\x00a")}))
	seeds.Check(t, func(t *rapid.T) {
		service, table, key := rapid.SampledFrom(services).Draw(t, "service"), tables.Draw(t, "table"), keys.Draw(t, "key")
		line := describeEntry(service, backup.Entry{Changes: []backup.Change{{Action: backup.ActionSet, Table: table, Key: key}}})
		if strings.ContainsFunc(line, func(r rune) bool { return !unicode.IsPrint(r) }) {
			t.Errorf("the line is %q", line)
		}
		if table == "" && !strings.HasSuffix(line, fmt.Sprintf("set  %q", key)) {
			t.Errorf("a key without a table is shown as %q", line)
		}
		s := bridge.Service(service)
		for _, stateKey := range [][]byte{append([]byte(table+"\x00"), key...), key} {
			for _, text := range []string{
				rowtool.NameRow(s, core.Row{Table: table, Key: stateKey}), core.DescribeKey(s, stateKey),
				rowtool.ShowKey(s, table, stateKey), rowtool.ShowStored(s, table, stateKey, key),
			} {
				if text == "" {
					t.Errorf("the key %q has no text", stateKey)
				}
			}
		}
	})
}

func TestDescribeEntry_ShowsEveryKey(t *testing.T) {
	var entry backup.Entry
	want := "delete"
	for i := range 1000 {
		entry.Changes = append(entry.Changes, backup.Change{Action: backup.ActionDelete, Table: "kv", Key: fmt.Append(nil, "k", i)})
		want += fmt.Sprintf(` kv "k%d"`, i)
	}
	if got := describeEntry(kv.Service, entry); !strings.HasSuffix(got, want) {
		t.Errorf("the line ends with %q", got[len(got)-40:])
	}
}

func TestIsLeaseTable_SparesTheTablesOfUsers(t *testing.T) {
	notes := quorate.NewTable[string, string]("lease.notes")
	withLeases := quorate.Define("rentals", lease.Service, notes)
	without := quorate.Define("rentals", notes, quorate.NewTable[string, string]("lease.sessions"))
	if !isLeaseTable(withLeases, "lease.sessions") {
		t.Error("the sessions of package lease are listed")
	}
	if isLeaseTable(withLeases, "lease.notes") || isLeaseTable(without, "lease.notes") || isLeaseTable(without, "lease.sessions") {
		t.Error("a user's table is hidden")
	}
}
