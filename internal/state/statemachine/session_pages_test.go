package statemachine_test

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/base/session"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/calls/callargs"
	"github.com/quorate/quorate/internal/state/statemachine"
	"github.com/quorate/quorate/internal/storage"
	"github.com/quorate/quorate/internal/test/seeds"
	"github.com/quorate/quorate/internal/test/testkit"
)

// makeText returns a text that its arguments do not contain, so the stored reply is no echo and has the whole length.
type makeText struct{ Number, Length int64 }

func (m makeText) Apply(*quorate.Tx) (string, error) {
	return fmt.Sprint(m.Number, "x", strings.Repeat("x", int(m.Length))), nil
}

var texts = quorate.Define("texts", quorate.Write[makeText]("TEXT", ""))

// textInSession returns a call of the session "s" that is answered with a text of a length.
func textInSession(number, ackedBelow uint64, length int) quorate.Call {
	call := withID(session.ID("s", number), callOf("TEXT", fmt.Sprint(number), fmt.Sprint(length)))
	bridge.Raw(&call).AckedBelow = ackedBelow
	return call
}

// Calls arrive in any order and any number of times, with short and long replies, while the client acknowledges some
// and skips numbers. The model is the first reply to each number.
func TestSessions_Retry_GetsTheFirstReply(t *testing.T) {
	for seed := range seeds.From(t, testkit.Size[uint64](3, 20)) {
		rng := rand.New(rand.NewPCG(seed, 0))
		r := newPair(t, texts, statemachine.DefaultLimits)
		first, acked := make(map[uint64]quorate.Reply), uint64(1)
		for range 40 {
			acked += []uint64{0, 0, 3, 17, 40, 5000}[rng.IntN(6)]
			var calls []quorate.Call
			var numbers []uint64
			for range 1 + rng.IntN(60) {
				number := max(acked+rng.Uint64N(80), 21) - 20
				numbers, calls = append(numbers, number), append(calls, textInSession(number, min(acked, number), int(number*7%70)))
			}
			for i, got := range r.apply(t, calls...) {
				want, again := first[numbers[i]]
				switch {
				case numbers[i] < acked && quorate.CodeOf(got.Err) == quorate.CodeIDReused:
				case got.Err != nil || !strings.HasPrefix(got.Value.Text(), fmt.Sprint(numbers[i], "x")):
					t.Fatalf("seed %d: call %d: %v, %v", seed, numbers[i], got.Value, got.Err)
				case again && (got.Revision != want.Revision || got.Value.Text() != want.Value.Text()):
					t.Fatalf("seed %d: call %d ran at revision %d, and again at %d", seed, numbers[i], want.Revision, got.Revision)
				default:
					first[numbers[i]] = got
				}
			}
		}
		r.mustAgree(t)
		must(t, r.apply(t, textInSession(acked+1000, acked+1000, 0))[0].Err)
		if keys := r.machine.Meta().Sessions; keys != 2 {
			t.Errorf("seed %d: %d keys are left after all calls were acknowledged, want the session and one page", seed, keys)
		}
		r.receive(t, r) // a snapshot is refused if its keys were miscounted
	}
}

func TestSessions_ShortRepliesShareKeys(t *testing.T) {
	r := newReplica(t, texts, statemachine.DefaultLimits)
	for number := range uint64(159) {
		must(t, r.apply(t, textInSession(number+1, 1, 8))[0].Err)
	}
	if keys := r.machine.Meta().Sessions; keys != 11 {
		t.Errorf("159 replies have %d keys, want the session and 10 pages", keys)
	}
}

// A session is too old, and too large to be evicted at once. Its client comes back in the middle of that, and sends
// all calls again.
func TestSessions_EvictedInPart_KeysAreCounted(t *testing.T) {
	r := newReplica(t, texts, statemachine.Limits{Window: time.Minute, CachedRepliesMax: 1 << 20})
	var calls []quorate.Call
	for number := range uint64(3500) {
		calls = append(calls, textInSession(number+1, 1, 100))
	}
	r.apply(t, calls...)
	all := r.machine.Meta().Sessions
	r.pass(time.Hour)
	r.apply(t)
	if left := r.machine.Meta().Sessions; left == 0 || left == all {
		t.Fatalf("one entry left %d of %d keys", left, all)
	}
	r.apply(t, calls[0]) // the session is young again
	r.apply(t, calls...)
	if got := r.machine.Meta().Sessions; got != all {
		t.Errorf("%d keys are counted, and there are %d", got, all)
	}
	r.receive(t, r)
}

// Long replies may have a megabyte each. None is left of a session that was closed, wherever in a page it ends.
func TestSessions_Close_DropsLongReplies(t *testing.T) {
	for _, next := range []uint64{47, 48, 2040} {
		r := newReplica(t, texts, statemachine.DefaultLimits)
		var calls []quorate.Call
		for number := uint64(1); number < next; number++ {
			calls = append(calls, textInSession(number, 1, 100))
		}
		r.apply(t, calls...)
		r.apply(t, repeated(int(next-1)/session.DropMin+1, callargs.AckCall(session.ID("s", next), next))...)
		if keys := r.machine.Meta().Sessions; keys != 2 {
			t.Errorf("%d keys are left of %d calls, want the session and one page", keys, next-1)
		}
	}
}

// The pages of a session that another release has written cannot be searched, so its calls may have run.
func TestSessions_OtherVersion_NoCallRunsAgain(t *testing.T) {
	r := newReplica(t, texts, statemachine.DefaultLimits)
	must(t, r.apply(t, textInSession(1, 1, 0))[0].Err)
	view := r.config.Store.View()
	batch := view.Begin()
	batch.Set(storage.Sessions, []byte("\x01s\x00\x00\x00\x00\x00\x00\x00\x00"), []byte{0xff})
	batch.Accept()
	must(t, batch.Commit(view.Meta()))
	view.Release()
	for _, ackedBelow := range []uint64{0, 1} {
		if err := r.apply(t, textInSession(100, ackedBelow, 0))[0].Err; !quorate.OutcomeUnknown(err) {
			t.Errorf("a call that acknowledges those below %d: %v, want an unknown outcome", ackedBelow, err)
		}
	}
}
