package rows_test

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/auth"
	"github.com/quorate/quorate/internal/acl"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/test/seeds"
	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/kv/redis"
	"github.com/quorate/quorate/quoratetest"
	"github.com/quorate/quorate/rows"
)

type item struct {
	Cents, Stock int64
	Position     int
	Note         string `json:",omitempty"`
	Secret       string `json:"-" quorate:"store"`
}

var (
	items      = quorate.NewTable[int, item]("items")
	byPosition = quorate.NewUniqueIndex(items, "position", func(_ int, i item) (int, bool) { return i.Position, true })
	shop       = quorate.Define("shop", items, byPosition)
)

// stock stores the items from 0 up to count. Each costs 100, and has its key as its position.
func stock(t testing.TB, db quorate.DB, count int) {
	t.Helper()
	for first := 0; first < count; first += 1000 {
		err := db.Update(t.Context(), func(tx *quorate.Tx) error {
			for id := first; id < min(first+1000, count); id++ {
				items.Put(tx, id, item{Cents: 100, Position: id})
			}
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
	}
}

func (f fixture) items() (all map[int]item) {
	f.Helper()
	f.must(f.cluster.View(f.Context(), func(view *quorate.View) error { all = maps.Collect(items.Range(view)); return nil }))
	return all
}

// apply returns the counts, the error and the reported lines as text.
func (f fixture) apply(lines string, options rows.ApplyOptions) string {
	var reported strings.Builder
	options.Report = func(o rows.Outcome) {
		fmt.Fprintf(&reported, "\n%d %s %s>%s %s", o.Line, o.Row, o.Before, o.After, o.Reason)
	}
	applied, err := f.editor().Apply(f.Context(), "", strings.NewReader(lines), options)
	return fmt.Sprintf("%+v %v%s", applied, err, &reported)
}

func (f fixture) read(path string) string {
	f.Helper()
	content, err := os.ReadFile(path)
	f.must(err)
	return string(content)
}

// linesOf returns a line for each number below count, which the format may use as %[1]d.
func linesOf(count int, format string) string {
	var lines strings.Builder
	for i := range count {
		fmt.Fprintf(&lines, format+"\n", i)
	}
	return lines.String()
}

const newPrice = `{"op":"patch","table":"items","key":%d,"row":{"cents":110},"if":{"cents":100}}`

func TestApply_PreviewsMakesAndUndoes(t *testing.T) {
	onEachRole(t, shop, func(f fixture) {
		stock(f, f.cluster, 5)
		f.update(func(tx *quorate.Tx) {
			items.PutWithExpiry(tx, 2, item{Position: 2, Secret: "hash"}, tx.Now().Add(time.Hour))
			items.Put(tx, 3, item{Position: 3, Note: "kept"})
		})
		before, undo := f.export(), rows.ApplyOptions{Undo: filepath.Join(f.TempDir(), "undo")}
		const changes = `{"op":"patch","table":"items","key":0,"row":{"cents":110,"position":1},"if":{"cents":100}}
			{"op":"patch","table":"items","key":1,"row":{"position":0},"expires":"2040-01-01T00:00:00Z"}
			{"op":"delete","table":"items","key":2}
			{"op":"put","table":"items","key":3,"row":{"cents":1,"stock":1,"position":3,"note":""}}
			{"op":"put","table":"items","key":9,"row":{"cents":1,"stock":1,"position":2},"if_absent":true}`
		f.contains(f.apply(changes, rows.ApplyOptions{DryRun: true}), `Applied:5 Unchanged:0 NotApplied:0 Undo:} <nil>
1 row 0 of table "items" {"cents":100,"position":0}>{"cents":110,"position":1}`)
		f.contains(f.export(), before)
		f.contains(f.apply(changes, undo), "Applied:5 Unchanged:0 NotApplied:0 Undo:"+undo.Undo)
		f.contains(f.apply(changes, undo), "Applied:0 Unchanged:5 NotApplied:0 Undo:"+undo.Undo)
		f.contains(f.apply(fmt.Sprintf(newPrice, 4), undo), "is not the undo of these lines")
		f.contains(f.items(), "map[0:{110 0 1  } 1:{100 0 0  } 3:{1 1 3  } 4:{100 0 4  } 9:{1 1 2  }]")

		redo := rows.ApplyOptions{Undo: undo.Undo + "2"}
		f.contains(f.apply(f.read(undo.Undo), redo), "Applied:5 ")
		wholeSeconds := regexp.MustCompile(`\.\d+Z`)
		f.contains(wholeSeconds.ReplaceAllString(f.export(), "Z"), wholeSeconds.ReplaceAllString(before, "Z"))
		f.contains(f.apply(f.read(redo.Undo), rows.ApplyOptions{}), "Applied:5 ")
	})
}

func TestApply_KeysAndCollections(t *testing.T) {
	onEachRole(t, redis.Service, func(f fixture) {
		f.fill(150, "'RPUSH','large',i")
		f.fill(2, "'SET','k'..i,i")
		undo, exported := rows.ApplyOptions{Undo: filepath.Join(f.TempDir(), "undo")}, f.export()
		f.contains(f.apply(`{"op":"put","table":"kv.3","key":"k1","row":{"list":["a"]}} {"op":"delete","table":"kv.3","key":"k2"}
			{"op":"put","table":"kv.3","key":"k3","row":{"value":3}}`, undo), "Applied:3")
		f.contains(f.apply(f.read(undo.Undo), rows.ApplyOptions{}), "Applied:3")
		f.contains(f.restore(exported, false), "Restored:0 Unchanged:3 Conflicts:0")

		const deletion = `{"op":"delete","table":"kv.3","key":"large"}`
		f.contains(f.apply(deletion, rows.ApplyOptions{Undo: undo.Undo + "2"}), "cannot be undone")
		f.contains(f.apply(deletion, rows.ApplyOptions{}), "Applied:1")
		f.contains(f.apply(f.preview(exported), rows.ApplyOptions{}), "Applied:1")
		f.contains(f.call("REDIS_RO", `{"args":["LINDEX","large","149"]}`), "150")
	})
}

func TestApply_SmallFileIsAtomic(t *testing.T) {
	onEachRole(t, shop, func(f fixture) {
		stock(f, f.cluster, 4)
		f.update(func(tx *quorate.Tx) { items.Put(tx, 3, item{Cents: 110, Position: 3}) })
		before, undo := f.export(), rows.ApplyOptions{Undo: filepath.Join(f.TempDir(), "undo")}
		for line, want := range map[string]string{
			`{"op":"patch","table":"items","key":2,"row":{"cents":1},"if":{"cents":7}}`: `now has {"cents":100}`,
			`{"op":"patch","table":"items","key":2,"row":{"position":3}}`:               "unique index",
			`{"op":"patch","table":"items","key":7,"row":{"cents":1}}`:                  "there is no row 7",
			fmt.Sprintf(newPrice, 3): `now has {"cents":110}`, // not by an earlier run, which would have made the other lines too
		} {
			got := f.apply(linesOf(2, newPrice)+line, undo)
			f.contains(got, "Applied:0 Unchanged:0 NotApplied:3 Undo:}")
			f.contains(got, want)
			f.contains(f.export(), before)
		}
	})
}

func TestApply_BadLineIsNamedBeforeAnythingIsStored(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := quoratetest.NewCluster(t, shop, 1)
		f := fixture{t, c, c.Leader}
		stock(f, c, 1002)
		before, sound := f.export(), linesOf(1001, newPrice)
		for line, want := range map[string]string{
			`{"op":"patch","table":"items","key":1001,"row":{"cent":1}}`:                   `"row.cent" is not known`,
			`{"op":"patch","table":"items","key":1001,"row":{"cents":null}}`:               "is null",
			`{"op":"patch","table":"items","key":1001,"row":{"cents":1},"if":null}`:        "names no field",
			`{"op":"patch","table":"items","key":1001,"row":{"cents":1},"if":{ }}`:         "names no field",
			`{"op":"patch","table":"items","key":1001,"row":{}}`:                           "names no field",
			`{"op":"patch","table":"items","key":1001,"row":{"cents":1},"IF":{"cents":1}}`: `"IF" is not known`,
			`{"op":"put","table":"items","key":2000,"row":{"cents":1,"position":1}}`:       `"row.stock" is missing`,
			`{"op":"delete","table":"items","key":null}`:                                   "is null",
			`{"op":"delete","table":"items","key":1001,"row":{"cents":1}}`:                 "a delete has only",
			`{"op":"delete","table":"items","key":0}`:                                      "given twice, first in line 1",
			`{"table":"items","key":1001,"row":{"cents":1}}`:                               `"op" is missing`,
			`{"op":"delete","table":"items","key":1001`:                                    "incomplete",
		} {
			got := f.apply(sound+line, rows.ApplyOptions{})
			f.contains(got, "line 1002: ")
			f.contains(got, want)
		}
		f.contains(f.export(), before)
	})
}

// hookedDB calls a function before each Update, and one after it. Either may fail the call.
type hookedDB struct {
	quorate.DB
	before, after func() error
}

func (d hookedDB) Update(ctx context.Context, fn func(*quorate.Tx) error) error {
	if err := d.before(); err != nil {
		return err
	}
	err := d.DB.Update(ctx, fn)
	return cmp.Or(d.after(), err)
}

// errKilled stands for the death of the command, which learns nothing more.
var errKilled = &quorate.Error{Code: quorate.CodeUnavailable, OutcomeUnknown: true, Message: "killed"}

// on returns a function that calls fn at its nth call.
func on(n int, fn func() error) func() error {
	return func() error {
		if n--; n != 0 {
			return nil
		}
		return fn()
	}
}

func never() error { return nil }

// Between the plan of a line and its commit, another writer changes the value that the undo would bring back.
func TestApply_UndoHasWhatTheChangeHasReplaced(t *testing.T) {
	onEachRole(t, shop, func(f fixture) {
		for _, isKilled := range []bool{false, true} {
			stock(f, f.cluster, 2)
			db := hookedDB{f.cluster, on(2, func() error {
				f.update(func(tx *quorate.Tx) { items.Put(tx, 1, item{Cents: 105, Position: 1}) })
				if isKilled {
					return errKilled
				}
				return nil
			}), never}
			changes, undo := linesOf(2, `{"op":"patch","table":"items","key":%d,"row":{"cents":110}}`), rows.ApplyOptions{Undo: filepath.Join(f.TempDir(), "undo")}
			if _, err := rows.New(db, nil).Apply(f.Context(), "", strings.NewReader(changes), undo); isKilled {
				f.contains(err, "killed")
				f.must(os.WriteFile(undo.Undo, []byte(f.read(undo.Undo)+`{"op":"pa`), 0o600))
				f.must(errorOf(rows.New(hookedDB{f.cluster, never, never}, nil).Apply(f.Context(), "", strings.NewReader(changes), undo)))
			}
			f.contains(f.items(), "map[0:{110 0 0  } 1:{110 0 1  }]")
			f.contains(f.apply(f.read(undo.Undo), rows.ApplyOptions{}), "Applied:2 Unchanged:0 NotApplied:0")
			f.contains(f.items(), "map[0:{100 0 0  } 1:{105 0 1  }]")
		}
	})
}

// A line finds its key taken in the plan, and free in the commit.
func TestApply_NoLineTakesEffectWithoutItsUndo(t *testing.T) {
	onEachRole(t, shop, func(f fixture) {
		stock(f, f.cluster, 1002)
		db := hookedDB{f.cluster, on(2, func() error {
			f.update(func(tx *quorate.Tx) { items.Delete(tx, 1001) })
			return nil
		}), never}
		changes := `{"op":"patch","table":"items","key":1000,"row":{"position":1001}}` + linesOf(1000, newPrice)
		applied, err := rows.New(db, nil).Apply(f.Context(), "", strings.NewReader(changes), rows.ApplyOptions{Undo: filepath.Join(f.TempDir(), "undo")})
		f.must(err)
		f.contains(f.apply(f.read(applied.Undo), rows.ApplyOptions{}), "Applied:1001 ")
	})
}

func TestApply_UndoIsTheRecordOfOneRun(t *testing.T) {
	onEachRole(t, shop, func(f fixture) {
		stock(f, f.cluster, 2001)
		changes, undo := linesOf(2001, `{"op":"patch","table":"items","key":%d,"row":{"cents":110,"stock":1}}`), rows.ApplyOptions{Undo: filepath.Join(f.TempDir(), "undo")}
		killed := rows.New(hookedDB{f.cluster, never, on(4, func() error { return errKilled })}, nil)
		f.contains(errorOf(killed.Apply(f.Context(), "", strings.NewReader(changes), undo)), "killed")
		f.update(func(tx *quorate.Tx) { items.Put(tx, 0, item{Cents: 110, Stock: 2}) })
		again := rows.New(hookedDB{f.cluster, never, never}, nil)
		f.contains(fmt.Sprint(again.Apply(f.Context(), "", strings.NewReader(changes), undo)), "{1 2000 0 ")
		f.contains(f.items()[0], "{110 2 0")
		f.contains(errorOf(again.Apply(f.Context(), "", strings.NewReader(changes), undo)), "the undo of a finished run")
		f.contains(f.apply(changes, undo), "in this cluster") // this editor knows the id of the cluster, and the others did not

		// Another writer has made the row as the line would.
		f.contains(f.apply(fmt.Sprintf(newPrice, 1), rows.ApplyOptions{Undo: undo.Undo + "2"}), "Applied:0 Unchanged:0 NotApplied:1")
		f.contains(f.apply(fmt.Sprintf(newPrice, 1), rows.ApplyOptions{}), "does not hold")
		f.contains(f.apply(`{"op":"delete","table":"items","key":1} {"op":"delete","table":"items","key":2,"if":{"cents":7}}`, rows.ApplyOptions{Partial: true}), "Applied:1 Unchanged:0 NotApplied:1")
	})
}

func TestApply_BesideBusyWritersAndKills_LosesNoWrite(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		count := testkit.Size(3100, 100_000)
		c := quoratetest.NewCluster(t, shop, 3)
		f := fixture{t, c, c.Leader}
		stock(f, c, count)
		sold := make([]atomic.Int64, count)
		var writers sync.WaitGroup
		var round atomic.Int64
		// The writers sell items during each transaction of the run.
		write := func() error {
			for writer := range 4 {
				id, call := int(round.Add(1)*7919+int64(writer))%count, quorate.CallID(fmt.Sprint("sale-", round.Load()))
				writers.Go(func() {
					ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
					defer cancel()
					sell := func(tx *quorate.Tx) (bool, error) {
						row, _ := items.Get(tx, id)
						row.Stock++
						items.Put(tx, id, row)
						return true, nil
					}
					_, err := quorate.UpdateOnce(ctx, c, call, sell)
					if err != nil { // its node was killed
						_, err = quorate.UpdateOnce(ctx, c, call, sell)
					}
					if sold[id].Add(1); err != nil {
						t.Error(err)
					}
				})
			}
			return nil
		}
		reprice := func(cents int64) {
			f.update(func(tx *quorate.Tx) {
				row, _ := items.Get(tx, int(cents))
				row.Cents = cents
				items.Put(tx, int(cents), row)
			})
		}
		run := func(changes, undo string, after func() error) (rows.Applied, error) {
			return rows.New(hookedDB{c, write, after}, nil).Apply(t.Context(), "", strings.NewReader(changes), rows.ApplyOptions{Undo: undo})
		}
		want := func(cents int64, own ...int) {
			writers.Wait()
			for id, row := range f.items() {
				if slices.Contains(own, id) && row.Cents != int64(id) || !slices.Contains(own, id) && row.Cents != cents || row.Stock != sold[id].Load() {
					t.Fatalf("item %d is %+v after %d sales, want the price %d", id, row, sold[id].Load(), cents)
				}
			}
		}
		changes, undo := linesOf(count, newPrice), filepath.Join(t.TempDir(), "undo")
		reprice(2999)
		_, err := run(changes, undo, on(4, func() error { return errKilled })) // after the second commit
		f.contains(err, "killed")
		applied, err := run(changes, undo, on(3, func() error { c.Kill(c.Leader()); return nil })) // between a plan and its commit
		f.contains(fmt.Sprint(applied, err), fmt.Sprint(rows.Applied{Applied: count - 2001, Unchanged: 2000, NotApplied: 1, Undo: undo}, nil))
		want(110, 2999)
		reprice(5)
		applied, err = run(f.read(undo), undo+"2", never)
		f.contains(fmt.Sprint(applied, err), fmt.Sprint(rows.Applied{Applied: count - 2, NotApplied: 1, Undo: undo + "2"}, nil))
		want(100, 5, 2999)
	})
}

func TestApply_IsOneEventAndPushesOutNoOther(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := quoratetest.NewCluster(t, shop, 1)
		f, users := fixture{t, c, c.Leader}, auth.New(c.Leader().Node(), auth.Config{})
		audit := func() string {
			events, err := users.Command(t.Context(), "AUDIT")
			f.must(err)
			return fmt.Sprint(events)
		}
		f.must(errorOf(users.Command(t.Context(), "SETUSER", "contractor", "on")))
		stock(f, c, 2500)
		f.contains(f.apply(linesOf(2500, newPrice), rows.ApplyOptions{}), "Applied:2500")
		f.contains(strings.Count(audit(), "apply a file"), "1")
		f.contains(audit(), "and 990 more, and up to 1500 more")
		for id := range 1001 {
			f.must(errorOf(f.editor().Delete(t.Context(), "", keyOf("items", strconv.Itoa(id)))))
		}
		f.contains(audit(), "contractor")
		f.contains(strings.Count(audit(), "delete row"), "1000")
	})
}

// Any order of the positions is undone, also if rows that wait for each other are far apart. Rows that the file lacks keep their keys.
func TestRestore_RandomPositions(t *testing.T) {
	for seed := range seeds.From(t, testkit.Size[uint64](4, 20)) {
		synctest.Test(t, func(t *testing.T) {
			const count = 2100
			random, c := rand.New(rand.NewPCG(seed, 0)), quoratetest.NewCluster(t, shop, 1)
			f := fixture{t, c, c.Leader}
			stock(f, c, count)
			exported, positions := f.export(), random.Perm(count)
			for id := range positions {
				positions[id] = []int{positions[id], count - 1 - id, id + 1, (id + 1) % count}[seed%4]
			}
			stranger := random.IntN(count)
			f.update(func(tx *quorate.Tx) {
				for id := range count {
					items.Delete(tx, id)
				}
				for id, position := range positions {
					items.Put(tx, id, item{Cents: 1, Position: position})
				}
				items.Delete(tx, stranger)
				items.Put(tx, -1, item{Position: positions[stranger]})
			})
			blocked := 0 // the rows that wait for the stranger's key, or for a row that does
			for id := positions[stranger]; id < count; id = positions[id] {
				if blocked++; id == stranger {
					break
				}
			}
			f.contains(f.restore(exported, true), fmt.Sprintf("Restored:%d Unchanged:0 Conflicts:%d ", count-blocked, blocked))
			holders := make(map[int]bool)
			for _, row := range f.items() {
				if holders[row.Position] {
					t.Fatalf("seed %d: two rows have the position %d", seed, row.Position)
				}
				holders[row.Position] = true
			}
			f.update(func(tx *quorate.Tx) {
				items.Delete(tx, -1)
				items.Delete(tx, stranger)
			})
			f.contains(f.restore(exported, true), fmt.Sprintf("Restored:%d ", count))
			f.contains(f.export(), exported)
		})
	}
}

func (f fixture) preview(lines string) string {
	var changes strings.Builder
	f.must(errorOf(f.editor().Restore(f.Context(), "", strings.NewReader(lines), rows.RestoreOptions{DryRun: &changes})))
	return changes.String()
}

func TestRestore_DryRunIsAFileOfChanges(t *testing.T) {
	onEachRole(t, shop, func(f fixture) {
		stock(f, f.cluster, 4)
		f.update(func(tx *quorate.Tx) { items.Put(tx, 1, item{Position: 1, Secret: "hash"}) })
		exported := f.export()
		f.update(func(tx *quorate.Tx) {
			items.Delete(tx, 0)
			items.Delete(tx, 1)
			items.Put(tx, 2, item{Position: 2, Note: "new"})
		})
		damaged, changes := f.export(), f.preview(exported)
		f.contains(f.export(), damaged)
		erased, others, _ := strings.Cut(changes, "\n")
		f.contains(erased, `"key":0,"row":{"cents":100,"stock":0,"position":0},"if_absent":true}`)
		f.contains(f.apply(others, rows.ApplyOptions{}), "Applied:2 Unchanged:0 NotApplied:0")
		f.contains(f.items(), "map[1:{0 0 1  hash} 2:{100 0 2  } 3:{100 0 3  }]")
		f.update(func(tx *quorate.Tx) { items.Put(tx, 2, item{Position: 2, Note: "newer"}) })
		f.contains(f.apply(others, rows.ApplyOptions{}), "has changed since")
	})
}

func TestRestore_RefusesGapsButThoseOfAnOlderRelease(t *testing.T) {
	type part struct{ Name, Unit string }
	type order struct {
		Parts  []part
		Cents  int64
		Ended  *time.Time
		Credit int64
	}
	onEachRole(t, quorate.Define("shop", quorate.NewTable[int, order]("orders")), func(f fixture) {
		line := func(key int, row string) string {
			return fmt.Sprintf(`{"table":"orders","key":%d,"row":%s}`+"\n", key, row)
		}
		const whole = `{"parts":[{"name":"","unit":""}],"cents":1,"ended":null,"credit":1}`
		for row, want := range map[string]string{
			`{"parts":[{"name":""}],"cents":1,"ended":null,"credit":1}`: `line 2: field "unit" is missing`,
			`{"parts":[{}],"cents":1,"ended":null,"credit":1}`:          `"row.parts[0].name" is missing`,
			`null`: `"row" is null`,
			`{"parts":[],"cents":null,"ended":null,"credit":1}`:                     `"row.cents" is null`,
			`{"parts":[{"name":null,"unit":""}],"cents":1,"ended":null,"credit":1}`: `"row.parts[0].name" is null`,
			`{"parts":[],"ended":null,"credit":1}`:                                  `"row.cents" is missing`,
			`{"parts":[],"cents":1,"ended":null}`:                                   `line 2: field "credit" is missing`,
			`{}`:                                                                    `"row.parts" is missing`,
		} {
			f.contains(f.restore(line(1, whole)+line(2, row), true), want)
		}
		f.wantEmpty()
		got := f.restore(line(1, `{"parts":[{"name":"a"}],"cents":1}`)+line(2, `{"parts":[],"cents":2}`), true)
		f.contains(got, "Restored:2")
		f.contains(got, `lack the field "ended"`)
	})
}

func TestPatch_LargeFieldAndLongDecimal(t *testing.T) {
	type page struct {
		Text    string
		Balance json.Number
		Extra   json.RawMessage
	}
	pages := quorate.NewTable[int, page]("pages")
	onEachRole(t, quorate.Define("site", pages), func(f fixture) {
		patch := func(row, condition string) (rows.Patched, error) {
			return f.editor().Patch(f.Context(), "", keyOf("pages", "1"), rows.Change{Row: []byte(row), Condition: rows.Condition{If: []byte(condition)}})
		}
		for _, size := range []int{100_000, 150_000} {
			old := strings.Repeat("o", size)
			f.update(func(tx *quorate.Tx) {
				pages.Put(tx, 1, page{old, "1.000000000000000001", []byte(`{"n":9007199254740993}`)})
			})
			patched, err := patch(`{"text":"`+strings.Repeat("n", size)+`"}`, `{"balance":0.10000000000000000010e1}`)
			f.must(err)
			f.contains(string(patched.Previous), old)
		}
		for _, condition := range []string{`{"balance":1.000000000000000099}`, `{"extra":{"n":9007199254740992.0}}`} {
			f.contains(errorOf(patch(`{"text":""}`, condition)), "does not hold")
		}
		f.must(errorOf(patch(`{"text":"","extra":{"new":{"a":1,"b":null}}}`, `{"extra":{"n":9007199254740993.0}}`)))
		f.contains(f.get(keyOf("pages", "1")), `"new":{"a":1}`)
	})
}

func TestReader_SeesRowsButNoHiddenField(t *testing.T) {
	accounts := quorate.NewTable[string, account]("accounts")
	bySecret := quorate.NewIndex(accounts, "secret", func(_ string, a account) (string, bool) { return a.Secret, true })
	perSecret := quorate.NewTotals(accounts, "secrets", func(_ string, a account) (string, int64, bool) { return a.Secret, 0, true })
	onEachRole(t, quorate.Define("bank", accounts, bySecret, perSecret, items, byPosition), func(f fixture) {
		f.update(func(tx *quorate.Tx) { accounts.Put(tx, "ann", account{"a@x", 3, "hunter2"}) })
		users := auth.New(f.node().Node(), auth.Config{})
		for _, rules := range []string{"support on nopass ~table(accounts) +@rows", "app on nopass ~* +@all -@admin"} {
			f.must(errorOf(users.Command(f.Context(), strings.Fields("SETUSER "+rules)...)))
		}
		f.update(func(tx *quorate.Tx) { // v0.7.0 knows only these categories, and disables a user with another
			stored, _ := bridge.Handle(&tx.View).State().Get(acl.Key("support"))
			if !regexp.MustCompile(`( [+-](@all|[a-z0-9._-]+)){2}$`).Match(stored) {
				f.Errorf("the user is stored as %s", stored)
			}
		})
		support, ann := auth.As(f.Context(), "support"), keyOf("accounts", `"ann"`)
		const line = `{"table":"accounts","key":"ann","row":{"mail":"a@x","balance":3}}`
		got, err := f.editor().Get(support, ann)
		f.contains(fmt.Sprintf("%s %v", got, err), line+" <nil>")
		if got := f.listAs(support, `{"table":"accounts"}`); got != line+"\n" {
			f.Errorf("the list is %s", got)
		}
		var script strings.Builder
		f.must(f.editor().SQL(support, &script))
		f.contains(&script, `('ann','a@x',3,NULL)`)
		if strings.Contains(script.String(), "items") {
			f.Errorf("the script has a table that the user may not read:\n%s", &script)
		}
		for _, refusal := range []any{
			f.listAs(support, `{"table":"accounts","totals":"secrets"}`), f.listAs(support, `{"table":"items"}`),
			f.listAs(support, `{"table":"accounts","index":"secret"}`),
			f.listAs(auth.As(f.Context(), "app"), `{"table":"accounts"}`), quorate.CodeOf(f.editor().SQL(support, io.Discard, "items")),
			quorate.CodeOf(errorOf(f.editor().Delete(support, "", ann))), quorate.CodeOf(errorOf(users.Command(support, "SETUSER", "support", "+@write"))),
			quorate.CodeOf(errorOf(f.editor().Restore(support, "", strings.NewReader(line), rows.RestoreOptions{DryRun: io.Discard}))),
		} {
			f.contains(refusal, "forbidden")
		}
	})
}

// BenchmarkRestore measures the work for a row on one node. bench/chores measures a cluster.
func BenchmarkRestore(b *testing.B) {
	const count = 20_000
	lines := linesOf(count, `{"table":"items","key":%d,"row":{"cents":100,"stock":5,"position":%[1]d,"note":"a text of ordinary length"}}`)
	for b.Loop() {
		if _, err := rows.New(quoratetest.NewLocal(b, shop), nil).Restore(b.Context(), "", strings.NewReader(lines), rows.RestoreOptions{}); err != nil {
			b.Fatal(err)
		}
	}
	b.ReportMetric(float64(b.Elapsed())/float64(b.N*count), "ns/row")
}

// BenchmarkApply measures the work for a conditional patch on one node.
func BenchmarkApply(b *testing.B) {
	const count = 20_000
	stored := linesOf(count, `{"table":"items","key":%d,"row":{"cents":100,"stock":5,"position":%[1]d,"note":"a text of ordinary length"}}`)
	patches := linesOf(count, `{"op":"patch","table":"items","key":%d,"row":{"cents":90},"if":{"cents":100}}`)
	for _, mode := range []string{"undo", "no undo", "dry run"} {
		b.Run(mode, func(b *testing.B) {
			for b.Loop() {
				b.StopTimer()
				editor, options := rows.New(quoratetest.NewLocal(b, shop), nil), rows.ApplyOptions{DryRun: mode == "dry run"}
				if mode == "undo" {
					options.Undo = filepath.Join(b.TempDir(), "undo.jsonl")
				}
				if _, err := editor.Restore(b.Context(), "", strings.NewReader(stored), rows.RestoreOptions{}); err != nil {
					b.Fatal(err)
				}
				b.StartTimer()
				if done, err := editor.Apply(b.Context(), "", strings.NewReader(patches), options); err != nil || done.Applied != count {
					b.Fatal(done, err)
				}
			}
			b.ReportMetric(float64(b.Elapsed())/float64(b.N*count), "ns/row")
		})
	}
}
