package api_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/test/inmem"
)

const second = time.Second

// Lease stores a key for some seconds.
type Lease struct {
	Key     string
	Seconds int64
}

var held = quorate.NewTable[string, string]("held")

func (l Lease) Apply(tx *quorate.Tx) (bool, error) {
	held.PutWithExpiry(tx, l.Key, "held", tx.Now().Add(time.Duration(l.Seconds)*second))
	return true, nil
}

// Renew extends the life of a key by some seconds, or makes it permanent.
type Renew struct {
	Key     string
	Seconds int64
}

func (r Renew) Apply(tx *quorate.Tx) (bool, error) {
	row, found := held.Get(tx, r.Key)
	var expiry time.Time
	if r.Seconds != 0 {
		expiry = tx.Now().Add(time.Duration(r.Seconds) * second)
	}
	if found {
		held.PutWithExpiry(tx, r.Key, row, expiry)
	}
	return found, nil
}

// Rest returns the TTL of a key in seconds: 0 if it is permanent, -1 if it does not exist.
type Rest struct{ Key string }

func (r Rest) Read(view *quorate.View) (int64, error) {
	if _, found := held.Get(view, r.Key); !found {
		return -1, nil
	}
	expiry := held.Expiry(view, r.Key)
	if expiry.IsZero() {
		return 0, nil
	}
	return int64(expiry.Sub(view.Now()) / second), nil
}

// Keys returns the keys that exist.
type Keys struct{}

func (Keys) Read(view *quorate.View) ([]string, error) { return slices.Collect(held.Keys(view)), nil }

var leases = quorate.Define("leases", held, quorate.Write[Lease]("LEASE", ""), quorate.Write[Renew]("RENEW", ""), quorate.Read[Rest]("REST", ""), quorate.Read[Keys]("KEYS", ""))

func TestView_ExpiredKeys(t *testing.T) {
	on := inmem.New(leases)
	step := func(want string, calls ...any) {
		t.Helper()
		var got []string
		for _, c := range calls {
			call, err := leases.Call(c)
			if err != nil {
				t.Fatal(err)
			}
			reply := on.Execute(t.Context(), []quorate.Call{call})[0]
			got = append(got, fmt.Sprint(reply.Value, errText(reply.Err)))
		}
		if text := strings.Join(got, " "); text != want {
			t.Errorf("got %s, want %s", text, want)
		}
	}
	step("true true", Lease{Key: "a", Seconds: 10}, Lease{Key: "b", Seconds: 20})
	step(`10 20 ["a","b"]`, Rest{"a"}, Rest{"b"}, Keys{})
	on.Now = on.Now.Add(10 * second)
	step(`-1 10 ["b"]`, Rest{"a"}, Rest{"b"}, Keys{})
	step("false true", Renew{Key: "a", Seconds: 5}, Renew{Key: "b", Seconds: 5})
	step(`true true ["b","c"]`, Lease{Key: "c", Seconds: 1}, Lease{Key: "d", Seconds: 0}, Keys{})
	on.Now = on.Now.Add(second)
	step(`true ["b"]`, Lease{Key: "a", Seconds: -1}, Keys{})
	step("true", Renew{Key: "b", Seconds: 0})
	on.Now = on.Now.Add(1000 * second)
	step(`0 ["b"]`, Rest{"b"}, Keys{})
	step(`true []`, Renew{Key: "b", Seconds: -1}, Keys{})
}

func errText(err error) string {
	if err == nil {
		return ""
	}
	return err.Error()
}
