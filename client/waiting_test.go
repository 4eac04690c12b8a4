package client_test

import (
	"context"
	"fmt"
	"iter"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/client"
	"github.com/quorate/quorate/kv"
	"github.com/quorate/quorate/quoratetest"
	"github.com/quorate/quorate/values"
)

// watched is two fake nodes that serve watches, and a watch through a client that has got all rows.
type watched struct {
	*fakeCluster
	state  *quoratetest.Local
	client *client.Client
	next   func() (quorate.Changes[kv.Key, quorate.Value], error, bool)
}

func withWatch(t *testing.T, f func(t *testing.T, w *watched)) {
	inBubble(t, func(t *testing.T) {
		w := &watched{fakeCluster: startCluster(t, 2), state: quoratetest.NewLocal(t, kv.Service)}
		defer w.close()
		for _, d := range w.nodes {
			d.executor = w.state
		}
		w.client = w.open()
		defer mustClose(t, w.client)
		var stop func()
		w.next, stop = iter.Pull2(kv.Watch(t.Context(), w.client, 0))
		defer stop()
		w.expect(t, "")
		f(t, w)
	})
}

// expect checks the next changes.
func (w *watched) expect(t *testing.T, want string) {
	t.Helper()
	changes, err, _ := w.next()
	got := ""
	for _, c := range changes.Rows {
		got += fmt.Sprintf("%s=%v", c.Key, *c.Row)
	}
	if got != want || err != nil {
		t.Errorf("got %q, %v; want %q", got, err, want)
	}
}

// serving returns the node that got the first step.
func (w *watched) serving() *fakeNode {
	if w.nodes[0].frames.Load() > 0 {
		return w.nodes[0]
	}
	return w.nodes[1]
}

// Steps delay no other call, and use one connection, which is closed when it is idle. The check of the node
// opens another one if it finds a call under way.
func TestClient_Watch_OwnConnection(t *testing.T) {
	withWatch(t, func(t *testing.T, w *watched) {
		d := w.serving()
		synctest.Wait()
		accepted, open := d.accepted.Load(), d.open.Load()
		time.AfterFunc(12*time.Second, func() { // in the third step
			if _, err := inc(within(t, time.Second), w.client, "a"); err != nil {
				t.Error(err)
			}
		})
		w.expect(t, "a=1")
		time.Sleep(time.Minute)
		if d.accepted.Load() > accepted+1 || d.open.Load() != open-1 {
			t.Errorf("%d connections were opened, and %d closed", d.accepted.Load()-accepted, open-d.open.Load())
		}
	})
}

// The loss of a node is no error, although the step has to wait for a change again on the next one.
func TestClient_Watch_NodeIsLost(t *testing.T) {
	for name, lose := range map[string]func(d *fakeNode){
		"paused": (*fakeNode).freeze,
		"killed": func(d *fakeNode) { time.AfterFunc(time.Second, d.close) },
	} {
		t.Run(name, func(t *testing.T) {
			withWatch(t, func(t *testing.T, w *watched) {
				lose(w.serving())
				time.AfterFunc(14*time.Second, func() {
					if _, err := inc(t.Context(), w.state, "a"); err != nil {
						t.Error(err)
					}
				})
				w.expect(t, "a=1")
			})
		})
	}
}

func TestClient_Watch_NoNode_YieldsErrorAndGoesOn(t *testing.T) {
	withWatch(t, func(t *testing.T, w *watched) {
		w.close()
		began := time.Now()
		_, err, _ := w.next()
		if took := time.Since(began); quorate.CodeOf(err) != quorate.CodeUnavailable || took < 10*time.Second || took > 30*time.Second {
			t.Errorf("after %v: %v", took, err)
		}
		if _, err := inc(t.Context(), w.state, "a"); err != nil {
			t.Fatal(err)
		}
		w.restart(1)
		w.expect(t, "a=1")
	})
}

// limited refuses every second frame, as a node does whose user is over its rate.
type limited struct {
	quorate.Executor
	node *fakeNode
}

func (l limited) Execute(ctx context.Context, calls []quorate.Call) []quorate.Reply {
	if l.node.frames.Load()%2 == 0 {
		return []quorate.Reply{{Err: quorate.Errorf(quorate.CodeOverloaded, "too many calls")}}
	}
	return l.Executor.Execute(ctx, calls)
}

// Only one node has the snapshot of all rows, so the watch stays there while the client prefers another.
func TestClient_Watch_AllRows_StayOnTheirNode(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		const keys = 4 // each fills a page
		c := startCluster(t, 2)
		defer c.close()
		for _, d := range c.nodes {
			state := quoratetest.NewLocal(t, kv.Service)
			d.executor = limited{state, d}
			for i := range keys {
				if _, err := quorate.Do(t.Context(), state, kv.Put{Key: kv.Key(fmt.Sprint(i)), Value: values.Bytes(strings.Repeat("x", 300<<10))}); err != nil {
					t.Fatal(err)
				}
			}
		}
		cl := c.open()
		defer mustClose(t, cl)
		rows := 0
		for changes, err := range kv.Watch(t.Context(), cl, 0) {
			if err != nil || changes.Reset != (rows == 0) {
				t.Fatalf("after %d rows: reset %t, %v", rows, changes.Reset, err)
			}
			if rows += len(changes.Rows); rows == keys {
				break
			}
		}
	})
}
