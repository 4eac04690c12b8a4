package redis_test

import (
	"encoding/base64"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/acl"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/core"
	"github.com/quorate/quorate/internal/rowtool"
	"github.com/quorate/quorate/internal/test/inmem"
	"github.com/quorate/quorate/internal/test/seeds"
	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/kv"
	"github.com/quorate/quorate/kv/redis"
)

func rowsOf(t *testing.T, state inmem.State) (rows string) {
	t.Helper()
	err := rowtool.ExportRows(bridge.Handle(bridge.NewView(redis.Service, state, core.ApplyContext{})), func(line []byte) error {
		rows += string(line)
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return rows
}

func stateOfRows(rows string) (inmem.State, error) {
	state := make(inmem.State)
	for line := range strings.Lines(rows) {
		if err := rowtool.ImportRow(bridge.Handle(&bridge.NewTx(redis.Service, state, core.ApplyContext{}).View), []byte(line)); err != nil {
			return nil, err
		}
	}
	return state, nil
}

// Each small collection that the commands store is readable in rows, and comes back exactly.
func TestRows_RoundTrip(t *testing.T) {
	r, on := seeds.Random(t), inmem.New(redis.Service)
	texts := []string{"", "a", "7", "007", "-0", "\xff", "é\"\n", "9223372036854775808"}
	scores := []string{"0", "-0", "1", "1.5", "inf", "-inf", "1e300", "5e-324"}
	for i := range testkit.Size(40, 400) {
		command := []string{"HSET", "RPUSH", "SADD", "ZADD"}[i%4]
		args := [][]byte{[]byte(command), fmt.Append(nil, i)}
		for range 1 + r.IntN(5) {
			if command == "HSET" || command == "ZADD" {
				args = append(args, []byte(scores[r.IntN(len(scores))]))
			}
			args = append(args, []byte(texts[r.IntN(len(texts))]))
		}
		if _, err := quorate.Do(t.Context(), on, redis.Write{Args: args}); err != nil {
			t.Fatal(err)
		}
	}
	rows := rowsOf(t, on.Data)
	if state, err := stateOfRows(rows); err != nil || !maps.Equal(state, on.Data) || strings.Contains(rows, `"stored_row"`) {
		t.Errorf("%v\n%s", err, rows)
	}
	// An export of a cluster at level 1 has these rows in their stored form.
	var stored string
	for key, row := range on.Data {
		_, name, _ := acl.CutStateKey([]byte(key))
		stored += fmt.Sprintf(`{"table":"kv","key":%q,"stored_row":%q}`+"\n", name, base64.StdEncoding.EncodeToString([]byte(row.Value)))
	}
	if state, err := stateOfRows(stored); err != nil || !maps.Equal(state, on.Data) {
		t.Errorf("%v\n%s", err, stored)
	}
}

func TestRows_Edited(t *testing.T) {
	for row, want := range map[string]string{
		`{"value":"7"}`:                   `{"revision":1,"value":"7"}`,
		`{"value":7,"revision":9}`:        `{"revision":9,"value":7}`,
		`{"value":{"base64":"/w=="}}`:     `{"revision":1,"value":{"base64":"/w=="}}`,
		`{"hash":[1,"2","a","02"]}`:       `{"revision":1,"hash":["1",2,"a","02"]}`,
		`{"zset":["b",2,"c","-inf",1,2]}`: `{"revision":1,"zset":["c","-Inf","1",2,"b",2]}`,
		`[0,"a"]`:                         `[0,"a"]`,

		`null`:                     "the row has no value",
		`{}`:                       "one of value, hash",
		`{"value":1,"list":[1]}`:   "one of value, hash",
		`{"value":1.5}`:            `field "value" is the number 1.5`,
		`{"value":1,"revision":0}`: "not a positive integer",
		`{"list":[]}`:              "has 0 values",
		`{"hash":["a"]}`:           "has 1 values",
		`{"set":[1,"1"]}`:          `has "1" twice`,
		`{"zset":["a","NaN"]}`:     "not a score",

		`{"list":[` + strings.Repeat("1,", 64) + `1]}`: "over the limit of 64 elements",
	} {
		state, err := stateOfRows(`{"table":"kv","key":"k","row":` + row + "}")
		got := fmt.Sprint(err)
		if err == nil {
			got = rowsOf(t, state)
		}
		if !strings.Contains(got, want) {
			t.Errorf("%s gives %s, want %s", row, got, want)
		}
	}
}

// Release v0.4.0 may have stored the empty key. It is listed and counted, also in pages of one key, and a flush deletes it.
func TestEmptyKey_FromAnEarlierRelease(t *testing.T) {
	for _, flush := range []string{"FLUSHALL", "FLUSHDB"} {
		state, err := stateOfRows(`{"table":"kv","key":"","row":{"value":1}}
			{"table":"kv","key":"a","row":{"value":1}}
			{"table":"kv","key":"b","row":{"value":1}}`)
		if err != nil {
			t.Fatal(err)
		}
		on := inmem.New(redis.Service)
		on.Data = state
		var keys []kv.Key
		for page := (kv.Page{More: true}); page.More && len(keys) < 9; keys = append(keys, page.Keys...) {
			if page, err = quorate.Ask(t.Context(), on, kv.Scan{After: page.Next, Limit: 1}); err != nil {
				t.Fatal(err)
			}
		}
		count, err := quorate.Ask(t.Context(), on, kv.Size{Limit: 1})
		if !slices.Equal(keys, []kv.Key{"", "a", "b"}) || err != nil || count != (kv.Count{Keys: 2, Next: "a", More: true}) {
			t.Errorf("the keys are %q, and the first count is %+v, %v", keys, count, err)
		}
		synctest.Test(t, func(t *testing.T) { dial(t, on).must(flush, "OK") })
		if rows := rowsOf(t, on.Data); rows != "" {
			t.Errorf("%s leaves %s", flush, rows)
		}
	}
}
