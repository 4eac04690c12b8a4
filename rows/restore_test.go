package rows_test

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/rowtool"
	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/kv"
	"github.com/quorate/quorate/kv/redis"
	"github.com/quorate/quorate/rows"
)

// restore returns the report and the error as text.
func (f fixture) restore(lines string, overwrite bool) string {
	report, err := f.editor().Restore(f.Context(), "", strings.NewReader(lines), rows.RestoreOptions{Overwrite: overwrite})
	return fmt.Sprintf("%+v %v", report, err)
}

func (f fixture) export() string {
	var lines strings.Builder
	f.must(f.cluster.View(f.Context(), func(view *quorate.View) error {
		return rowtool.ExportRows(bridge.Handle(view), func(line []byte) error { return errorOf(lines.Write(line)) })
	}))
	return lines.String()
}

// call calls an operation in database 3, and returns the JSON of its result.
func (f fixture) call(name, format string, args ...any) string {
	f.Helper()
	call, err := redis.Service.ParseCall(name, fmt.Appendf(nil, format, args...), kv.InDatabase(3))
	f.must(err)
	reply := f.cluster.Execute(f.Context(), []quorate.Call{call})[0]
	f.must(reply.Err)
	text, err := json.Marshal(reply.Value)
	f.must(err)
	return string(text)
}

// fill runs a Redis command for each i from 1 to count.
func (f fixture) fill(count int, command string) {
	f.call("EVAL", `{"script":"for i=1,%d do redis.call(%s) end"}`, count, command)
}

func TestRestore_EveryTypeOfKey(t *testing.T) {
	onEachRole(t, redis.Service, func(f fixture) {
		for _, command := range []string{"'INCR','k'", "'APPEND','k','x'", "'RPUSH','k',i", "'HSET','k',i,i", "'SADD','k',i", "'ZADD','k',i,i", "'XADD','k',i,'f',i"} {
			for _, count := range []int{3, 150} {
				f.fill(count, command)
				f.call("EXPIRE", `{"key":"k","until":2208988800000}`)
				f.call("COPY", `{"key":"k","to":"other"}`)
				want, version := f.call("GET", `{"key":"k"}`), f.call("VERSION", `{"key":"k"}`)
				var lines strings.Builder
				f.must(rows.Select(redis.Service, keyOf("kv.3", `"k"`), strings.NewReader(f.export()), &lines))

				f.call("RENAME", `{"key":"k","to":"other"}`) // which keeps the number of the collection in use
				f.contains(f.restore(lines.String(), false), "Restored:1 Unchanged:0 Conflicts:0")
				f.contains(f.restore(lines.String(), false), "Restored:0 Unchanged:1")
				f.call("DELETE", `{"key":"other"}`)
				time.Sleep(time.Second)
				f.contains(f.call("GET", `{"key":"k"}`), want)
				f.contains(f.get(keyOf("kv.3", `"k"`)), `"expires":"2040-01-01T00:00:00`)
				if f.call("VERSION", `{"key":"k"}`) == version {
					f.Errorf("%s: the key has its old version", command)
				}

				f.fill(1, strings.ReplaceAll(command, ",i", ",999"))
				newer := f.call("GET", `{"key":"k"}`)
				f.contains(f.restore(lines.String(), false), `Conflicts:1 Conflicting:[row "k" of table "kv.3"]`)
				f.contains(f.call("GET", `{"key":"k"}`), newer)
				f.contains(f.restore(lines.String(), true), "Restored:1")
				f.contains(f.call("GET", `{"key":"k"}`), want)
				f.must(errorOf(f.editor().Delete(f.Context(), "", keyOf("kv.3", `"k"`))))
				f.wantEmpty()
			}
		}
	})
}

func (f fixture) wantEmpty() {
	f.Helper()
	time.Sleep(time.Second) // for the collector
	if left := f.export(); left != "" {
		f.Fatalf("rows are left: %.300s", left)
	}
}

func TestRestore_BadLineStoresNothing(t *testing.T) {
	onEachRole(t, redis.Service, func(f fixture) {
		f.fill(150, "'RPUSH','k',i")
		withoutElements, err := f.editor().Delete(f.Context(), "", keyOf("kv.3", `"k"`))
		f.must(err)
		const sound = `{"table":"kv","key":"a","row":{"value":1}}` + "\n"
		for line, want := range map[string]string{
			string(withoutElements):                    "--table and --key",
			sound:                                      "given twice",
			`{"key":"b","value":1}`:                    "for import",
			`{"table":"kv","key":"b"}`:                 "line 2: the row is missing",
			`{"table":"kv","key":"b","row":{"x":1}}`:   "line 2",
			`{"table":"kv","key":"b","row":{"value":1`: "line 2",
		} {
			f.contains(f.restore(sound+line, true), want)
		}
		f.contains(f.restore(`{"revision":3} {"table":"kv","key":"a","row":{"value":1},"expires":"1999-01-01T00:00:00Z"}`, true), "Expired:1")
		f.wantEmpty()
	})
}

func TestRestore_ReachesWatchers(t *testing.T) {
	onEachRole(t, kv.Service, func(f fixture) {
		ctx, cancel := context.WithTimeout(f.Context(), time.Minute)
		defer cancel()
		for changes, err := range kv.Watch(ctx, f.cluster, 0) {
			f.must(err)
			if len(changes.Rows) > 0 {
				f.contains(changes.Rows[0].Row, "green")
				return
			}
			f.restore(`{"table":"kv","key":"a","row":{"value":"green"}}`, false)
		}
		f.Error("the watch has ended")
	})
}

// interruptedDB calls a function after each Update.
type interruptedDB struct {
	quorate.DB
	after func()
}

func (d interruptedDB) Update(ctx context.Context, fn func(*quorate.Tx) error) error {
	defer d.after()
	return d.DB.Update(ctx, fn)
}

func TestRestore_NewLeaderCollectsTheParts(t *testing.T) {
	testkit.Long(t)
	onEachRole(t, redis.Service, func(f fixture) {
		f.fill(100, "'RPUSH','k',string.rep('x',6000)") // two steps
		lines := f.export()
		f.call("DELETE", `{"key":"k"}`)
		db := interruptedDB{f.cluster, sync.OnceFunc(func() {
			f.cluster.Stop(f.cluster.Leader())
			time.Sleep(10 * time.Second)
		})}
		f.contains(errorOf(rows.New(db, nil).Restore(f.Context(), "", strings.NewReader(lines), rows.RestoreOptions{})), "restore it again")
		f.wantEmpty()
		f.contains(f.restore(lines, false), "Restored:1")
		f.contains(f.call("REDIS_RO", `{"args":["LINDEX","k","99"]}`), "xxx")
	})
}

func TestRestore_EarlierExpiryIsAConflict(t *testing.T) {
	onEachRole(t, redis.Service, func(f fixture) {
		f.fill(1, "'SET','k','v'")
		lines := f.export()
		f.fill(1, "'EXPIRE','k',100")
		f.contains(f.restore(lines, false), "Conflicts:1")
		f.contains(f.restore(lines, true), "Restored:1")
		f.contains(f.restore(lines, false), "Unchanged:1")
	})
}

func TestPut_RowThatCannotBeReturned_NeedsOverwrite(t *testing.T) {
	onEachRole(t, redis.Service, func(f fixture) {
		key, change := keyOf("kv.3", `"k"`), rows.Change{Row: []byte(`{"value":1}`)}
		for command, count := range map[string]int{"'RPUSH','k',i": 150, "'SET','k',string.rep('x',300000)": 1} {
			f.fill(count, command)
			f.contains(errorOf(f.editor().Put(f.Context(), "", key, change)), "the option overwrite")
			previous, err := f.editor().Delete(f.Context(), "", key)
			f.must(err)
			f.contains(string(previous), `"note":`)
		}
	})
}
