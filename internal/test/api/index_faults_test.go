package api_test

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/quoratetest"
)

// Shuffle makes random writes.
type Shuffle struct{ Seed int64 }

func (s Shuffle) Apply(tx *quorate.Tx) (bool, error) {
	r := rand.New(rand.NewPCG(uint64(s.Seed), 0))
	for range 3 {
		writeAnyhow(tx, r)
	}
	return true, nil
}

// Audit fails if an index differs from its table.
type Audit struct{}

func (Audit) Read(view *quorate.View) (bool, error) { return true, registryDiffers(view) }

func TestIndex_EqualsAScan_UnderFaults(t *testing.T) {
	testkit.Long(t)
	service := quorate.Define("audited", registry, quorate.Write[Shuffle]("SHUFFLE", ""), quorate.Read[Audit]("AUDIT", ""))
	quoratetest.CheckLinearizable(t, service, quoratetest.Model[bool]{
		Step: func(_ bool, call any, got quoratetest.Answer) (bool, bool) {
			_, writes := call.(Shuffle)
			return false, got.Is(true) || writes && got.Fails(quorate.CodeConflict)
		},
	}, func(r *rand.Rand) any {
		return []any{Shuffle{r.Int64()}, Audit{}}[r.IntN(2)]
	}, quoratetest.For(time.Millisecond))
}
