package quoratetest_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/quoratetest"
)

// onEachDB runs a test in virtual time against each implementation of quorate.DB.
func onEachDB(t *testing.T, test func(t *testing.T, on quorate.DB)) {
	t.Helper()
	for name, open := range map[string]func(t *testing.T) quorate.DB{
		"Local":          func(t *testing.T) quorate.DB { return quoratetest.NewLocal(t, bank) },
		"Local.Follower": func(t *testing.T) quorate.DB { return quoratetest.NewLocal(t, bank).Follower() },
		"Cluster":        func(t *testing.T) quorate.DB { return quoratetest.NewCluster(t, bank, 3) },
		"leader":         func(t *testing.T) quorate.DB { return quoratetest.NewCluster(t, bank, 3).Leader() },
		"follower":       func(t *testing.T) quorate.DB { return quoratetest.NewCluster(t, bank, 3).Follower() },
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T) { test(t, open(t)) })
		})
	}
}

func TestUpdate_AllOrNothing(t *testing.T) {
	onEachDB(t, func(t *testing.T, on quorate.DB) {
		errRefused := errors.New("refused")
		move := func(amount int64, err error) error {
			return on.Update(t.Context(), func(tx *quorate.Tx) error {
				balances.Put(tx, 1, durable(tx, 1)-amount)
				balances.Put(tx, 2, durable(tx, 2)+amount)
				return err
			})
		}
		if err := move(30, nil); err != nil {
			t.Error(err)
		}
		if err := move(50, errRefused); err != errRefused {
			t.Errorf("the error of the function became %v", err)
		}
		if err := on.View(t.Context(), func(view *quorate.View) error {
			if first, second := durable(view, 1), durable(view, 2); first != 70 || second != 130 {
				t.Errorf("the balances are %d and %d", first, second)
			}
			return errRefused
		}); err != errRefused {
			t.Errorf("the error of the function became %v", err)
		}
		if got := mustAsk(t, on, balance{1}); got != 70 {
			t.Errorf("a query reads %d", got)
		}
	})
}

func TestUpdateAndView_Caller(t *testing.T) {
	onEachDB(t, func(t *testing.T, on quorate.DB) {
		ctx := quorate.WithCaller(t.Context(), "ann")
		var callers []string
		if err := errors.Join(
			on.Update(ctx, func(tx *quorate.Tx) error { callers = append(callers, tx.Caller()); return nil }),
			on.View(ctx, func(view *quorate.View) error { callers = append(callers, view.Caller()); return nil }),
		); err != nil {
			t.Error(err)
		}
		if got := strings.Join(callers, " "); got != "ann ann" {
			t.Errorf("the callers are %q", got)
		}
	})
}

func TestUpdateAndView_UnlistedTable(t *testing.T) {
	onEachDB(t, func(t *testing.T, on quorate.DB) {
		for _, err := range []error{
			on.Update(t.Context(), func(tx *quorate.Tx) error { leases.Put(tx, "north", "ann"); return nil }),
			on.View(t.Context(), func(view *quorate.View) error { leases.Get(view, "north"); return nil }),
		} {
			const want = `table "leases" is not part of service "bank": list it in quorate.Define("bank", …)`
			if quorate.CodeOf(err) != quorate.CodeInternal || err.Error() != want {
				t.Errorf("%v", err)
			}
		}
	})
}

func TestUpdateAndView_MisusedTable(t *testing.T) {
	onEachDB(t, func(t *testing.T, on quorate.DB) {
		misuse := func(view *quorate.View) error {
			balances.Range(view, quorate.PrefixFields(int64(1), 1))
			return nil
		}
		once := func(tx *quorate.Tx) (bool, error) { return true, misuse(&tx.View) }
		for name, err := range map[string]error{
			"View":       on.View(t.Context(), misuse),
			"Update":     on.Update(t.Context(), func(tx *quorate.Tx) error { return misuse(&tx.View) }),
			"UpdateOnce": errorOf(quorate.UpdateOnce(t.Context(), on, "id", once)),
		} {
			if quorate.CodeOf(err) != quorate.CodePanicked || !strings.Contains(err.Error(), "whose key is not a struct") {
				t.Errorf("%s: %v", name, err)
			}
		}
	})
}

func TestUpdateAndView_CanceledContext(t *testing.T) {
	onEachDB(t, func(t *testing.T, on quorate.DB) {
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		for _, err := range []error{
			on.Update(ctx, func(*quorate.Tx) error { t.Error("Update runs its function"); return nil }),
			on.View(ctx, func(*quorate.View) error { t.Error("View runs its function"); return nil }),
		} {
			if quorate.CodeOf(err) != quorate.CodeUnavailable || quorate.OutcomeUnknown(err) {
				t.Errorf("%v", err)
			}
		}
	})
}

// The node was stopped, or was killed while the function ran.
func TestUpdateAndView_OnAStoppedNode(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := quoratetest.NewCluster(t, bank, 1)
		n := c.Leader()
		if err := n.Update(t.Context(), func(*quorate.Tx) error { c.Kill(n); return nil }); !quorate.OutcomeUnknown(err) {
			t.Errorf("Update on a killed node returned %v", err)
		}
		c.Start(n)
		if err := n.View(t.Context(), func(*quorate.View) error { c.Kill(n); return nil }); quorate.CodeOf(err) != quorate.CodeUnavailable {
			t.Errorf("View on a killed node returned %v", err)
		}
		for _, err := range []error{
			n.Update(t.Context(), func(*quorate.Tx) error { t.Error("Update runs its function"); return nil }),
			n.View(t.Context(), func(*quorate.View) error { t.Error("View runs its function"); return nil }),
		} {
			if quorate.CodeOf(err) != quorate.CodeUnavailable || quorate.OutcomeUnknown(err) {
				t.Errorf("on a stopped node: %v", err)
			}
		}
	})
}

func TestView_Stale_OnANodeThatIsCutOff(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := quoratetest.NewCluster(t, bank, 3)
		n := c.Follower()
		mustAsk(t, n, balance{1})
		c.Cut(n)
		mustDo(t, c, transfer{1, 2, 10})
		var left int64
		look := func(view *quorate.View) error { left = durable(view, 1); return nil }
		if err := n.View(t.Context(), look, quorate.Stale(time.Minute)); err != nil || left != opening {
			t.Errorf("the balance is %d, %v", left, err)
		}
	})
}

func TestLocal_Update_AbandonsASlowFunction(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		on := quoratetest.NewLocal(t, bank)
		err := on.Update(t.Context(), func(tx *quorate.Tx) error {
			time.Sleep(time.Hour)
			balances.Put(tx, 1, 0)
			return nil
		})
		if quorate.CodeOf(err) != quorate.CodeTooSlow {
			t.Errorf("a function that takes an hour returned %v", err)
		}
		time.Sleep(2 * time.Hour)
		if got := mustAsk(t, on, balance{1}); got != opening {
			t.Errorf("after the function was abandoned the balance is %d", got)
		}
	})
}
