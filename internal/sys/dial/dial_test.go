package dial_test

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate/internal/sys/dial"
	"github.com/quorate/quorate/internal/test/memnet"
)

// world has listeners on the hosts a and b, a host off whose packets vanish, and a host shut that refuses.
type world struct {
	*testing.T
	*dial.Dialer
	names memnet.Names
}

func inWorld(t *testing.T, test func(w *world)) {
	synctest.Test(t, func(t *testing.T) {
		network, w := memnet.New(), &world{T: t}
		for _, addr := range []string{"a:1", "b:1"} {
			if _, err := network.Listen(addr); err != nil {
				t.Fatal(err)
			}
		}
		network.Cut("me", "off")
		w.Dialer = &dial.Dialer{Network: dial.Network{Lookup: w.names.Lookup, Connect: network.Host("me").Dial}}
		defer w.Close()
		test(w)
	})
}

// reaches dials the name db, which must lead to a host within a time.
func (w *world) reaches(host string, within time.Duration) net.Conn {
	w.Helper()
	began := time.Now()
	conn, err := w.Dial(w.Context(), "db:1")
	if err != nil || conn.RemoteAddr().String() != host+":1" || time.Since(began) > within {
		w.Fatalf("after %v: %v, %v; want %s within %v", time.Since(began), conn, err, host, within)
	}
	return conn
}

const soon = 20 * time.Millisecond

func TestDial_DeadAddress_DoesNotHideTheNext(t *testing.T) {
	inWorld(t, func(w *world) {
		w.names.Set("db", "off", "shut", "a", "b")
		w.reaches("a", 300*time.Millisecond)
		w.reaches("a", 0)
	})
}

func TestDial_SlowLookup_HasItsOwnLimit(t *testing.T) {
	inWorld(t, func(w *world) {
		w.names.Set("db", "a")
		w.names.Fail(20*time.Second, false)
		w.reaches("a", 20*time.Second)
		w.reaches("a", soon)
	})
}

func TestDial_Lookup_OutlivesItsCaller(t *testing.T) {
	inWorld(t, func(w *world) {
		w.names.Set("db", "a")
		w.names.Fail(5*time.Second, false)
		ctx, cancel := context.WithTimeout(w.Context(), 4*time.Second)
		defer cancel()
		if _, err := w.Dial(ctx, "db:1"); err == nil || !strings.HasPrefix(err.Error(), "lookup db: ") || w.Unresolved("db:1") == nil {
			w.Errorf("the error is %v", err)
		}
		w.reaches("a", time.Second)
	})
}

func TestDial_LastAddresses_OutliveTheNameServer(t *testing.T) {
	for name, fail := range map[string]func(*memnet.Names){
		"silent":    func(n *memnet.Names) { n.Fail(time.Hour, true) },
		"refusing":  func(n *memnet.Names) { n.Fail(0, true) },
		"forgetful": func(n *memnet.Names) { n.Set("db") },
	} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, func(w *world) {
				w.names.Set("db", "a")
				w.Prepare("db:1")
				synctest.Wait()
				fail(&w.names)
				for range 3 {
					w.reaches("a", soon)
					time.Sleep(time.Hour)
				}
			})
		})
	}
}

func TestDial_NoHeadStart_NeverWaitsForAKnownName(t *testing.T) {
	inWorld(t, func(w *world) {
		w.NoHeadStart = true
		w.names.Set("db", "a")
		w.reaches("a", 0)
		w.names.Set("db", "b")
		w.names.Fail(time.Millisecond, false)
		w.reaches("a", 0)
		time.Sleep(2 * time.Millisecond)
		w.names.Fail(time.Hour, true)
		w.reaches("b", 0)
	})
}

func TestDial_ChangedName_IsFollowed(t *testing.T) {
	inWorld(t, func(w *world) {
		w.names.Set("db", "a")
		w.reaches("a", 0)
		w.names.Set("db", "b")
		w.reaches("b", 0)

		w.names.Set("db", "a")
		w.names.Fail(time.Second, false)
		stale := w.reaches("b", soon)
		time.Sleep(time.Second)
		if !w.HasMoved("db:1", stale) || w.HasMoved("db:1", w.reaches("a", soon)) {
			w.Error("HasMoved does not follow the new answer")
		}
	})
}

func TestHasMoved_CorrectedName_IsLookedUpWithoutADial(t *testing.T) {
	inWorld(t, func(w *world) {
		w.names.Set("db", "a")
		busy := w.reaches("a", 0)
		w.names.Set("db", "b")
		for began := time.Now(); !w.HasMoved("db:1", busy); time.Sleep(time.Second) {
			if time.Since(began) > 15*time.Second {
				w.Fatal("the name is not looked up again")
			}
		}
	})
}

func TestDial_NewAnswer_OvertakesASilentAddress(t *testing.T) {
	inWorld(t, func(w *world) {
		w.names.Set("db", "off")
		w.Prepare("db:1")
		synctest.Wait()
		w.names.Set("db", "a")
		w.names.Fail(time.Second, false)
		w.reaches("a", time.Second)
	})
}

func TestAvoid_TriesOthersFirst_AndDropsTheAddressOfAGoneName(t *testing.T) {
	inWorld(t, func(w *world) {
		w.names.Set("db", "a", "b")
		w.Avoid("db:1", w.reaches("a", 0))
		w.Avoid("db:1", w.reaches("b", 0))
		w.names.Set("db")
		w.Avoid("db:1", w.reaches("a", 0))
		w.Avoid("db:1", w.reaches("b", 0))
		if _, err := w.Dial(w.Context(), "db:1"); !dial.IsNotFound(err) {
			w.Errorf("the error is %v", err)
		}
	})
}

func TestDial_Error_NamesTheStep(t *testing.T) {
	inWorld(t, func(w *world) {
		check := func(lookup, refused bool) {
			w.Helper()
			_, err := w.Dial(w.Context(), "db:1")
			if _, isLookup := errors.AsType[*dial.LookupError](err); err == nil || isLookup != lookup || dial.IsRefused(err) != refused {
				w.Errorf("the error is %v; want a lookup: %t, a refusal: %t", err, lookup, refused)
			}
		}
		check(true, false)
		w.names.Set("db", "shut", "off") // the process may run at the silent address
		check(false, false)
		w.names.Set("db", "shut")
		check(false, true)
		w.names.Fail(0, true)
		check(true, true)
	})
}

func TestDial_OwnConnect_GetsTheName(t *testing.T) {
	d := dial.Dialer{Network: dial.Network{Connect: func(ctx context.Context, addr string) (net.Conn, error) {
		_, limited := ctx.Deadline()
		return nil, fmt.Errorf("%s %t", addr, limited)
	}}}
	defer d.Close()
	if _, err := d.Dial(t.Context(), "db:1"); err.Error() != "db:1 true" {
		t.Errorf("the error is %v", err)
	}
}

func TestDialer_ForgetsTheOldestName(t *testing.T) {
	inWorld(t, func(w *world) {
		w.names.Set("db", "a")
		w.reaches("a", 0)
		w.names.Fail(time.Hour, true)
		for i := range 1000 {
			time.Sleep(time.Millisecond)
			w.Prepare(fmt.Sprintf("other%d:1", i))
		}
		if _, err := w.Dial(w.Context(), "db:1"); err == nil {
			w.Error("the first name is still known")
		}
	})
}

func TestLookupError_HasNoLocalPort(t *testing.T) {
	err := &dial.LookupError{Host: "db", Err: &net.DNSError{Name: "db", Server: "10.0.0.2:53", Err: "read udp 10.0.0.1:60549->10.0.0.2:53: i/o timeout"}}
	if want := "lookup db: i/o timeout at the name server 10.0.0.2:53"; err.Error() != want {
		t.Errorf("the error is %q, want %q", err, want)
	}
}

func TestConfirm_NeedsACurrentAnswer(t *testing.T) {
	inWorld(t, func(w *world) {
		check := func(atOnce, confirmed bool) {
			w.Helper()
			conn := w.reaches("a", soon)
			if got, err := w.IsConfirmed("db:1", conn), w.Confirm(w.Context(), "db:1", conn); got != atOnce || (err == nil) != confirmed {
				w.Errorf("confirmed immediately: %t, and after waiting: %v", got, err)
			}
		}
		w.names.Set("db", "a")
		check(true, true)
		w.names.Fail(time.Second, false)
		check(false, true)
		w.names.Set("db")
		check(false, false)
		w.names.Set("db", "b")
		check(false, false)
	})
}

func TestConfirm_TranslatedAddress(t *testing.T) {
	inWorld(t, func(w *world) {
		connect := w.Network.Connect
		w.Network.Connect = func(ctx context.Context, _ string) (net.Conn, error) { return connect(ctx, "b:1") }
		w.names.Set("db", "balancer")
		if err := w.Confirm(w.Context(), "db:1", w.reaches("b", 0)); err != nil {
			w.Error(err)
		}
	})
}
