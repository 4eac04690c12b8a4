package lease_test

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/core"
	"github.com/quorate/quorate/internal/test/seeds"
	"github.com/quorate/quorate/lease"
	"github.com/quorate/quorate/quoratetest"
)

// renewalInterval is a little more than the time between two renewals of a session from keep.
const renewalInterval = 3400 * time.Millisecond

// kinds are the ways to claim the name "lock".
var kinds = map[string]lease.Acquire{
	"lock": {Name: "lock"}, "election": {Name: "lock", Value: "address"}, "semaphore": {Name: "lock", Limit: 3},
}

func mustAcquire(t *testing.T, s *lease.Session, claim lease.Acquire) *lease.Hold {
	t.Helper()
	hold, err := s.Acquire(t.Context(), claim)
	if err != nil {
		t.Fatal(err)
	}
	return hold
}

// link is an executor that a test can point to another state, and whose calls it can refuse.
type link struct {
	to     atomic.Pointer[quoratetest.Local]
	refuse func(context.Context, *quorate.Call) error
}

func linkTo(db *quoratetest.Local, refuse func(context.Context, *quorate.Call) error) *link {
	l := &link{refuse: refuse}
	l.to.Store(db)
	return l
}

func (l *link) Service() *quorate.Service { return service }

func (l *link) Execute(ctx context.Context, calls []quorate.Call) []quorate.Reply {
	if l.refuse != nil {
		if err := l.refuse(ctx, &calls[0]); err != nil {
			return []quorate.Reply{{Err: err}}
		}
	}
	return l.to.Load().Execute(ctx, calls)
}

// The next renewal would drop the claim too, but the lock would be unused until then.
func TestSession_WithdrawsAClaimBeforeItsNextRenewal(t *testing.T) {
	inCluster(t, func(t *testing.T, c *quoratetest.Cluster) {
		hold, waiter := mustAcquire(t, keep(t, c), kinds["lock"]), keep(t, c)
		ctx, cancel := context.WithTimeout(t.Context(), renewalInterval/10)
		defer cancel()
		if _, err := waiter.Lock(ctx, "lock"); err != context.DeadlineExceeded {
			t.Fatalf("the wait has ended with %v", err)
		}
		time.Sleep(renewalInterval / 10)
		mustRelease(t, hold)
		if got := holders(t, c, "lock"); len(got) > 0 {
			t.Errorf("the lock has passed to %+v", got)
		}
	})
}

func TestSession_LearnsOfAForcedRelease(t *testing.T) {
	for kind, claim := range kinds {
		for _, how := range []string{"break", "release"} {
			t.Run(kind+"/"+how, func(t *testing.T) {
				inCluster(t, func(t *testing.T, c *quoratetest.Cluster) {
					s := keep(t, c)
					hold, other := mustAcquire(t, s, claim), mustAcquire(t, s, lease.Acquire{Name: "other"})
					time.Sleep(2 * renewalInterval)
					if how == "break" {
						mustDo(t, c, lease.Break{Name: "lock"})
					} else {
						mustDo(t, c, lease.Release{Name: "lock", Session: s.ID(), Claim: 1})
					}
					mustDo(t, c, lease.Put{Key: "k", Session: s.ID()}) // the session has as many parts as before
					time.Sleep(renewalInterval)
					if cause := context.Cause(hold.Context()); cause != lease.ErrRevoked {
						t.Errorf("after one renewal, the hold has the cause %v", cause)
					}
					time.Sleep(time.Minute)
					if err := errors.Join(s.Err(), other.Context().Err(), hold.Release(t.Context())); err != nil {
						t.Errorf("the session or its other lock has suffered: %v", err)
					}
					mustAcquire(t, s, claim)
				})
			})
		}
	}
}

func TestSession_KeepsOtherLocksIfABreakMeetsAFailedRenewal(t *testing.T) {
	inLocal(t, func(t *testing.T, db *quoratetest.Local) {
		var failed atomic.Bool
		s := keep(t, linkTo(db, func(_ context.Context, call *quorate.Call) error {
			if call.Name == "LEASE.RECONCILE" && !failed.Swap(true) {
				return quorate.Errorf(quorate.CodeUnavailable, "there is no leader")
			}
			return nil
		}))
		hold, other := mustAcquire(t, s, kinds["lock"]), mustAcquire(t, s, lease.Acquire{Name: "other"})
		mustDo(t, db, lease.Break{Name: "lock"})
		time.Sleep(renewalInterval + time.Second)
		if context.Cause(hold.Context()) != lease.ErrRevoked || other.Context().Err() != nil {
			t.Errorf("the holds have the causes %v and %v", context.Cause(hold.Context()), context.Cause(other.Context()))
		}
	})
}

// Renew can report no more than the end of the session.
func TestRenew_AfterABreak(t *testing.T) {
	inLocal(t, func(t *testing.T, db *quoratetest.Local) {
		id := mustDo(t, db, lease.Open{})
		token := mustDo(t, db, lease.Acquire{Name: "lock", Session: id})
		mustDo(t, db, lease.Break{Name: "lock"})
		if _, err := quorate.Do(t.Context(), db, lease.Renew{Session: id, Token: token}); !errors.Is(err, lease.ErrEnded) {
			t.Errorf("got %v", err)
		}
		if lost := mustDo(t, db, lease.Reconcile{Session: id, Held: []uint64{token}}); fmt.Sprint(lost) != fmt.Sprint([]uint64{token}) {
			t.Errorf("the lost tokens are %v, want %d", lost, token)
		}
		mustDo(t, db, lease.Renew{Session: id, Token: token})
	})
}

// Two states get the same calls up to a backup. The session then continues on one, and returns to the other.
func TestSession_DropsClaimsThatARestoreBringsBack(t *testing.T) {
	for kind, claim := range kinds {
		t.Run(kind, func(t *testing.T) {
			inLocal(t, func(t *testing.T, db *quoratetest.Local) {
				backup := quoratetest.NewLocal(t, service)
				var copying atomic.Bool
				copying.Store(true)
				on := linkTo(db, func(ctx context.Context, call *quorate.Call) error {
					if copying.Load() {
						backup.Execute(ctx, []quorate.Call{*call})
					}
					return nil
				})
				s := keep(t, on)
				released, kept := mustAcquire(t, s, claim), mustAcquire(t, s, lease.Acquire{Name: "kept"})
				// The program may make claims of its own, whose numbers the session does not know.
				mustDo(t, on, lease.Acquire{Name: "own", Session: s.ID(), Claim: 1})
				copying.Store(false)
				mustRelease(t, released)
				if len(holders(t, backup, "lock")) != 1 {
					t.Fatal("the backup lacks the claim")
				}
				on.to.Store(backup)
				time.Sleep(renewalInterval)
				for name, want := range map[string]int{"lock": 0, "kept": 1, "own": 1} {
					if got := holders(t, backup, name); len(got) != want {
						t.Errorf("lock %s has the holders %v, want %d", name, got, want)
					}
				}
				if err := kept.Context().Err(); err != nil {
					t.Errorf("the other hold has ended: %v", err)
				}
			})
		})
	}
}

// A restore may bring back a session whose claims an earlier renewal has confirmed.
func TestReconcile_AfterAnEqualCall(t *testing.T) {
	inLocal(t, func(t *testing.T, db *quoratetest.Local) {
		id := mustDo(t, db, lease.Open{})
		token := mustDo(t, db, lease.Acquire{Name: "lock", Session: id, Claim: 1, Reconciled: true})
		for range 3 {
			mustDo(t, db, lease.Reconcile{Session: id, Token: token, Through: 1, Claims: []uint64{1}, Held: []uint64{token}})
		}
		if len(holders(t, db, "lock")) != 1 {
			t.Fatal("the lock is lost")
		}
		mustDo(t, db, lease.Reconcile{Session: id, Token: token, Through: 2, Claims: []uint64{2}})
		if got := holders(t, db, "lock"); len(got) != 0 {
			t.Errorf("the caller only waits for another lock, but the holders are %v", got)
		}
	})
}

// Whatever the cluster has, one Reconcile leaves the claims that both sides have, and names each other token as lost.
func TestReconcile_AgainstAModel(t *testing.T) {
	random := seeds.Random(t)
	for range 30 {
		inLocal(t, func(t *testing.T, db *quoratetest.Local) {
			id := mustDo(t, db, lease.Open{})
			call := lease.Reconcile{Session: id, Through: random.Uint64N(16)}
			var wantLost, wantLeft []uint64
			for number := uint64(1); number <= 15; number++ {
				stored, listed, reconciled := random.IntN(4) > 0, random.IntN(2) == 0, random.IntN(4) > 0
				token := 1<<40 + number
				if stored {
					token = mustDo(t, db, lease.Acquire{Name: fmt.Sprintf("%02d", number), Session: id, Claim: number, Reconciled: reconciled})
				}
				if listed {
					call.Claims, call.Held = append([]uint64{number}, call.Claims...), append(call.Held, token)
				}
				if listed && !stored {
					wantLost = append(wantLost, token)
				}
				if stored && (listed || !reconciled || number > call.Through) {
					wantLeft = append(wantLeft, number)
				}
			}
			lost := mustDo(t, db, call)
			var left []uint64
			for _, c := range listClaims(t, t.Context(), db, "") {
				left = append(left, c.Claim)
			}
			if fmt.Sprint(lost, left) != fmt.Sprint(wantLost, wantLeft) {
				t.Errorf("%+v: lost %v and left %v, want %v and %v", call, lost, left, wantLost, wantLeft)
			}
		})
	}
}

// A renewal may be executed long after it was sent.
func TestSession_LateRenewalKeepsNewerClaims(t *testing.T) {
	inLocal(t, func(t *testing.T, db *quoratetest.Local) {
		s := keep(t, linkTo(db, func(_ context.Context, call *quorate.Call) error {
			if call.Name == "LEASE.RECONCILE" {
				time.Sleep(time.Second)
			}
			return nil
		}))
		time.Sleep(renewalInterval)
		hold := mustAcquire(t, s, kinds["lock"])
		time.Sleep(3 * renewalInterval)
		if len(holders(t, db, "lock")) != 1 || hold.Context().Err() != nil {
			t.Errorf("the lock is lost: %v", context.Cause(hold.Context()))
		}
	})
}

// During the rollout that adds this package, the only member that has it may be down.
func TestSession_OutlastsTheRestartOfTheOnlyUpgradedMember(t *testing.T) {
	inLocal(t, func(t *testing.T, db *quoratetest.Local) {
		var down, rolledBack atomic.Bool
		s := keep(t, linkTo(db, func(context.Context, *quorate.Call) error {
			refusal := quorate.Errorf(quorate.CodeUnknownOperation, "no such operation")
			switch {
			case down.Load():
				return core.WithCause(refusal, core.ErrMemberUnreached)
			case rolledBack.Load():
				return refusal
			}
			return nil
		}))
		hold := mustAcquire(t, s, kinds["lock"])
		down.Store(true)
		other := start(func() (*lease.Hold, error) { return s.Lock(t.Context(), "other") })
		time.Sleep(8 * time.Second)
		down.Store(false)
		mustHold(t, other)
		time.Sleep(time.Minute)
		if hold.Context().Err() != nil {
			t.Errorf("the hold has ended: %v", context.Cause(hold.Context()))
		}
		rolledBack.Store(true)
		time.Sleep(renewalInterval)
		if quorate.CodeOf(s.Err()) != quorate.CodeUnknownOperation {
			t.Errorf("when no member has the operations, the session has the error %v", s.Err())
		}
	})
}
