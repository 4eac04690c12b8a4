package client_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/client"
	"github.com/quorate/quorate/internal/sys/dial"
	"github.com/quorate/quorate/internal/test/memnet"
)

// openNamed returns a client that knows only the name db.
func (c *fakeCluster) openNamed(t *testing.T, names *memnet.Names, password string) *client.Client {
	return c.open(func(config *client.Config) {
		dialer := &dial.Dialer{Network: dial.Network{Lookup: names.Lookup, Connect: config.Dial}}
		t.Cleanup(dialer.Close)
		config.Addrs, config.Dial = []string{"db:7301"}, nil
		config.Password = password
		dial.SetForClient(config, dialer)
	})
}

func TestName_FirstNodeHangs_CallReachesTheNext(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c, names := startCluster(t, 2), new(memnet.Names)
		defer c.close()
		names.Set("db", "n0", "n1")
		c.nodes[0].freeze()
		defer c.nodes[0].thaw()
		named := c.openNamed(t, names, "")
		defer mustClose(t, named)
		if _, err := inc(within(t, 5*time.Second), named, "k"); err != nil {
			t.Error(err)
		}
	})
}

func TestName_SlowLookup_IsNamedAndAwaited(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c, names := startCluster(t, 1), new(memnet.Names)
		defer c.close()
		names.Set("db", "n0")
		names.Fail(5*time.Second, false)
		named := c.openNamed(t, names, "")
		defer mustClose(t, named)
		if _, err := inc(within(t, time.Second), named, "k"); err == nil || !strings.Contains(err.Error(), "lookup db") {
			t.Errorf("during the lookup, the error is %v", err)
		}
		if _, err := inc(within(t, 5*time.Second), named, "k"); err != nil {
			t.Error(err)
		}
	})
}

// staleNames are the ways in which a name server does not confirm the host n0.
var staleNames = map[string]func(*memnet.Names){
	"gone":         func(n *memnet.Names) { n.Set("db") },
	"slowly gone":  func(n *memnet.Names) { n.Set("db"); n.Fail(300*time.Millisecond, false) },
	"slowly moved": func(n *memnet.Names) { n.Set("db", "n1"); n.Fail(300*time.Millisecond, false) },
	"refusing":     func(n *memnet.Names) { n.Fail(0, true) },
	"silent":       func(n *memnet.Names) { n.Fail(20*time.Second, true) },
}

// changeHands lets a client of the name db use the cluster a at n0, unless it is fresh. Then the name server changes, and
// n0 becomes another server.
func changeHands(t *testing.T, password string, fresh bool, change func(*memnet.Names), next string, test func(*testing.T, *fakeCluster, *memnet.Names, *client.Client)) {
	inBubble(t, func(t *testing.T) {
		c, names := startCluster(t, 2), new(memnet.Names)
		defer c.close()
		names.Set("db", "n0")
		c.nodes[0].password = password
		c.nodes[0].become("a")
		c.stop(1)
		if fresh {
			c.stop(0)
		}
		named := c.openNamed(t, names, password)
		defer mustClose(t, named)
		if _, err := inc(t.Context(), named, "k"); (err != nil) != fresh {
			t.Fatalf("the first call: %v", err)
		}
		c.stop(0)
		time.Sleep(2 * time.Second)
		change(names)
		c.startAs(0, next)
		c.nodes[0].password = password
		test(t, c, names, named)
	})
}

func TestName_AnotherServerAtTheLastAddress_GetsNothing(t *testing.T) {
	const rehearsal = "b :ancestor=a :revision=100"
	for how, change := range staleNames {
		for name, s := range map[string]struct {
			next, password, demanded string
			fresh                    bool
		}{
			"a rehearsal":                 {next: rehearsal},
			"a rehearsal with logins":     {next: rehearsal, password: "secret", demanded: "secret"},
			"a stranger":                  {next: "x"},
			"a stranger with logins":      {next: "x", demanded: "other"},
			"before the first connection": {next: rehearsal, fresh: true},
		} {
			t.Run(how+", "+name, func(t *testing.T) {
				changeHands(t, s.password, s.fresh, change, s.next, func(t *testing.T, c *fakeCluster, names *memnet.Names, named *client.Client) {
					c.nodes[0].password = s.demanded
					began := time.Now()
					_, err := inc(within(t, 5*time.Second), named, "k")
					if err == nil || quorate.OutcomeUnknown(err) || time.Since(began) < 4*time.Second {
						t.Errorf("the call has not waited for its cluster: %v after %v", err, time.Since(began))
					}
					if other := c.nodes[0]; other.accepted.Load() == 0 && how != "slowly moved" || other.frames.Load()+other.logins.Load() > 0 {
						t.Errorf("the other server got %d connections, %d calls and %d passwords", other.accepted.Load(), other.frames.Load(), other.logins.Load())
					}
					c.startAs(1, "a")
					c.nodes[1].password = s.password
					names.Set("db", "n1")
					names.Fail(0, false)
					if _, err := inc(within(t, time.Minute), named, "k"); err != nil || c.nodes[1].frames.Load() == 0 {
						t.Errorf("the client has not returned to its cluster: %v", err)
					}
				})
			})
		}
	}
}

func TestName_OwnClusterAtTheLastAddress_NeedsNoNameServer(t *testing.T) {
	for _, how := range []string{"gone", "refusing", "silent"} {
		for _, next := range []string{"a", "r a :ancestor=a :revision=100"} {
			for _, password := range []string{"", "secret"} {
				t.Run(fmt.Sprint(how, ", ", next, ", ", password), func(t *testing.T) {
					changeHands(t, password, false, staleNames[how], next, func(t *testing.T, _ *fakeCluster, _ *memnet.Names, named *client.Client) {
						if _, err := inc(within(t, 1500*time.Millisecond), named, "k"); err != nil {
							t.Error(err)
						}
					})
				})
			}
		}
	}
}

func TestName_RestoreAtAConfirmedAddress_IsFollowed(t *testing.T) {
	for _, delay := range []time.Duration{0, 50 * time.Millisecond, 5 * time.Second} {
		for _, password := range []string{"", "secret"} {
			slow := func(n *memnet.Names) { n.Fail(delay, false) }
			changeHands(t, password, false, slow, "b :ancestor=a :revision=100", func(t *testing.T, _ *fakeCluster, _ *memnet.Names, named *client.Client) {
				if _, err := inc(within(t, 2*time.Second+20*delay), named, "k"); err != nil {
					t.Errorf("with lookups of %v and the password %q: %v", delay, password, err)
				}
			})
		}
	}
}
