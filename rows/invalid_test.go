package rows_test

import (
	"bytes"
	"os"
	"testing"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/kv"
	"github.com/quorate/quorate/node"
	"github.com/quorate/quorate/rows"
)

// Rows of release v0.4.0 with an empty key, unsupported values and duplicates are restored and reported. New ones are refused.
func TestRestore_RowsThatPutRefuses(t *testing.T) {
	golden, err := os.ReadFile("../node/testdata/rows-v0.4.0.json")
	if err != nil {
		t.Fatal(err)
	}
	users := quorate.NewTable[int64, string]("users")
	email := quorate.NewUniqueIndex(users, "email", func(_ int64, email string) (string, bool) { return email, true })
	onEachRole(t, quorate.Define("app", kv.Service, email), func(f fixture) {
		f.must(f.put(keyOf("users", "9"), `"z"`)) // so the restore is not what records the table
		time.Sleep(time.Second)
		report, err := f.editor().Restore(f.Context(), "", bytes.NewReader(golden), rows.RestoreOptions{})
		f.must(err)
		if report.Restored != 14 || report.Invalid != 7+5 {
			f.Errorf("the report is %+v", report)
		}
		f.contains(report.Warnings, `row "" of table "kv": the key is empty`)
		f.contains(report.Warnings, `row 0 of table "users": another row has the same key`)
		f.contains(f.get(keyOf("kv", `"bool"`)), "stored_row")
		wantIndex(f, email, "map[0:a 1:b 2:a 3:c 4:b 5:b 9:z]")
		time.Sleep(time.Second)
		findings := func() []node.Finding { return f.node().Node().Status(f.Context()).Findings }
		f.contains(findings(), "duplicate_keys users email 3 ")
		f.contains(findings(), "invalid_rows kv")

		f.contains(f.put(keyOf("users", "6"), `"a"`), "unique index")
		f.contains(f.put(keyOf("kv", `""`), `{"value":2}`), "the key is empty")
		f.contains(f.put(keyOf("kv.1", `""`), `{"value":2}`), "the key is empty")
		f.contains(f.restore(`{"table":"users","key":6,"row":"c"} {"table":"users","key":7,"row":"d"}`, true), "unique index")

		for _, key := range []rows.Key{keyOf("kv", `""`), keyOf("users", "0"), keyOf("users", "1"), keyOf("users", "4")} {
			f.must(errorOf(f.editor().Delete(f.Context(), "", key)))
		}
		time.Sleep(time.Minute)
		if got := findings(); got != nil {
			f.Errorf("after the repair the findings are %v", got)
		}

		f.contains(f.restore(`{"table":"kv.2","key":"","row":{"value":1}}`, false), "the key is empty")
		time.Sleep(time.Second)
		f.contains(findings(), "invalid_rows kv.2")
	})
}
