package statemachine_test

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/base/session"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/state/admission"
	"github.com/quorate/quorate/internal/state/statemachine"
	"github.com/quorate/quorate/kv"
)

// sleepy returns a call from an address that takes some time on the leader.
func sleepy(address string, took time.Duration) quorate.Call {
	call := function(func(tx *quorate.Tx) error {
		time.Sleep(took)
		rows.Put(tx, address, "slept")
		return nil
	})
	bridge.Raw(&call).Address = address
	return call
}

// applySlow applies a call, and lets the time that it takes pass in the log.
func (r *replica) applySlow(t *testing.T, call quorate.Call) error {
	t.Helper()
	began := time.Now()
	reply := r.apply(t, call)[0]
	r.pass(time.Since(began) + time.Millisecond)
	return reply.Err
}

// A client whose slow calls block others is refused for a while.
func TestMachine_SlowCallsOfOneClient(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newImpatientReplica(t)
		for range 100 {
			if err := r.applySlow(t, sleepy("greedy", 100*time.Millisecond)); err != nil {
				t.Fatalf("a client alone: %v", err)
			}
		}
		if err := r.applySlow(t, sleepy("polite", 0)); err != nil {
			t.Fatal(err)
		}
		var err error
		for i := 0; i < 10 && err == nil; i++ {
			err = r.applySlow(t, sleepy("greedy", 100*time.Millisecond))
		}
		if quorate.CodeOf(err) != quorate.CodeOverloaded || quorate.OutcomeUnknown(err) {
			t.Errorf("the slow client beside another one: %v", err)
		}
		if err := r.applySlow(t, sleepy("polite", 20*time.Millisecond)); err != nil {
			t.Errorf("the other client: %v", err)
		}
		fast := callOf("PUT", "key", "value")
		bridge.Raw(&fast).Address = "greedy"
		if err := r.applySlow(t, fast); err != nil {
			t.Errorf("another operation of the slow client: %v", err)
		}
		if err := r.applySlow(t, sleepy("", 20*time.Millisecond)); err != nil {
			t.Errorf("a call of this process: %v", err)
		}
		accepted := 0
		for range 1000 {
			if r.applySlow(t, sleepy("greedy", 50*time.Millisecond)) == nil {
				accepted++
			}
			r.pass(50 * time.Millisecond)
			if err := r.applySlow(t, sleepy("polite", 0)); err != nil {
				t.Fatal(err)
			}
		}
		if accepted < 50 || accepted > 200 {
			t.Errorf("in a minute %d of 1000 slow calls were accepted", accepted)
		}
		r.mustAgree(t)
	})
}

// A call that is abandoned at its time limit pauses its caller like any slow call.
func TestMachine_RunawayCall_PausesItsCaller(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newImpatientReplica(t)
		defer time.Sleep(time.Minute) // until the abandoned calls have ended
		must(t, r.applySlow(t, sleepy("polite", 0)))
		var err error
		for tries := 0; quorate.CodeOf(err) != quorate.CodeOverloaded; tries++ {
			if err = r.applySlow(t, sleepy("greedy", time.Minute)); tries > 4 {
				t.Fatalf("attempt %d gets %v", tries, err)
			}
		}
		r.pass(3 * time.Second)
		must(t, r.applySlow(t, sleepy("greedy", 0)))
	})
}

// With any time limit, a caller that repeats the longest calls leaves the others half of the time, and three quarters
// if those calls fail as too slow.
func TestMachine_RaisedTimeout_LeavesTimeForOthers(t *testing.T) {
	for _, limit := range []time.Duration{time.Second, 10 * time.Second, time.Minute} {
		for name, c := range map[string]struct {
			took     time.Duration
			err      error
			shareMax float64
			pauseMax time.Duration
		}{
			"abandoned":      {limit * 11 / 10, nil, 0.27, 3 * limit},
			"endless script": {limit / 2, quorate.Errorf(quorate.CodeTooSlow, "the script ran too long"), 0.27, 3 * limit},
			"just in time":   {limit * 9 / 10, nil, 0.52, max(limit, 3*time.Second)},
		} {
			synctest.Test(t, func(t *testing.T) {
				r := newPair(t, service, statemachine.DefaultLimits)
				r.close(t)
				r.config.Timeout = limit
				r.start(t)
				defer time.Sleep(limit) // until the abandoned calls have ended
				greedy := function(func(*quorate.Tx) error {
					time.Sleep(c.took)
					return c.err
				})
				bridge.Raw(&greedy).Address = "greedy"
				var used, idle, paused time.Duration
				for step := limit / 4; ; {
					must(t, r.applySlow(t, sleepy("polite", 0)))
					began := time.Now()
					if err := r.applySlow(t, greedy); quorate.CodeOf(err) != quorate.CodeOverloaded {
						if used+idle >= 24*limit {
							break // only whole rounds count
						}
						used += time.Since(began)
						paused = 0
						continue
					}
					if paused > c.pauseMax {
						t.Fatalf("%s, limit %v: refused after a pause of %v", name, limit, paused)
					}
					r.pass(step)
					time.Sleep(step)
					idle += step
					paused += step
				}
				if share := float64(used) / float64(used+idle); share > c.shareMax || share < 0.1 {
					t.Errorf("%s, limit %v: the caller has taken %v of %v", name, limit, used, used+idle)
				}
			})
		}
	}
}

// fromPort returns a call with an id that comes from a port of an address.
func fromPort(address string, port uint16, id string, call quorate.Call) quorate.Call {
	call.ID, bridge.Raw(&call).Address, bridge.Raw(&call).Port = quorate.CallID(id), address, port
	return call
}

// A few large replies that a session never acknowledges count as much as many small ones.
func TestSessions_LargeRepliesHaveAShare(t *testing.T) {
	r := newReplica(t, kv.Service, statemachine.DefaultLimits)
	const size = 100_000
	must(t, r.apply(t, callOf("PUT", "large", strings.Repeat("x", size)))[0].Err)
	get := func(address string, number, ackedBelow uint64) error {
		// What the disk has left for sessions.
		room := admission.Headroom{Total: 1 << 30, Sessions: (20 - int64(r.machine.Meta().Sessions)) * size}
		r.machine.Gate().SetHeadroom(room)
		call := fromPort(address, 1, session.ID(address, number), callOf("GET", "large"))
		bridge.Raw(&call).AckedBelow = ackedBelow
		return r.apply(t, call)[0].Err
	}
	for number := uint64(1); get("greedy", number, 1) == nil; number++ {
	}
	if err := get("polite", 1, 1); err != nil {
		t.Errorf("another address: %v", err)
	}
}
