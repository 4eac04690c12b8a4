package client_test

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/client"
	"github.com/quorate/quorate/internal/core"
	"github.com/quorate/quorate/internal/test/sample/pile"
)

var greetings = quorate.NewTable[string, string]("greetings")

type greet struct{ Name string }

func (g greet) Apply(tx *quorate.Tx) (string, error) {
	greetings.Put(tx, g.Name, "hello")
	return "hello", nil
}

// greetWith is greet with an appended argument.
type greetWith struct {
	Name string
	Word *string
}

func (g greetWith) Apply(tx *quorate.Tx) (string, error) {
	word := *cmp.Or(g.Word, new("hello"))
	greetings.Put(tx, g.Name, word)
	return word, nil
}

var (
	beforePiles = quorate.Define("app", greetings, quorate.Write[greet]("GREET", ""))
	withPiles   = quorate.Define("app", greetings, quorate.Write[greetWith]("GREET", ""), pile.Service, quorate.Watch(greetings, "GREETINGS", ""))
)

// frameCounter counts the frames that are written to a connection.
type frameCounter struct {
	net.Conn
	frames *atomic.Int64
}

func (c frameCounter) Write(b []byte) (int, error) {
	c.frames.Add(int64(bytes.Count(b, []byte("\r\nEXECUTE"))))
	return c.Conn.Write(b)
}

// startingAt returns a client of all nodes that is connected to one of them, and the number of its frames.
func (r *releases) startingAt(service *quorate.Service, first int) (*client.Client, *atomic.Int64) {
	var frames atomic.Int64
	var begun atomic.Bool
	config := client.Config{Dial: func(ctx context.Context, addr string) (net.Conn, error) {
		if !begun.Load() && addr != address(first) {
			return nil, errors.New("not yet")
		}
		conn, err := r.net.Host("c").Dial(ctx, addr)
		if err != nil {
			return nil, err
		}
		return frameCounter{conn, &frames}, nil
	}}
	for i := range r.nodes {
		config.Addrs = append(config.Addrs, address(i))
	}
	c, err := client.Open(service, config)
	r.must(err)
	r.t.Cleanup(func() { mustClose(r.t, c) })
	_, err = quorate.Do(r.t.Context(), c, greetWith{Name: "first"})
	r.must(err)
	begun.Store(true)
	time.Sleep(time.Second)
	frames.Store(0)
	return c, &frames
}

func TestRefusal_OtherMembersAreAsked(t *testing.T) {
	calls := map[string]func(context.Context, *client.Client) error{
		"command": func(ctx context.Context, c *client.Client) error {
			_, err := quorate.Do(ctx, c, pile.Push{Pile: "p"})
			return err
		},
		"query": func(ctx context.Context, c *client.Client) error {
			_, err := quorate.Ask(ctx, c, pile.Peek{Pile: "p"})
			return err
		},
		"blocked call": func(ctx context.Context, c *client.Client) error {
			_, err := quorate.Do(ctx, c, pile.Take{Pile: "p"}, quorate.Wait(time.Minute))
			return err
		},
		"newer argument": func(ctx context.Context, c *client.Client) error {
			_, err := quorate.Do(ctx, c, greetWith{"you", new("hi")})
			return err
		},
		"watch": func(ctx context.Context, c *client.Client) error {
			for _, err := range greetings.Watch(ctx, c, 0) {
				return err
			}
			return nil
		},
	}
	for name, call := range calls {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				r := startReleases(t, beforePiles, beforePiles, withPiles)
				const later = 5
				_, err := quorate.Do(t.Context(), r.nodes[2], pile.Push{Pile: "p", Items: strings.Fields(strings.Repeat("item ", later+2))})
				r.must(err)
				c, frames := r.startingAt(withPiles, 0)
				r.must(call(t.Context(), c))
				frames.Store(0)
				for range later {
					r.must(call(t.Context(), c))
				}
				direct, least := r.startingAt(withPiles, 2)
				r.must(call(t.Context(), direct))
				// The second old node refuses once, whenever the client first prefers it.
				if want := later * least.Load(); frames.Load() > want+1 {
					t.Errorf("%d later calls took %d frames, want %d", later, frames.Load(), want)
				}
			})
		})
	}
}

func TestRefusal_IsQuickIfNoMemberHasTheOperation(t *testing.T) {
	faults := map[string]func(*releases){
		"all members answer": nil,
		"a member is down":   func(r *releases) { r.stop(2) },
		"a member is silent": func(r *releases) { r.net.Cut("c", hostOf(2)) },
	}
	for name, fault := range faults {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				r := startReleases(t, beforePiles, beforePiles, beforePiles)
				c, frames := r.startingAt(withPiles, 0)
				if fault != nil {
					fault(r)
				}
				for i, limit := range []time.Duration{1100 * time.Millisecond, 50 * time.Millisecond, 50 * time.Millisecond} {
					frames.Store(0)
					began := time.Now()
					_, err := quorate.Do(t.Context(), c, pile.Push{Pile: "p"})
					if quorate.CodeOf(err) != quorate.CodeUnknownOperation || quorate.OutcomeUnknown(err) || errors.Is(err, core.ErrMemberUnreached) != (fault != nil) {
						t.Errorf("call %d: %v", i, err)
					}
					if took := time.Since(began); took > limit || i > 0 && frames.Load() != 1 {
						t.Errorf("call %d took %v and %d frames", i, took, frames.Load())
					}
					time.Sleep(3 * time.Second)
				}
			})
		})
	}
}

func TestRefusal_IsForgottenWithAnUpgrade(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		r := startReleases(t, beforePiles, beforePiles, beforePiles)
		c, _ := r.startingAt(withPiles, 0)
		if _, err := quorate.Do(t.Context(), c, pile.Push{Pile: "p"}); quorate.CodeOf(err) != quorate.CodeUnknownOperation {
			t.Fatal(err)
		}
		r.restart(2, withPiles)
		time.Sleep(time.Second)
		_, err := quorate.Do(t.Context(), c, pile.Push{Pile: "p"})
		r.must(err)
	})
}

func TestRefusal_WaitersOutlastTheOnlyNewMember(t *testing.T) {
	stops := map[string]func(*releases){
		"its last replies arrive": func(r *releases) { r.stop(2) },
		"its last replies are lost": func(r *releases) {
			r.net.BlockDials("c", hostOf(2), true)
			r.net.Break("c", hostOf(2))
			r.stop(2)
			r.net.BlockDials("c", hostOf(2), false)
		},
	}
	for name, stop := range stops {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				r := startReleases(t, beforePiles, beforePiles, withPiles)
				c, _ := r.startingAt(withPiles, 0)
				ended := make(chan error, 2)
				go func() {
					_, err := quorate.Do(t.Context(), c, pile.Take{Pile: "p"}, quorate.Wait(time.Minute))
					ended <- err
				}()
				go func() {
					for changes, err := range greetings.Watch(t.Context(), c, 0, quorate.From("last")) {
						if len(changes.Rows) > 0 || err != nil && quorate.CodeOf(err) != quorate.CodeUnavailable {
							ended <- err
							return
						}
					}
				}()
				time.Sleep(5 * time.Second)
				stop(r)
				time.Sleep(10 * time.Second)
				r.start(2, withPiles)
				time.Sleep(time.Second)
				_, err := quorate.Do(t.Context(), c, pile.Push{Pile: "p", Items: []string{"1"}})
				r.must(err)
				_, err = quorate.Do(t.Context(), c, greetWith{"last", new("bye")})
				r.must(errors.Join(err, <-ended, <-ended))
			})
		})
	}
}
