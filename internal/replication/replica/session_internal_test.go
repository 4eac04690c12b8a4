package replica

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/base/session"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/kv"
)

// The cluster caches a limited number of replies for an hour and refuses further calls beyond that.
// Replies that their callers have received must not count.
func TestSession_AfterASlowCall_LeavesNoCachedReplies(t *testing.T) {
	testkit.Concurrent(t)
	synctest.Test(t, func(t *testing.T) {
		r, stop := startAlone(t)
		defer stop()
		call, err := kv.Service.Call(kv.Inc{Key: "hits"})
		if err != nil {
			t.Fatal(err)
		}
		bridge.Raw(&call).Once = true // as quorate.Do sets it
		calls := slices.Repeat([]quorate.Call{call}, 1<<10)
		for range 3 {
			slow := r.sessions.Begin(1)
			if id := slow.ID(0); !strings.HasPrefix(id, session.NodePrefix) {
				t.Errorf("id %q counts towards the limit of clients", id)
			}
			for range session.Span/len(calls) + 1 { // the last slice is in a new session
				for _, reply := range r.Execute(t.Context(), calls) {
					if reply.Err != nil {
						t.Fatal(reply.Err)
					}
				}
			}
			r.endCalls(&r.sessions, slow)
			time.Sleep(time.Second)
			if known := r.data.Machine.Meta().Sessions; known > 2*uint64(len(calls))/16 { // sixteen replies share a key
				t.Errorf("the cluster keeps %d keys of replies that their callers have", known)
			}
		}
	})
}
