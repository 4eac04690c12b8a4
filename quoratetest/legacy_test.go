//lint:file-ignore SA1019 these tests are about the deprecated names

package quoratetest_test

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/quoratetest"
)

// goesBy writes or returns something that depends on its source.
type goesBy struct{ Source string }

func (g goesBy) Apply(tx *quorate.Tx) (uint64, error) {
	before, _ := tx.Get([]byte("k"))
	switch g.Source {
	case "result":
		return rand.Uint64(), nil
	case "write":
		tx.Set([]byte("k"), fmt.Append(nil, rand.Uint64()))
	case "seconds":
		tx.Set([]byte("k"), fmt.Append(nil, time.Now().Unix()))
	case "expiry":
		tx.SetUntil([]byte("k"), nil, tx.Now().Add(time.Hour+rand.N(time.Hour)))
	default:
		tx.Set([]byte("k"), fmt.Append(nil, len(before), tx.Rand().Uint64(), tx.Now()))
	}
	return 0, nil
}

var goingBy = quorate.Define("sources", quorate.Write[goesBy]("GO", ""))

func TestCheckDeterminism(t *testing.T) {
	for source, want := range map[string]string{"result": "returned", "write": "set", "seconds": "946684801", "expiry": "expire", "tx": ""} {
		synctest.Test(t, func(t *testing.T) {
			found := strings.Join(quoratetest.Fails(func(t testing.TB) {
				quoratetest.CheckDeterminism(t, goingBy, func(*rand.Rand) any { return goesBy{source} }, quoratetest.Calls(5))
			}), "\n")
			if (found == "") != (want == "") || !strings.Contains(found, want) {
				t.Errorf("%s: the test fails with %q, want %q", source, found, want)
			}
		})
	}
}
