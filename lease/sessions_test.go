package lease_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/lease"
	"github.com/quorate/quorate/quoratetest"
)

func inLocal(t *testing.T, test func(t *testing.T, db *quoratetest.Local)) {
	synctest.Test(t, func(t *testing.T) { test(t, quoratetest.NewLocal(t, service)) })
}

func entries(t *testing.T, on quorate.Executor) (keys []string) {
	t.Helper()
	for list := (lease.List{}); ; {
		page, err := quorate.Ask(t.Context(), on, list)
		if err != nil {
			t.Fatal(err)
		}
		for _, entry := range page.Entries {
			keys = append(keys, entry.Key)
		}
		if !page.More {
			return keys
		}
		list.After = page.Next
	}
}

// Whenever in a tick it is renewed, a session lives for its TTL, and no more than a tick longer.
func TestSession_Lifetime(t *testing.T) {
	for _, ttl := range []time.Duration{time.Second, 1250 * time.Millisecond, 10 * time.Second} {
		for _, phase := range []time.Duration{0, 1, 250 * time.Millisecond, 499 * time.Millisecond, 500 * time.Millisecond} {
			inLocal(t, func(t *testing.T, db *quoratetest.Local) {
				id := mustDo(t, db, lease.Open{TTL: ttl})
				mustDo(t, db, lease.Put{Key: "k", Session: id})
				if phase > 0 {
					db.Advance(phase)
					mustDo(t, db, lease.Renew{Session: id})
				}
				db.Advance(ttl - 1)
				if len(entries(t, db)) != 1 {
					t.Errorf("TTL %v, renewed after %v: the session expired early", ttl, phase)
				}
				db.Advance((ttl + 499*time.Millisecond).Truncate(500*time.Millisecond) - ttl + 500*time.Millisecond + 1)
				if _, err := quorate.Do(t.Context(), db, lease.Renew{Session: id}); !errors.Is(err, lease.ErrEnded) || len(entries(t, db)) != 0 {
					t.Errorf("TTL %v, renewed after %v: the session lives on: %v", ttl, phase, err)
				}
			})
		}
	}
}

func TestSession_ManyExpireAtOnce(t *testing.T) {
	inLocal(t, func(t *testing.T, db *quoratetest.Local) {
		for i := range 1200 {
			mustDo(t, db, lease.Put{Key: fmt.Sprint(i), Session: mustDo(t, db, lease.Open{TTL: time.Second})})
		}
		if got := len(entries(t, db)); got != 1200 {
			t.Errorf("%d entries are listed", got)
		}
		db.Advance(1500 * time.Millisecond)
		if got := len(entries(t, db)); got != 0 {
			t.Errorf("%d entries are left", got)
		}
	})
}

func TestAttach(t *testing.T) {
	inLocal(t, func(t *testing.T, db *quoratetest.Local) {
		first, second := mustDo(t, db, lease.Open{}), mustDo(t, db, lease.Open{})
		register := func(id lease.ID, number int64) error {
			return db.Update(t.Context(), func(tx *quorate.Tx) error {
				workers.Put(tx, number, fmt.Sprint("host", number))
				return lease.Attach(tx, id, workers, number)
			})
		}
		mustHave := func(want string) {
			t.Helper()
			var numbers, indexed []int64
			err := db.View(t.Context(), func(view *quorate.View) error {
				for number := range workers.Keys(view) {
					numbers = append(numbers, number)
				}
				for number := range byHost.Range(view) {
					indexed = append(indexed, number)
				}
				return nil
			})
			if err != nil || fmt.Sprint(numbers) != want || fmt.Sprint(indexed) != want {
				t.Errorf("the table has %v and its index %v, %v, want %s", numbers, indexed, err, want)
			}
		}
		err := errors.Join(register(first, 1), register(first, 1), register(first, 2), register(first, 3), register(second, 2),
			db.Update(t.Context(), func(tx *quorate.Tx) error {
				lease.Detach(tx, workers, 3)
				return nil
			}))
		if err != nil {
			t.Fatal(err)
		}
		mustDo(t, db, lease.Close{Session: first})
		mustHave("[2 3]")
		if err := register(first, 4); !errors.Is(err, lease.ErrEnded) {
			t.Errorf("attached to a closed session: %v", err)
		}
		db.Advance(time.Minute)
		mustHave("[3]")
	})
}

func TestAttach_FollowsARename(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		before, after := quorate.NewTable[string, bool]("before"), quorate.NewTable[string, bool]("after")
		c := quoratetest.NewCluster(t, quorate.Define("test", lease.Service, before), 1)
		id := mustDo(t, c, lease.Open{TTL: time.Hour})
		err := c.Update(t.Context(), func(tx *quorate.Tx) error {
			before.Put(tx, "attached", true)
			before.Put(tx, "other", true)
			return lease.Attach(tx, id, before, "attached")
		})
		if err != nil {
			t.Fatal(err)
		}
		c.Upgrade(c.Leader(), quorate.Define("test", lease.Service, quorate.Rename(before, after)))
		c.WaitMigrated()
		mustDo(t, c, lease.Close{Session: id})
		var keys []string
		err = c.View(t.Context(), func(view *quorate.View) error {
			for key := range after.Keys(view) {
				keys = append(keys, key)
			}
			return nil
		})
		if err != nil || fmt.Sprint(keys) != "[other]" {
			t.Errorf("the renamed table has %v, %v", keys, err)
		}
	})
}

func TestLimits(t *testing.T) {
	inLocal(t, func(t *testing.T, db *quoratetest.Local) {
		id := mustDo(t, db, lease.Open{})
		longest := strings.Repeat("\x00", lease.NameBytesMax) // the longest encoding of a key
		mustDo(t, db, lease.Put{Key: longest, Value: strings.Repeat("v", lease.ValueBytesMax), Session: id})
		for claim := range uint64(lease.PartsMax - 1) {
			mustDo(t, db, lease.Acquire{Name: longest, Value: strings.Repeat("v", lease.ValueBytesMax), Session: id, Claim: claim})
		}
		for want, operations := range map[quorate.Code][]any{
			quorate.CodeInvalid: {
				lease.Open{TTL: lease.TTLMin - 1}, lease.Open{TTL: lease.TTLMax + 1}, lease.Acquire{Session: id},
				lease.Acquire{Name: "n", Limit: -1}, lease.Acquire{Name: "n", Limit: lease.HoldersMax + 1},
			},
			quorate.CodeTooLarge: {
				lease.Put{Key: longest + "k"}, lease.Acquire{Name: "n", Value: strings.Repeat("v", lease.ValueBytesMax+1)},
				lease.Put{Key: "one more", Session: id}, lease.Acquire{Name: "one more", Session: id},
			},
			lease.ErrEnded.Code: {lease.Put{Key: "k", Session: id + 1}, lease.Acquire{Name: "n", Session: id + 1}, lease.Await{Name: "n", Session: id + 1}},
		} {
			for _, operation := range operations {
				call, err := service.Call(operation)
				if err == nil {
					err = db.Execute(t.Context(), []quorate.Call{call})[0].Err
				}
				if quorate.CodeOf(err) != want {
					t.Errorf("%T%+.20[1]v: got %v, want %s", operation, err, want)
				}
			}
		}
		db.Advance(time.Minute)
		if len(entries(t, db))+len(holders(t, db, longest)) != 0 {
			t.Error("the largest session has not ended")
		}
	})
}

// A claim of unknown outcome may arrive after its release.
func TestRelease_Final(t *testing.T) {
	inLocal(t, func(t *testing.T, db *quoratetest.Local) {
		id := mustDo(t, db, lease.Open{})
		mustDo(t, db, lease.Release{Name: "lock", Session: id, Claim: 7, Final: true})
		if _, err := quorate.Do(t.Context(), db, lease.Acquire{Name: "lock", Session: id, Claim: 7}); quorate.CodeOf(err) != quorate.CodeConflict {
			t.Errorf("the late claim got %v", err)
		}
	})
}

// After a restore, the cluster may not know a grant that the holder has seen.
func TestRenew_LostGrant(t *testing.T) {
	inLocal(t, func(t *testing.T, db *quoratetest.Local) {
		id := mustDo(t, db, lease.Open{})
		token := mustDo(t, db, lease.Acquire{Name: "lock", Session: id})
		mustDo(t, db, lease.Renew{Session: id, Token: token})
		if _, err := quorate.Do(t.Context(), db, lease.Renew{Session: id, Token: token + 1}); !errors.Is(err, lease.ErrEnded) {
			t.Errorf("got %v", err)
		}
	})
}

// Passing on all locks of these sessions writes more than one transaction may. That must not stop the clock of all sessions.
func TestSession_LargestEnd(t *testing.T) {
	testkit.Long(t)
	for _, closed := range []bool{false, true} {
		inLocal(t, func(t *testing.T, db *quoratetest.Local) {
			mustDo(t, db, lease.Open{}) // it starts the clock, so that the next ones expire with the same tick
			var names []string
			for _, parts := range []int{250, lease.PartsMax} {
				holder, next := mustDo(t, db, lease.Open{TTL: time.Second}), mustDo(t, db, lease.Open{TTL: time.Hour})
				for range parts {
					name := strings.Repeat("\x00", lease.NameBytesMax-4) + fmt.Sprint(len(names))
					names = append(names, name)
					mustDo(t, db, lease.Acquire{Name: name, Session: holder})
					mustDo(t, db, lease.Acquire{Name: name, Session: next, Value: strings.Repeat("v", lease.ValueBytesMax)})
				}
				if closed {
					mustDo(t, db, lease.Close{Session: holder})
				}
			}
			if !closed {
				db.Advance(2 * time.Second)
			}
			for i, name := range names {
				if got := holders(t, db, name); len(got) != 1 || got[0].Value == "" {
					t.Fatalf("closed: %t: lock %d was not passed on", closed, i)
				}
			}
		})
	}
}

func TestRemaining(t *testing.T) {
	inLocal(t, func(t *testing.T, db *quoratetest.Local) {
		mustDo(t, db, lease.Open{TTL: time.Hour})
		db.Advance(130 * time.Millisecond)
		query := lease.Remaining{Session: mustDo(t, db, lease.Open{})}
		db.Advance(3210 * time.Millisecond)
		got, err := quorate.Ask(t.Context(), db, query)
		if err != nil || got.TTL != 10*time.Second {
			t.Fatalf("got %+v, %v", got, err)
		}
		db.Advance(got.Remaining - time.Millisecond)
		if last, err := quorate.Ask(t.Context(), db, query); err != nil || last.Remaining != time.Millisecond {
			t.Errorf("a millisecond before the end: got %+v, %v", last, err)
		}
		db.Advance(time.Millisecond)
		if _, err := quorate.Ask(t.Context(), db, query); !errors.Is(err, lease.ErrEnded) {
			t.Errorf("at the end: got %v", err)
		}
	})
}

func TestOpen_InACommand_ExceedsTTLMax(t *testing.T) {
	const ttl = 290 * 365 * 24 * time.Hour
	tx := quoratetest.NewTx(t, lease.Service)
	id, _ := lease.Open{TTL: ttl}.Apply(tx)
	if got, err := (lease.Remaining{Session: id}).Read(&tx.View); err != nil || got.TTL != ttl || got.Remaining < ttl {
		t.Errorf("got %+v, %v", got, err)
	}
}
