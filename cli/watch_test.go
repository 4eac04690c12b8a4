package cli_test

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/kv"
	"github.com/quorate/quorate/quoratetest"
)

func TestWatch_WaitsForItsTimeout(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		state, began := quoratetest.NewLocal(t, kv.Service), time.Now()
		node := mustServe(t, answering(func(ctx context.Context, calls []quorate.Call) []quorate.Reply {
			if time.Since(began) < 80*time.Second {
				return []quorate.Reply{notApplied}
			}
			return state.Execute(ctx, calls)
		}))
		got := run(t, "", "watch", "--addr", node, "--timeout", "45s")
		if took := time.Since(began); got.exit != 4 || took != 45*time.Second || !strings.Contains(got.log, "no leader") {
			t.Errorf("after %v: exit %d, errors %q", took, got.exit, got.log)
		}
		if got := run(t, "", "watch", "--addr", node, "--timeout", "45s", "--follow=false"); got.exit != 0 || got.log != "" {
			t.Errorf("with a leader after 35 s: exit %d, errors %q", got.exit, got.log)
		}
	})
}
