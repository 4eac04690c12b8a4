package api_test

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/node"
	"github.com/quorate/quorate/quoratetest"
	"github.com/quorate/quorate/rows"
)

// tryUpdate runs a function that cannot fail by itself as a transaction.
func tryUpdate(t *testing.T, on quorate.DB, fn func(tx *quorate.Tx)) error {
	return on.Update(t.Context(), func(tx *quorate.Tx) error { fn(tx); return nil })
}

func wantError(t *testing.T, what string, err error, code quorate.Code, text string) {
	t.Helper()
	if err == nil || quorate.CodeOf(err) != code || !strings.Contains(err.Error(), text) {
		t.Errorf("%s: got %v, want %s with %q", what, err, code, text)
	}
}

// wantUndefined fails the test unless Define refuses some parts with a text.
func wantUndefined(t *testing.T, text string, parts ...quorate.Part) {
	t.Helper()
	defer func() {
		t.Helper()
		if got := fmt.Sprint(recover()); !strings.Contains(got, text) {
			t.Errorf("Define: got %s, want %q", got, text)
		}
	}()
	quorate.Define("wrong", parts...)
}

func TestInsert(t *testing.T) {
	names := quorate.NewTable[int, string]("names")
	byName := quorate.NewIndex(names, "by name", func(_ int, name string) (string, bool) { return name, true })
	db := quoratetest.NewLocal(t, quorate.Define("insert", byName))
	for key, on := range []quorate.DB{db, db.Follower()} {
		insert := func(name string) error { return tryUpdate(t, on, func(tx *quorate.Tx) { names.Insert(tx, key, name) }) }
		mustUpdate(t, on, func(tx *quorate.Tx) { names.PutWithExpiry(tx, key, "old", tx.Now().Add(time.Second)) })
		wantError(t, "over a row that will expire", insert("early"), quorate.CodeConflict, `"names"`)
		db.Advance(time.Second)
		if err := insert("first"); err != nil {
			t.Fatal(err)
		}
		wantError(t, "over a row", insert("second"), quorate.CodeConflict, `"names"`)
		mustUpdate(t, on, func(tx *quorate.Tx) {
			err := tx.Savepoint(func() error { names.Insert(tx, key, "third"); return nil })
			wantError(t, "in a savepoint", err, quorate.CodeConflict, `"names"`)
			if name, _ := names.Get(tx, key); name != "first" || byName.Count(tx) != key+1 {
				t.Errorf("the row is %q, and the index has %d", name, byName.Count(tx))
			}
		})
	}
}

// A follower has found no row, and another transaction inserts one before the leader commits.
func TestInsert_RaceOnAFollower(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		names := quorate.NewTable[int, string]("names")
		c := quoratetest.NewCluster(t, quorate.Define("insert", names), 3)
		inserted, other := make(chan struct{}, 10), make(chan struct{})
		leader := c.Leader()
		go func() {
			defer close(other)
			<-inserted
			if err := tryUpdate(t, leader, func(tx *quorate.Tx) { names.Insert(tx, 1, "leader") }); err != nil {
				t.Error(err)
			}
		}()
		err := tryUpdate(t, c.Follower(), func(tx *quorate.Tx) {
			names.Insert(tx, 1, "follower")
			inserted <- struct{}{}
			<-other
		})
		wantError(t, "the later Insert", err, quorate.CodeConflict, "has a row with this key")
	})
}

var errOverdrawn = quorate.Errorf("overdrawn", "the balance is negative")

// checkedBalances is a release whose balances must be from 0 to 99.
type checkedBalances struct {
	quorate.Counters[string]
	service *quorate.Service
}

func newCheckedBalances(more ...func(quorate.Counters[string]) quorate.Part) checkedBalances {
	b := checkedBalances{Counters: quorate.NewCounters[string]("balances")}
	parts := []quorate.Part{quorate.Check(b.Table, "range", func(_ string, balance int64) error {
		switch {
		case balance < 0:
			return errOverdrawn
		case balance == 100:
			panic("a mistake")
		case balance > 100:
			return errors.New("too much")
		}
		return nil
	})}
	for _, part := range more {
		parts = append(parts, part(b.Counters))
	}
	b.service = quorate.Define("balances", parts...)
	return b
}

func TestCheck_RunsOnEveryWrite(t *testing.T) {
	b := newCheckedBalances()
	db := quoratetest.NewLocal(t, b.service)
	later := db.Now().Add(time.Hour)
	for name, write := range map[string]func(tx *quorate.Tx, key string, n int64){
		"Put": b.Put, "Insert": b.Insert, "Replace": b.Replace, "Overwrite": b.Overwrite,
		"Add":                 func(tx *quorate.Tx, key string, n int64) { b.Add(tx, key, n) },
		"PutWithExpiry":       func(tx *quorate.Tx, key string, n int64) { b.PutWithExpiry(tx, key, n, later) },
		"OverwriteWithExpiry": func(tx *quorate.Tx, key string, n int64) { b.OverwriteWithExpiry(tx, key, n, later) },
	} {
		for i, on := range []quorate.DB{db, db.Follower()} {
			key := fmt.Sprint(name, i)
			store := func(n int64) error { return tryUpdate(t, on, func(tx *quorate.Tx) { write(tx, key, n) }) }
			if err := store(-1); !errors.Is(err, errOverdrawn) {
				t.Errorf("%s: got %v, want the error of the check", key, err)
			}
			wantError(t, key, store(101), quorate.CodeInvalid, `check "range" refuses the row: too much`)
			wantError(t, key, store(100), quorate.CodePanicked, `check "range" panicked`)
			mustUpdate(t, on, func(tx *quorate.Tx) {
				_ = tx.Savepoint(func() error { write(tx, key, -1); return nil })
				if _, found := b.Get(tx, key); found {
					t.Errorf("%s: a refused row is stored", key)
				}
				write(tx, key, 7)
			})
		}
	}
}

func TestCheck_RowsCommands(t *testing.T) {
	b := newCheckedBalances()
	db := quoratetest.NewLocal(t, b.service)
	mustUpdate(t, db, func(tx *quorate.Tx) { b.Put(tx, "ann", 1) })
	for _, on := range []quorate.DB{db, db.Follower()} {
		editor, key := rows.New(on, nil), rows.Key{Table: "balances", Key: json.RawMessage(`"ann"`)}
		_, err := editor.Put(t.Context(), "", key, rows.Change{Row: json.RawMessage("-1")})
		wantError(t, "put", err, "overdrawn", "negative")
		_, _ = editor.Restore(t.Context(), "", strings.NewReader(`{"table":"balances","key":"bob","row":-1}`), rows.RestoreOptions{})
		mustUpdate(t, db, func(tx *quorate.Tx) {
			if _, found := b.Get(tx, "bob"); found {
				t.Error("Restore has stored a row that the check refuses")
			}
		})
	}
}

func TestCheck_StoredRows(t *testing.T) {
	old := quorate.NewCounters[string]("balances")
	older := quorate.Define("balances", old)
	b := newCheckedBalances(func(table quorate.Counters[string]) quorate.Part {
		return quorate.NewBackfill(table.Table, "double", func(tx *quorate.Tx, key string, balance int64) error {
			if key == "cat" {
				table.Put(tx, key, -balance)
			}
			return nil
		})
	})
	var backup []byte
	synctest.Test(t, func(t *testing.T) {
		c := quoratetest.NewCluster(t, older, 3)
		mustUpdate(t, c, func(tx *quorate.Tx) {
			for key, balance := range map[string]int64{"ann": -1, "bob": -2, "cat": 3} {
				old.Put(tx, key, balance)
			}
		})
		backup = backupOf(t, c)
		upgraded := c.Follower()
		c.Upgrade(upgraded, b.service)
		makeLeader(t, upgraded)
		err := tryUpdate(t, c.Follower(), func(tx *quorate.Tx) { old.Put(tx, "dan", -1) })
		wantError(t, "an Update of a release without the check", err, "overdrawn", "negative")
		time.Sleep(time.Second)
		if s := upgraded.Node().Status(t.Context()); !strings.Contains(fmt.Sprint(s.Backfills), "negative") {
			t.Errorf("the backfill has not failed: %+v", s.Backfills)
		}
		wantError(t, "a write that does not correct", tryUpdate(t, upgraded, func(tx *quorate.Tx) { b.Add(tx, "bob", 1) }), "overdrawn", "")
		mustUpdate(t, upgraded, func(tx *quorate.Tx) {
			if b.Add(tx, "ann", 1) != 0 {
				t.Error("the stored row was not read")
			}
			b.Delete(tx, "bob")
		})
	})

	checked := newCheckedBalances().service
	mustFailCheck(t, &postOffice{service: checked}, backup, `refused rows: 2 ("ann": the balance is negative; "bob": `)
	if _, err := node.Restore(checked, node.Config{Dir: t.TempDir()}, bytes.NewReader(backup)); err != nil {
		t.Errorf("the backup does not restore: %v", err)
	}

	moved := quorate.NewTable[string, int64]("moved")
	positive := quorate.Check(moved, "positive", func(_ string, balance int64) error {
		if balance < 0 {
			return errOverdrawn
		}
		return nil
	})
	renamed := quorate.Define("balances", quorate.Rename(old.Table, moved), positive)
	mustFailCheck(t, &postOffice{service: renamed}, backup, `table "moved"`)
}

func TestCheck_Declarations(t *testing.T) {
	accept := func(int, int) error { return nil }
	table := func() quorate.Table[int, int] { return quorate.NewTable[int, int]("numbers") }
	wantUndefined(t, "a function is nil", quorate.Check(table(), "c", nil))
	wantUndefined(t, "a name must have", quorate.Check(table(), "", accept))
	wantUndefined(t, "zero Table", quorate.Check(quorate.Table[int, int]{}, "c", accept))
	twice, unlisted := table(), table()
	wantUndefined(t, "two checks", quorate.Check(twice, "c", accept), quorate.Check(twice, "c", accept))
	check := quorate.Check(unlisted, "c", accept)
	wantUndefined(t, `check "c" of table "numbers" is not part`, unlisted)
	migrated := quorate.Migrate(unlisted, func(_, row int) int { return row })
	wantUndefined(t, `check "c" belongs to the old form`, migrated)
	wantUndefined(t, "declare the indexes, checks and schedules on it", migrated, check)
	wantUndefined(t, `check "c" belongs to the old form`, quorate.Rename(unlisted, quorate.NewTable[int, int]("renamed")))
	quorate.Define("outer", quorate.Define("inner", check))
}
