package quoratetest_test

import (
	"cmp"
	"context"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/kv"
	"github.com/quorate/quorate/quoratetest"
	"github.com/quorate/quorate/values"
)

// mustDo runs a command and returns its result.
func mustDo[R any](t testing.TB, on quorate.Executor, cmd quorate.Command[R], options ...quorate.Option) R {
	t.Helper()
	result, err := quorate.Do(testkit.Context(t), on, cmd, options...)
	if err != nil {
		t.Fatalf("%+v: %v", cmd, err)
	}
	return result
}

// mustAsk asks a query and returns its result.
func mustAsk[R any](t testing.TB, on quorate.Executor, q quorate.Query[R]) R {
	t.Helper()
	result, err := quorate.Ask(testkit.Context(t), on, q)
	if err != nil {
		t.Fatalf("%+v: %v", q, err)
	}
	return result
}

// mustBeTold checks that a test fails with a single message.
func mustBeTold(t *testing.T, want string, test func(t testing.TB)) {
	t.Helper()
	found := quoratetest.Fails(test)
	if len(found) != 1 || !strings.Contains(found[0], want) {
		t.Errorf("the test fails with %q, want one message with %q", found, want)
	}
}

// saysHowToRepeat reports whether a failure has the command that repeats it, with the seed of this run.
func saysHowToRepeat(failure string) bool {
	seed := cmp.Or(os.Getenv("QUORATETEST_SEED"), "1")
	if seed == "0" {
		seed = "[1-9][0-9]*" // each check draws its own
	}
	return regexp.MustCompile(`repeat it with: QUORATETEST_SEED=` + seed + ` go test -run '\^TestOfAUser\$'`).MatchString(failure)
}

func TestNewTx_IsEmptyAndWritable(t *testing.T) {
	tx := quoratetest.NewTx(t, bank)
	left, err := transfer{From: 1, To: 2, Amount: 30}.Apply(tx)
	if left != 70 || err != nil {
		t.Errorf("Apply = %d, %v", left, err)
	}
	if sum, err := (total{}).Read(&tx.View); sum != accounts*opening || err != nil {
		t.Errorf("the sum is %d, %v", sum, err)
	}
	if tx.Revision() != 1 || !tx.Now().Equal(time.Date(2000, 1, 1, 0, 0, 0, 0, time.UTC)) {
		t.Errorf("it is %v at revision %d", tx.Now(), tx.Revision())
	}
	if _, found := balances.Get(quoratetest.NewTx(t, bank), 1); found {
		t.Error("a second transaction sees the state of the first")
	}
}

func TestLocal_Execute_AnswersAsANode(t *testing.T) {
	on := quoratetest.NewLocal(t, bank)
	if left := mustDo(t, on, transfer{1, 2, 30}); left != 70 {
		t.Errorf("the balance is %d, want 70", left)
	}
	if _, err := quorate.Do(t.Context(), on, transfer{1, 2, 80}); quorate.CodeOf(err) != overdrawn {
		t.Errorf("an overdraft returned %v", err)
	}
	if got := mustAsk(t, on, balance{2}); got != 130 {
		t.Errorf("account 2 has %d", got)
	}
	if _, err := quorate.Do(t.Context(), on, kv.Flush{}); quorate.CodeOf(err) != quorate.CodeUnknownOperation {
		t.Errorf("a command of another service returned %v", err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := quorate.Do(ctx, on, transfer{1, 2, 1}); quorate.CodeOf(err) != quorate.CodeUnavailable || quorate.OutcomeUnknown(err) {
		t.Errorf("with a canceled context: %v", err)
	}
}

func TestLocal_Execute_Transactions(t *testing.T) {
	on := quoratetest.NewLocal(t, bank)
	txn := mustTxn(t, transfer{1, 2, 60}, transfer{1, 3, 60})
	if reply := on.Execute(t.Context(), []quorate.Call{txn})[0]; quorate.CodeOf(reply.Err) != overdrawn {
		t.Errorf("the second transfer is an overdraft, and the transaction returned %v", reply.Err)
	}
	if got := mustAsk(t, on, balance{1}); got != opening {
		t.Errorf("the first transfer was not rolled back: account 1 has %d", got)
	}
}

func TestLocal_Advance_MovesTheClock(t *testing.T) {
	on := quoratetest.NewLocal(t, kv.Service)
	began := on.Now()
	mustDo(t, on, kv.Put{Key: "lease", Value: values.Int(1)})
	mustDo(t, on, kv.Expire{Key: "lease", TTL: new(int64(60_000))})
	on.Advance(59 * time.Second)
	mustAsk(t, on, kv.Get{Key: "lease"})
	on.Advance(time.Second)
	if _, err := quorate.Ask(t.Context(), on, kv.Get{Key: "lease"}); quorate.CodeOf(err) != quorate.CodeNotFound {
		t.Errorf("the lease ended early: %v", err)
	}
	if passed := on.Now().Sub(began); passed != time.Minute {
		t.Errorf("the clock advanced by %v", passed)
	}
	if err := on.View(t.Context(), func(view *quorate.View) error {
		if keys, err := (kv.Scan{}).Read(view); err != nil || len(keys.Keys) > 0 || !view.Now().Equal(on.Now()) {
			t.Errorf("at %v a view shows %v, %v, at %v", on.Now(), keys, err, view.Now())
		}
		return nil
	}); err != nil {
		t.Error(err)
	}
}

// slow is a command that takes an hour.
type slow struct{}

func (slow) Apply(tx *quorate.Tx) (int64, error) {
	time.Sleep(time.Hour)
	balances.Put(tx, 1, 0)
	return 0, nil
}

func TestLocal_Execute_AbandonsASlowCommand(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		on := quoratetest.NewLocal(t, quorate.Define("bank", balances, quorate.Write[slow]("SLOW", ""), quorate.Read[balance]("BALANCE", "")))
		if _, err := quorate.Do(t.Context(), on, slow{}); quorate.CodeOf(err) != quorate.CodeTooSlow {
			t.Errorf("a command that takes an hour returned %v", err)
		}
		time.Sleep(2 * time.Hour)
		if got := mustAsk(t, on, balance{1}); got != opening {
			t.Errorf("after it was abandoned the balance is %d", got)
		}
	})
}
