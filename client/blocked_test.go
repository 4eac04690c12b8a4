//go:build long || race

package client_test

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/client"
	"github.com/quorate/quorate/internal/test/memnet"
	"github.com/quorate/quorate/internal/test/sample/pile"
	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/quoratetest"
	"github.com/quorate/quorate/respapi"
)

// piles is a cluster whose nodes have Redis servers, on virtual time.
type piles struct {
	*quoratetest.Cluster
	t       *testing.T
	network *memnet.Network
}

func inPiles(t *testing.T, test func(t *testing.T, p *piles)) {
	synctest.Test(t, func(t *testing.T) {
		p := &piles{Cluster: quoratetest.NewCluster(t, pile.Service, 3), t: t, network: memnet.New()}
		for _, n := range p.All() {
			listener, err := p.network.Listen(n.Name() + ":7301")
			if err != nil {
				t.Fatal(err)
			}
			testkit.Serve(t, respapi.New(respapi.Config{Executor: n.Node()}), listener)
		}
		time.Sleep(time.Second)
		test(t, p)
	})
}

// dial returns a client that begins at the first of two nodes.
func (p *piles) dial(host string, first, second *quoratetest.Node) *client.Client {
	p.network.BlockDials(host, second.Name(), true)
	defer p.network.BlockDials(host, second.Name(), false)
	c, err := client.Open(pile.Service, client.Config{Addrs: []string{first.Name() + ":7301", second.Name() + ":7301"}, Dial: p.network.Host(host).Dial})
	if err != nil {
		p.t.Fatal(err)
	}
	p.t.Cleanup(func() { mustClose(p.t, c) })
	if _, err := quorate.Do(p.t.Context(), c, pile.Push{Pile: "warm"}); err != nil {
		p.t.Fatal(err)
	}
	return c
}

func (p *piles) push(items ...string) {
	if _, err := quorate.Do(p.t.Context(), p.Leader(), pile.Push{Pile: "p", Items: items}); err != nil {
		p.t.Fatal(err)
	}
}

// startTake begins a call that waits for a minute, and returns once it does.
func startTake(ctx context.Context, on quorate.Executor) (answer func() (string, error)) {
	var item string
	var err error
	done := make(chan struct{})
	go func() {
		defer close(done)
		item, err = quorate.Do(ctx, on, pile.Take{Pile: "p"}, quorate.Wait(time.Minute))
	}()
	time.Sleep(time.Second)
	return func() (string, error) {
		<-done
		return item, err
	}
}

func TestWait_KeepsItsPlace(t *testing.T) {
	faults := map[string]func(p *piles, own *quoratetest.Node){
		"none":              func(*piles, *quoratetest.Node) {},
		"broken connection": func(p *piles, own *quoratetest.Node) { p.network.Break("first", own.Name()) },
		"stopped node":      func(p *piles, own *quoratetest.Node) { p.Stop(own) },
		"isolated node":     func(p *piles, own *quoratetest.Node) { p.Cut(own) },
	}
	for name, fault := range faults {
		for _, role := range []string{"leader", "follower"} {
			t.Run(name+", "+role, func(t *testing.T) {
				inPiles(t, func(t *testing.T, p *piles) {
					own, other := p.Leader(), p.Follower()
					if role == "follower" {
						own, other = other, own
					}
					first := startTake(t.Context(), p.dial("first", own, other))
					second := startTake(t.Context(), other)
					time.Sleep(8 * time.Second) // longer than the timeout of a call
					fault(p, own)
					time.Sleep(10 * time.Second)
					p.push("1", "2", "3")
					if got := fmt.Sprint(first()) + fmt.Sprint(second()); got != "1<nil>2<nil>" {
						t.Errorf("the waiters got %s", got)
					}
					if item, err := quorate.Ask(t.Context(), other, pile.Peek{Pile: "p"}); item != "3" {
						t.Errorf("%q, %v is left", item, err)
					}
				})
			})
		}
	}
}

func TestWait_Ends(t *testing.T) {
	inPiles(t, func(t *testing.T, p *piles) {
		c := p.dial("client", p.Follower(), p.Leader())
		began := time.Now()
		if _, err := startTake(t.Context(), c)(); !errors.Is(err, pile.ErrEmpty) || time.Since(began).Round(time.Second) != time.Minute {
			t.Errorf("the wait ran out with %v after %v", err, time.Since(began))
		}

		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
		defer cancel()
		if _, err := startTake(ctx, c)(); !errors.Is(err, pile.ErrEmpty) || ctx.Err() != nil {
			t.Errorf("before the deadline: got %v", err)
		}

		ctx, cancel = context.WithCancel(t.Context())
		answer := startTake(ctx, c)
		cancel()
		if _, err := answer(); !errors.Is(err, context.Canceled) || quorate.OutcomeUnknown(err) {
			t.Errorf("the canceled call got %v, want a sure context.Canceled", err)
		}

		answer = startTake(t.Context(), c)
		mustClose(t, c)
		if _, err := answer(); quorate.CodeOf(err) != quorate.CodeUnavailable {
			t.Errorf("the call of the closed client got %v", err)
		}
		time.Sleep(10 * time.Millisecond)
		p.push("item")
		if item, err := quorate.Ask(t.Context(), p, pile.Peek{Pile: "p"}); item != "item" {
			t.Errorf("a caller that was gone has taken the item: %v", err)
		}
	})
}

// A router rejects new connections to a machine that has vanished, while the connection of the waiting call stays silent.
func TestWait_LeavesANodeThatCannotBeDialed(t *testing.T) {
	inPiles(t, func(t *testing.T, p *piles) {
		own, other := p.Follower().Name(), p.Leader().Name()
		var rejected atomic.Value
		rejected.Store(other + ":7301")
		dialed := make(chan net.Conn, 100)
		c, err := client.Open(pile.Service, client.Config{Addrs: []string{own + ":7301", other + ":7301"}, Dial: func(ctx context.Context, addr string) (net.Conn, error) {
			if addr == rejected.Load() {
				return nil, errors.New("no route to host")
			}
			conn, err := p.network.Host("c").Dial(ctx, addr)
			dialed <- conn
			return conn, err
		}})
		if err != nil {
			t.Fatal(err)
		}
		defer mustClose(t, c)
		answer := startTake(t.Context(), c)
		rejected.Store(own + ":7301")
		p.network.Cut("c", own)
		defer p.network.Heal("c", own)
		_ = (<-dialed).Close() // the shared connection
		p.push("1", "2")
		pushed := time.Now()
		if item, err := answer(); item != "1" || time.Since(pushed) > 6*time.Second {
			t.Errorf("the waiter got %q, %v after %v", item, err, time.Since(pushed))
		}
	})
}
