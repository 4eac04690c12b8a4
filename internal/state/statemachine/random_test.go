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
	"github.com/quorate/quorate/internal/test/seeds"
	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/kv"
)

// tight limits are reached by a few hundred calls.
var tight = statemachine.Limits{Window: 200 * time.Second, CachedRepliesMax: 60}

// Three nodes lead in turn, crash, and receive snapshots. The leader commits its in-memory batch,
// the others merge bytes, and all have the same state after each entry.
func TestMachine_RandomCalls_SameStateOnAllNodes(t *testing.T) {
	long := strings.Repeat("long ", 300)
	for name, c := range map[string]struct {
		service *quorate.Service
		forms   []string // of calls; K is a key
	}{
		"test": {service, []string{
			"PUT K 7", "INC K", "INC K", "INC K -3", "GET K", "FAIL K", "BOOM K", "BOOMSCAN", "TOTAL", "ROTATE K", "DICE", "DICE", "NOW", "COUNT",
			"CLEAR", "DEEP 40", "LARGE 300", "BOOMREAD", "HOLD K v 5", "HOLD K v 60", "KEEP K 30", "REPLACE K r", "KEEP K", "LEFT K", "REVISION",
			"TXN each 0 2 HOLD 3 K t 9 FAIL 1 K", "TXN all 0 2 HOLD 3 K t 9 FAIL 1 K", `TXN all 1 1 GET 1 K ="7" KEEP 2 K 3`,
		}},
		"kv": {kv.Service, []string{
			"PUT K 1", "PUT K " + strings.ReplaceAll(long, " ", "-"), "PUT K 5 9000", "INC K", "CAS K 2 1", "GETPUT K 3", "MPUT - K 1 L 2", "MDELETE K L", "GETDEL K",
			"FLUSH", "INCFLOAT K 1.5", "APPEND K more", "APPEND L more", "SETRANGE K 700 changed", "EXPIRE K 20000", "EXPIRE K 3000", "PERSIST K", "GETEX K 9000",
			"RENAME K L", "RENAME L K", "COPY K L", "COPY L K 1", "SCAN", "RANDOM 3",
		}},
	} {
		t.Run(name, func(t *testing.T) {
			rng := seeds.Random(t)
			leader := newPair(t, c.service, tight)
			leader.followers = append(leader.followers, newReplica(t, c.service, tight))
			for range testkit.Size(40, 200) {
				if rng.IntN(5) > 0 {
					calls := make([]quorate.Call, rng.IntN(8))
					for i := range calls {
						calls[i] = randomCall(t, c.service, rng, c.forms[rng.IntN(len(c.forms))])
					}
					leader.apply(t, calls...)
				} else {
					leader = leader.disturb(t, rng)
				}
				leader.pass(time.Duration(rng.Int64N(20)-4) * time.Second)
				leader.mustAgree(t)
			}
		})
	}
}

// disturb restarts, flushes or replaces a node, or changes the leader, which it returns.
func (r *replica) disturb(t *testing.T, rng *rand.Rand) *replica {
	t.Helper()
	which := rng.IntN(len(r.followers))
	follower := r.followers[which]
	switch rng.IntN(5) {
	case 0:
		r.restart(t)
	case 1:
		follower.restart(t)
	case 2:
		must(t, r.machine.Flush())
		must(t, follower.machine.Flush())
	case 3:
		follower.receive(t, r)
	case 4: // while an entry of the old leader is in flight
		late := r.execute(t, randomCall(t, r.config.Service, rng, "INC K"))
		follower.followers, r.followers = r.followers, nil
		follower.followers[which] = r
		follower.index, follower.stamp = r.index, r.stamp
		follower.stamp.Term++
		follower.merge(t, noOp(follower.stamp.Term))
		if outcome := follower.merge(t, late.Entry); outcome != statemachine.Skipped {
			t.Errorf("the outcome of an entry of the previous leader is %d", outcome)
		}
		return follower
	}
	return r
}

// randomCall returns a call of the given form, mostly with an id.
func randomCall(t *testing.T, service *quorate.Service, rng *rand.Rand, form string) quorate.Call {
	t.Helper()
	words := strings.Fields(form)
	args := make([][]byte, len(words)-1)
	for i, word := range words[1:] {
		switch word {
		case "K":
			args[i] = fmt.Appendf(nil, "key%02d", rng.IntN(12))
		case "L":
			args[i] = []byte("other")
		case "-":
		default:
			args[i] = []byte(word)
		}
	}
	call := quorate.Call{Name: words[0]}
	if call.Name != "TXN" { // whose text is JSON, and not its arguments
		op, _ := bridge.Lookup(service, &call)
		var err error
		args, err = callargs.FromText(op, args)
		must(t, err)
	}
	bridge.Raw(&call).Args = args
	switch rng.IntN(3) {
	case 0:
		call.ID = quorate.CallID(fmt.Sprint(rng.IntN(200)))
	case 1:
		number := 1 + rng.Uint64N(300)
		call.ID, bridge.Raw(&call).AckedBelow = quorate.CallID(session.ID(fmt.Sprint("s", rng.IntN(2)), number)), 1
		if rng.IntN(20) == 0 {
			bridge.Raw(&call).AckedBelow += rng.Uint64N(number)
		}
	}
	return call
}
