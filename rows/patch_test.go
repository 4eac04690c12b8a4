package rows_test

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/kv"
	"github.com/quorate/quorate/kv/redis"
	"github.com/quorate/quorate/rows"
)

// patch has no condition if that is empty.
func (f fixture) patch(key rows.Key, patch, condition string) (rows.Patched, error) {
	change := rows.Change{Row: []byte(patch)}
	if condition != "" {
		change.If = []byte(condition)
	}
	return f.editor().Patch(f.Context(), "", key, change)
}

// undo sends the Undo of a patch as a client of the HTTP API would.
func (f fixture) undo(of rows.Patched) error {
	f.Helper()
	text, err := json.Marshal(of.Undo)
	f.must(err)
	var undo rows.Undo
	f.must(json.Unmarshal(text, &undo))
	return errorOf(f.editor().Patch(f.Context(), "", undo.Key, undo.Change))
}

func (f fixture) failsWith(err error, code quorate.Code, text string) {
	f.Helper()
	if quorate.CodeOf(err) != code || quorate.OutcomeUnknown(err) {
		f.Fatalf("got %v with the code %q, want %q", err, quorate.CodeOf(err), code)
	}
	f.contains(err, text)
}

func TestPatch_KeepsTheRestOfTheRow(t *testing.T) {
	accounts := quorate.NewTable[string, account]("accounts")
	mail := quorate.NewUniqueIndex(accounts, "mail", byMail)
	totals := quorate.NewTotals(accounts, "sum", func(_ string, a account) (int, int64, bool) { return 0, a.Balance, a.Secret == "" })
	onEachRole(t, quorate.Define("bank", accounts, mail, totals), func(f fixture) {
		ctx, ann, bob := f.Context(), keyOf("accounts", `"ann"`), keyOf("accounts", `"bob"`)
		f.update(func(tx *quorate.Tx) {
			accounts.PutWithExpiry(tx, "ann", account{"a", 5, "pin"}, time.Date(2040, 1, 1, 0, 0, 0, 0, time.UTC))
			accounts.Put(tx, "bob", account{Mail: "b", Balance: 7})
		})
		change := rows.Change{Row: []byte(`{"mail":"c"}`), Condition: rows.Condition{If: []byte(`{"mail":"a"}`)}}
		first, err := f.editor().Patch(ctx, "id", ann, change)
		f.must(err)
		f.contains(string(first.Previous), `"row":{"mail":"a","balance":5}`)
		f.contains(string(first.Current), f.get(ann))
		f.contains(f.get(ann), `"expires":"2040-01-01T00:00:00`)
		f.must(errorOf(f.patch(ann, `{"balance":6}`, "")))
		retry, err := rows.New(f.cluster.Follower().Node(), nil).Patch(ctx, "id", ann, change)
		f.must(err)
		f.contains(string(retry.Current), string(first.Current))
		wantIndex(f, mail, "map[ann:{c 6 pin} bob:{b 7 }]")

		f.must(f.undo(first))
		wantIndex(f, mail, "map[ann:{a 6 pin} bob:{b 7 }]")
		f.failsWith(f.undo(first), quorate.CodeConflict, `now has {"mail":"a"}`)

		f.must(errorOf(f.patch(bob, `{"balance":9}`, "")))
		f.update(func(tx *quorate.Tx) { f.contains(totals.Get(tx, 0).Sum, "9") })
		f.failsWith(errorOf(f.patch(bob, `{"mail":"a"}`, "")), quorate.CodeConflict, "unique index")
		f.failsWith(errorOf(f.patch(keyOf("accounts", `"cid"`), `{"mail":"x"}`, "")), quorate.CodeNotFound, "there is no row")
		f.failsWith(errorOf(f.editor().Patch(ctx, "", bob, rows.Change{Row: change.Row, Version: 2})), quorate.CodeInvalid, "has version 1")
		for _, patch := range []string{"", "{ }", "null", "{", `{"mail":null}`, "[]"} {
			f.failsWith(errorOf(f.patch(bob, patch, "")), quorate.CodeInvalid, "")
		}
		f.failsWith(f.put(bob, `{"mail":"x"}`), quorate.CodeInvalid, `field "row.balance" is missing`)
		f.must(errorOf(f.editor().Put(ctx, "", bob, rows.Change{Row: []byte(`{"mail":"x"}`), Overwrite: true})))
		wantIndex(f, mail, "map[ann:{a 6 pin} bob:{x 0 }]")

		kept, err := f.editor().Patch(ctx, "", ann, rows.Change{Expires: "never"})
		f.must(err)
		if strings.Contains(f.get(ann), "expires") {
			f.Error("the row still expires")
		}
		f.must(f.undo(kept))
		f.contains(f.get(ann), `"expires":"2040-01-01T00:00:00`)
		f.failsWith(errorOf(f.editor().Patch(ctx, "", ann, rows.Change{Expires: "1999-01-01T00:00:00Z"})), quorate.CodeInvalid, "has passed")
	})
}

func TestCondition_OfEachChange(t *testing.T) {
	accounts := quorate.NewTable[string, account]("accounts")
	onEachRole(t, quorate.Define("bank", accounts), func(f fixture) {
		ctx, ann, row := f.Context(), keyOf("accounts", `"ann"`), []byte(`{"mail":"a","balance":1}`)
		put := func(c rows.Condition) error {
			return errorOf(f.editor().Put(ctx, "", ann, rows.Change{Row: row, Overwrite: true, Condition: c}))
		}
		patch := func(c rows.Condition) error {
			return errorOf(f.editor().Patch(ctx, "", ann, rows.Change{Row: row, Condition: c}))
		}
		remove := func(c rows.Condition) error { return errorOf(f.editor().DeleteIf(ctx, "", ann, c)) }
		fields := func(text string) rows.Condition { return rows.Condition{If: []byte(text)} }
		line := func() rows.Condition { return rows.Condition{IfLine: []byte(f.get(ann))} }
		store := func(a account) { f.update(func(tx *quorate.Tx) { accounts.Overwrite(tx, "ann", a) }) }

		for _, change := range []func(rows.Condition) error{put, patch, remove} {
			store(account{"a", 1, "old"})
			hiddenDiffers := line()
			store(account{"a", 1, "new"})
			expiryDiffers := line()
			f.must(errorOf(f.editor().Patch(ctx, "", ann, rows.Change{Expires: "2040-01-01T00:00:00Z"})))
			before := f.get(ann)
			f.failsWith(change(hiddenDiffers), quorate.CodeConflict, "has changed")
			f.failsWith(change(expiryDiffers), quorate.CodeConflict, "the expiry")
			f.failsWith(change(fields(`{"mail":"a","balance":2}`)), quorate.CodeConflict, `now has {"balance":1}`)
			for _, text := range []string{"", "{}", "null", "{", `{"ballance":1}`, `{"balance":null}`} {
				f.failsWith(change(fields(text)), quorate.CodeInvalid, "")
			}
			for _, text := range []string{"", "null", string(row), `{"table":"accounts","key":"ann"}`, strings.Replace(before, `"ann"`, `"bob"`, 1)} {
				f.failsWith(change(rows.Condition{IfLine: []byte(text)}), quorate.CodeInvalid, "")
			}
			f.contains(f.get(ann), before)
			f.must(change(line()))
			store(account{"b", 1, ""})
			f.must(change(fields(`{"balance":1}`)))
		}
		for _, change := range []func(rows.Condition) error{put, patch, remove} {
			f.failsWith(change(fields(`{"balance":0}`)), quorate.CodeConflict, "there is no row")
		}
		absent := rows.Condition{IfAbsent: true}
		f.must(put(absent))
		f.failsWith(put(absent), quorate.CodeConflict, "exists already")
		f.failsWith(patch(absent), quorate.CodeInvalid, "only put")
		f.failsWith(remove(absent), quorate.CodeInvalid, "only put")

		f.update(func(tx *quorate.Tx) {
			state, _ := bridge.StateOf(tx)
			state.Set([]byte("accounts\x00ann"), []byte("damaged"))
		})
		damaged := line()
		f.failsWith(patch(rows.Condition{}), quorate.CodeInvalid, "can only be replaced or deleted")
		f.must(put(damaged))
		f.failsWith(remove(damaged), quorate.CodeConflict, "has changed")
	})
}

func TestCondition_Null_ExpectsAnOmittedField(t *testing.T) {
	type limits struct {
		Burst int `json:"burst,omitempty"`
	}
	type tenant struct {
		Remark string    `json:"remark,omitempty"`
		Quoted int64     `json:"quoted,omitempty,string"`
		Ended  time.Time `json:"ended,omitzero"`
		Spare  limits    `json:"spare,omitzero"`
		Limits limits
	}
	tenants := quorate.NewTable[string, tenant]("tenants")
	onEachRole(t, quorate.Define("billing", tenants), func(f fixture) {
		acme := keyOf("tenants", `"acme"`)
		f.update(func(tx *quorate.Tx) { tenants.Put(tx, "acme", tenant{}) })
		for patch, condition := range map[string]string{
			`{"remark":"vip"}`:                 `{"remark":null}`,
			`{"quoted":"7"}`:                   `{"quoted":null}`,
			`{"ended":"2030-01-01T00:00:00Z"}`: `{"ended":null}`,
			`{"spare":{"burst":1}}`:            `{"spare":null}`,
			`{"limits":{"burst":2}}`:           `{"limits":{"burst":null}}`,
		} {
			f.must(errorOf(f.patch(acme, patch, condition)))
			f.failsWith(errorOf(f.patch(acme, patch, condition)), quorate.CodeConflict, "now has "+patch)
		}
		f.failsWith(errorOf(f.patch(acme, `{"remark":null}`, "")), quorate.CodeInvalid, "is null")
	})
}

func TestPatch_AfterARollback_KeepsTheFieldsOfTheNewerRelease(t *testing.T) {
	type job struct{ Tenant string }
	type newerJob struct {
		Tenant string
		Waited int
	}
	jobs, newerJobs := quorate.NewTable[int, job]("jobs"), quorate.NewTable[int, newerJob]("jobs")
	older, newer := quorate.Define("app", jobs), quorate.Define("app", newerJobs)
	onEachRole(t, older, func(f fixture) {
		key := keyOf("jobs", "2")
		f.deploy(newer)
		f.update(func(tx *quorate.Tx) { newerJobs.Put(tx, 2, newerJob{"globex", 7}) })
		f.deploy(older)
		line := f.get(key)
		f.contains(line, `"row":{"tenant":"globex"},"stored_row":`)
		f.contains(f.restore(strings.Replace(line, "globex", "acme", 1), true), `"row" and "stored_row" disagree`)
		f.contains(f.put(key, `{"tenant":"acme"}`), "keep it with rows patch")
		f.must(errorOf(f.patch(key, `{"tenant":""}`, `{"tenant":"globex"}`)))
		f.deploy(newer)
		f.contains(f.get(key), `"row":{"tenant":"","waited":7}}`)
		f.must(errorOf(f.editor().Restore(f.Context(), "", strings.NewReader(line), rows.RestoreOptions{Overwrite: true})))
		f.contains(f.get(key), `"row":{"tenant":"globex","waited":7}}`)
	})
}

func TestPatch_OfAKey(t *testing.T) {
	onEachRole(t, redis.Service, func(f fixture) {
		color, queue := keyOf("kv", `"color"`), keyOf("kv", `"queue"`)
		f.must(f.put(color, `{"value":"green"}`))
		before := rows.Condition{IfLine: []byte(f.get(color))}
		patched, err := f.patch(color, `{"value":"7"}`, `{"value":"green"}`)
		f.must(err)
		f.contains(string(patched.Current), f.get(color))
		f.failsWith(errorOf(f.patch(color, `{"value":8}`, `{"value":7}`)), quorate.CodeConflict, `now has {"value":"7"}`)
		f.failsWith(errorOf(f.patch(color, `{"list":[1]}`, "")), quorate.CodeInvalid, "one of value")
		f.must(f.undo(patched))
		value, err := quorate.Ask(f.Context(), f.cluster.Leader(), kv.Get{Key: "color"})
		f.must(err)
		f.contains(value, "green")
		f.failsWith(errorOf(f.editor().DeleteIf(f.Context(), "", color, before)), quorate.CodeConflict, "has changed") // it has a new version

		f.must(errorOf(quorate.Do(f.Context(), f.cluster.Leader(), redis.Eval{Script: "for i=1,200 do redis.call('RPUSH','queue',i) end"})))
		f.failsWith(errorOf(f.patch(queue, `{"list":[1]}`, "")), quorate.CodeInvalid, "large collection")
		f.must(errorOf(f.editor().DeleteIf(f.Context(), "", queue, rows.Condition{IfLine: []byte(f.get(queue))})))
	})
}

func TestPatch_OfALargeRow_ReturnsOnlyItsUndo(t *testing.T) {
	accounts := quorate.NewTable[string, account]("accounts")
	onEachRole(t, quorate.Define("bank", accounts, quorate.SizeLimit(quorate.SizeLimitMax)), func(f fixture) {
		ann := keyOf("accounts", `"ann"`)
		for _, size := range []int{300 << 10, 1100 << 10} {
			f.update(func(tx *quorate.Tx) {
				accounts.PutWithExpiry(tx, "ann", account{Mail: strings.Repeat("x", size)}, time.Time{})
			})
			patched, err := f.patch(ann, `{"balance":1}`, "")
			f.must(err)
			f.contains(string(patched.Previous), "is not shown")
			f.must(f.undo(patched))

			patched, err = f.editor().Patch(f.Context(), "", ann, rows.Change{Expires: "2040-01-01T00:00:00Z"})
			f.must(err)
			if patched.Undo != nil {
				f.Fatalf("an undo that needs the whole line has the condition %.100s", patched.Undo.IfLine)
			}
		}
	})
}
