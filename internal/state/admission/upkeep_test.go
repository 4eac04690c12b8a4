package admission_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/acl"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/state/admission"
	"github.com/quorate/quorate/lease"
)

// by returns the call of an operation of package lease by a user.
func by(t *testing.T, user acl.Login, operation any) quorate.Call {
	t.Helper()
	call, err := lease.Service.Call(operation)
	if err != nil {
		t.Fatal(err)
	}
	bridge.Raw(&call).Login = user
	return call
}

func renewal(session int) lease.Renew { return lease.Renew{Session: lease.ID(session)} }

func finalRelease(claim int) lease.Release {
	return lease.Release{Name: "lock", Session: 1, Claim: uint64(claim), Final: true}
}

// mustAdmit makes 20,000 attempts, or stops at the first refusal, and checks how many were admitted.
func mustAdmit(t *testing.T, what string, least, most int, attempt func(i int) error) {
	t.Helper()
	admitted := 0
	for ; admitted < 20_000; admitted++ {
		if err := attempt(admitted); err != nil {
			break
		}
	}
	if admitted < least || admitted > most {
		t.Errorf("%s: %d calls are admitted, want %d to %d", what, admitted, least, most)
	}
}

// rewrite implements admission.Writes for a call that replaces rows.
type rewrite int64

func (rewrite) Shrinks() bool       { return false }
func (r rewrite) RowsGrowth() int64 { return int64(r) }

// charge charges an entry of 200 bytes whose command grows the rows by so many.
func (l *leader) charge(call quorate.Call, growth int64) error {
	e := l.begin(call)
	return e.Charge(&call, l.users.LoggedIn(bridge.Raw(&call).Login), rewrite(growth), 0, 200)
}

func TestUpkeep_Rate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		users := acl.Load(storedUsers{"ann": "on rate=4/s", "bob": "on rate=4/s"})
		var rates admission.Rates
		admit := func(user acl.Login, operation any) error { return rates.AdmitCall(users, new(by(t, user, operation))) }
		for range 2 {
			mustAdmit(t, "opening sessions", 4, 4, func(int) error { return admit("ann", lease.Open{TTL: time.Second}) })
			mustAdmit(t, "claims", 0, 0, func(int) error { return admit("ann", lease.Acquire{Name: "lock", Session: 1}) })
			mustAdmit(t, "one renewal in a loop", 10, 10, func(int) error { return admit("ann", renewal(0)) })
			mustAdmit(t, "a flood of releases", 1000, 1000, func(i int) error { return admit("ann", finalRelease(i)) })
			mustAdmit(t, "other sessions", 990, 990, func(i int) error { return admit("ann", renewal(1+i)) })
			mustAdmit(t, "another user", 1004, 1004, func(i int) error { return admit("bob", renewal(i)) })
			time.Sleep(2 * time.Second)
		}
	})
}

func TestUpkeep_FullDisk(t *testing.T) {
	const reserve = 16 << 20
	for _, headroom := range []admission.Headroom{{Total: -reserve}, {Total: -reserve, Reclaiming: true}, {Total: 1}} {
		synctest.Test(t, func(t *testing.T) {
			l := newLeader(admission.Config{})
			headroom.Reserve = reserve
			l.SetHeadroom(headroom)
			mustAdmit(t, "opening sessions", 0, 0, func(int) error { return l.charge(by(t, "ann", lease.Open{TTL: time.Second}), 50) })
			mustAdmit(t, "a flood of rows", 1000, reserve/32/200, func(i int) error { return l.charge(by(t, "ann", finalRelease(i)), 50) })
			mustAdmit(t, "rows of another caller", 100, 1000, func(i int) error { return l.charge(by(t, "bob", finalRelease(i)), 50) })
			for range 3 {
				mustAdmit(t, "one renewal in a loop", 10, 10, func(int) error { return l.charge(by(t, "ann", renewal(0)), 0) })
				mustAdmit(t, "other sessions", 990, 990, func(i int) error { return l.charge(by(t, "ann", renewal(1+i)), 1) })
				mustAdmit(t, "the process itself", 1000, 1000, func(i int) error { return l.charge(by(t, "", renewal(i)), 0) })
				for _, trigger := range bridge.Triggers(lease.Service) {
					mustAdmit(t, trigger.Name, 20_000, 20_000, func(int) error { return l.charge(trigger, 100) })
				}
				time.Sleep(time.Second)
			}
		})
	}
}

// Nodes would otherwise retry each ordinary call until its deadline.
func TestUpkeep_FullDisk_PromisesNoRoom(t *testing.T) {
	l := newLeader(admission.Config{})
	l.SetHeadroom(admission.Headroom{Total: -8 << 20, Reserve: 16 << 20})
	if err := l.write(by(t, "ann", lease.Close{Session: 1}), -50); err != nil {
		t.Fatal(err)
	}
	if err := l.write(from("other"), 100); !isOverloaded(err) {
		t.Errorf("an ordinary call is answered with %v", err)
	}
}

func TestUpkeep_Quota(t *testing.T) {
	l := newLeader(admission.Config{Measure: func(*acl.User) func() (int64, bool) {
		return func() (int64, bool) { return 1 << 20, true }
	}})
	l.users = acl.Load(storedUsers{"ann": "on bytes=1000", "bob": "on bytes=1000"})
	l.begin(by(t, "ann", renewal(1)))
	l.begin(by(t, "bob", renewal(1)))
	l.Wait()
	defer l.Wait()
	mustAdmit(t, "opening sessions", 0, 0, func(int) error { return l.charge(by(t, "ann", lease.Open{TTL: time.Second}), 1) })
	for _, user := range []acl.Login{"ann", "bob"} {
		mustAdmit(t, "a flood of rows", 1024, 1024, func(i int) error { return l.charge(by(t, user, finalRelease(i)), 64) })
	}
	mustAdmit(t, "renewals", 20_000, 20_000, func(i int) error { return l.charge(by(t, "ann", renewal(i)), 1) })
}

func TestUpkeep_CachedReplies(t *testing.T) {
	const limit = 8000
	for what, full := range map[string]admission.Cached{"the count": {Replies: limit, Sessions: limit}, "the disk": {}} {
		l := newLeader(admission.Config{ReplyWindow: time.Hour, RepliesMax: limit})
		if what == "the disk" {
			l.SetHeadroom(admission.Headroom{Total: 1 << 30, Reserve: 16 << 20})
		}
		cache := func(user acl.Login, operation any, ackedBelow uint64) error {
			call := by(t, user, operation)
			bridge.Raw(&call).AckedBelow = ackedBelow
			e := l.begin(call)
			err := e.AdmitReply(&call, full)
			if err == nil {
				e.ChargeReply(&call, 1)
			}
			return err
		}
		mustAdmit(t, what+", opening sessions", 0, 0, func(int) error { return cache("ann", lease.Open{TTL: time.Second}, 1) })
		mustAdmit(t, what+", chosen ids", 700, limit/8, func(i int) error { return cache("ann", renewal(i), 0) })
		mustAdmit(t, what+", another caller", 100, 250, func(i int) error { return cache("bob", renewal(i), 0) })
		mustAdmit(t, what+", a client that acknowledges", 20_000, 20_000, func(i int) error {
			ordinary := by(t, "ann", lease.Open{TTL: time.Second})
			bridge.Raw(&ordinary).AckedBelow = 1
			e := l.begin(ordinary)
			e.ChargeReply(&ordinary, -1)
			return cache("ann", renewal(i), 1)
		})
	}
}

func TestUpkeep_SlowCalls(t *testing.T) {
	l := newLeader(admission.Config{})
	script, renew, closing := from(""), by(t, "ann", renewal(1)), by(t, "ann", lease.Close{Session: 1})
	bridge.Raw(&script).Login = "ann"
	e := l.begin(from("other"))
	e.ChargeSlow(&script, 5*time.Second, false)
	e.ChargeSlow(&renew, 2*time.Second, false) // the process was paused
	for range 3 {
		e.ChargeSlow(&closing, 900*time.Millisecond, false)
	}
	for call, admitted := range map[*quorate.Call]bool{&script: false, &renew: true, &closing: false} {
		e := l.begin(*call)
		if err := e.Admit(call); (err == nil) != admitted {
			t.Errorf("%s: got %v, want admitted = %v", call.Name, err, admitted)
		}
	}
}
