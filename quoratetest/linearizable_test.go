package quoratetest_test

import (
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/kv"
	"github.com/quorate/quorate/quoratetest"
)

func TestCheckLinearizable_Bank(t *testing.T) {
	testkit.Concurrent(t)
	quoratetest.CheckLinearizable(t, bank, bankModel, banking, quoratetest.For(testkit.Size(0, time.Second)))
}

func TestCheckLinearizable_BankOnFiveNodes(t *testing.T) {
	testkit.Long(t)
	quoratetest.CheckLinearizable(t, bank, bankModel, banking, quoratetest.For(time.Second), quoratetest.Members(5), quoratetest.Callers(6))
}

func TestCheckLinearizable_BankWithObservers(t *testing.T) {
	testkit.Long(t)
	quoratetest.CheckLinearizable(t, bank, bankModel, banking, quoratetest.For(time.Second), quoratetest.Observers(2))
}

// leaky is a transfer that sometimes loses money.
type leaky struct{ From, To, Amount int64 }

func (c leaky) Apply(tx *quorate.Tx) (int64, error) {
	left, err := transfer(c).Apply(tx)
	if c.Amount == 13 && err == nil {
		balances.Put(tx, c.To, durable(tx, c.To)-1)
	}
	return left, err
}

func TestCheckLinearizable_FindsMistakes(t *testing.T) {
	testkit.Long(t)
	leakyBank := quorate.Define("bank", balances, quorate.Write[leaky]("TRANSFER", ""), quorate.Read[total]("TOTAL", ""))
	leaking := func(r *rand.Rand) any {
		if r.IntN(2) == 0 {
			return total{}
		}
		return leaky{r.Int64N(accounts), r.Int64N(accounts), r.Int64N(20)}
	}
	explain := bankModel
	explain.Step = func(paid ledger, call any, got quoratetest.Answer) (ledger, bool) {
		if c, ok := call.(leaky); ok {
			call = transfer(c)
		}
		return bankModel.Step(paid, call, got)
	}
	for _, c := range []struct {
		name string
		want string
		test func(t testing.TB)
	}{
		{"a sum that changes", "which the model does not allow after the earlier calls", func(t testing.TB) {
			quoratetest.CheckLinearizable(t, leakyBank, explain, leaking)
		}},
		{"a model that is wrong", "which the model does not allow after the earlier calls", func(t testing.TB) {
			quoratetest.CheckLinearizable(t, bank, quoratetest.Model[int64]{
				Step: func(n int64, _ any, got quoratetest.Answer) (int64, bool) { return n, got.Is(7) },
			}, func(*rand.Rand) any { return total{} })
		}},
		{"a call of another service", "the generator returned quoratetest_test.leaky{From:0, To:0, Amount:0}: service bank has no operation of type ", func(t testing.TB) {
			quoratetest.CheckLinearizable(t, bank, bankModel, func(*rand.Rand) any { return leaky{} })
		}},
		{"a call that is not well formed", `the generator returned kv.Get{Key:""}: `, func(t testing.TB) {
			quoratetest.CheckLinearizable(t, kv.Service, bankModel, func(*rand.Rand) any { return kv.Get{} })
		}},
		{"no call", "the generator returned 5: a command or query is a struct", func(t testing.TB) {
			quoratetest.CheckLinearizable(t, bank, bankModel, func(*rand.Rand) any { return 5 })
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			// Fake creates no bubble.
			synctest.Test(t, func(t *testing.T) {
				mustBeTold(t, c.want, c.test)
				found := quoratetest.Fails(c.test)
				if len(found) == 1 && !saysHowToRepeat(found[0]) {
					t.Errorf("the failure does not say how to repeat it: %q", found)
				}
			})
		})
	}
}
