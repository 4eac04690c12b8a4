package quoratetest_test

import (
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/core"
	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/quoratetest"
)

// misplaced is a query that is true in the places for which isWrong is.
type misplaced struct{}

var isWrong func(*core.ApplyContext) bool

func (misplaced) Read(v *quorate.View) (bool, error) { return isWrong(bridge.Handle(v).At()), nil }

// misplacedModel returns the model and the generator of a bank in which misplaced must be false.
func misplacedModel() (quoratetest.Model[ledger], func(*rand.Rand) any) {
	model := bankModel
	model.Step = func(paid ledger, call any, got quoratetest.Answer) (ledger, bool) {
		if call == (misplaced{}) {
			return paid, got.Is(false)
		}
		return bankModel.Step(paid, call, got)
	}
	return model, func(r *rand.Rand) any { return []any{misplaced{}, banking(r)}[r.IntN(2)] }
}

func TestUpgradeFrom_ChecksQueriesInFunctions(t *testing.T) {
	testkit.Long(t)
	release := func() *quorate.Service { return quorate.Define("bank", bank, quorate.Read[misplaced]("MISPLACED", "")) }
	model, calls := misplacedModel()
	for want, wrong := range map[string]func(*core.ApplyContext) bool{
		"in a View was answered":    func(at *core.ApplyContext) bool { return at.Parent != nil },
		"in an Update was answered": func(at *core.ApplyContext) bool { return at.Optimistic },
	} {
		isWrong = wrong
		inBubble(t, func(t *testing.T) {
			found := quoratetest.Fails(func(t testing.TB) {
				quoratetest.CheckLinearizable(t, release(), model, calls, quoratetest.UpgradeFrom(release()))
			})
			if !strings.Contains(strings.Join(found, "\n"), want) {
				t.Errorf("the test fails with %q, want %q", found, want)
			}
		})
	}
}

// misplacedBefore is misplaced in a copy of the package, as the older release is in a user's test.
type misplacedBefore struct{}

func (misplacedBefore) Read(v *quorate.View) (bool, error) {
	return bridge.Handle(v).At().Parent != nil, nil
}

func TestUpgradeFrom_RunsFunctionsOnOlderNodes(t *testing.T) {
	testkit.Long(t)
	older := quorate.Define("bank", bank, quorate.Read[misplacedBefore]("MISPLACED", ""))
	newer := quorate.Define("bank", bank, quorate.Read[misplaced]("MISPLACED", ""))
	isWrong = func(*core.ApplyContext) bool { return false }
	model, calls := misplacedModel()
	inBubble(t, func(t *testing.T) {
		found := quoratetest.Fails(func(t testing.TB) {
			quoratetest.CheckLinearizable(t, newer, model, calls, quoratetest.UpgradeFrom(older))
		})
		if !strings.Contains(strings.Join(found, "\n"), "was answered") {
			t.Errorf("the test fails with %q, want a wrong answer of the older release", found)
		}
	})
}
