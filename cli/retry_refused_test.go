package cli_test

import (
	"strings"
	"testing"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/quoratetest"
)

// strictTake is Take in a release that refuses every call, and numberedTake in one that cannot read it.
type (
	strictTake   struct{ Queue string }
	numberedTake struct{ Queue int64 }
)

func (strictTake) Validate() error                    { return quorate.Errorf(quorate.CodeInvalid, "closed today") }
func (strictTake) Apply(*quorate.Tx) (int64, error)   { return 0, nil }
func (numberedTake) Apply(*quorate.Tx) (int64, error) { return 0, nil }

func TestRetry_RefusedByANewerRelease(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		addr := mustServe(t, quoratetest.NewLocal(t, tickets))
		take := func(service *quorate.Service, id string) result {
			return runService(t.Context(), t, service, "", "take", "visa", "--id", id, "--addr", addr)
		}
		first := take(tickets, "applied")
		for refusal, op := range map[string]quorate.Operation{
			"closed today": quorate.Write[strictTake]("TAKE", ""), "argument queue": quorate.Write[numberedTake]("TAKE", ""),
		} {
			later := quorate.Define("tickets", op)
			if got := take(later, "applied"); got != first || got.exit != 0 {
				t.Errorf("%s: the retry gets %+v, the first answer was %+v", refusal, got, first)
			}
			if got := take(later, "new"); got.exit != 2 || !strings.Contains(got.log, refusal) {
				t.Errorf("%s: a new call gets %+v", refusal, got)
			}
		}
	})
}
