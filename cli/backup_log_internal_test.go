package cli

import (
	"strings"
	"testing"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/backup"
	"github.com/quorate/quorate/internal/core"
	"github.com/quorate/quorate/kv"
)

func TestDescribeEntry_KeysAsRowsTakesThem(t *testing.T) {
	service := quorate.Define("shop", kv.Service, quorate.NewTable[int64, string]("orders"))
	for _, c := range [][2]string{{"orders", "-42"}, {"kv", `"a b"`}, {"kv.3", `"\u202e\u009b"`}, {"kv", `"12"`}} {
		table, key := c[0], c[1]
		row, err := core.DecodeLine((*core.Service)(service), []byte(`{"table":"`+table+`","key":`+key+`}`), 0)
		if err != nil {
			t.Fatal(err)
		}
		change := backup.Change{Action: backup.ActionSet, Table: table, Key: row.Key[len(table)+1:]}
		if got := describeEntry(service, backup.Entry{Changes: []backup.Change{change}}); !strings.HasSuffix(got, "set "+table+" "+key) {
			t.Errorf("the key %s is shown as %q", key, got)
		}
	}
}
