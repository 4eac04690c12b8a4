package client_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/client"
	"github.com/quorate/quorate/internal/base/session"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/calls/callargs"
	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/kv"
	"github.com/quorate/quorate/values"
)

func TestClient_Do_AnswersAsInProcess(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := startCluster(t, 1)
		defer w.close()
		c := w.open()
		defer mustClose(t, c)
		ctx := t.Context()
		for want := range int64(3) {
			if got, err := inc(ctx, c, "hits"); err != nil || got != want+1 {
				t.Fatalf("inc is %d, %v", got, err)
			}
		}
		v, err := quorate.Ask(ctx, c, kv.Get{Key: "hits"})
		if err != nil || v.Int() != 3 {
			t.Fatalf("get is %v, %v", v, err)
		}
		_, err = quorate.Ask(ctx, c, kv.Get{Key: "nothing"})
		if quorate.CodeOf(err) != quorate.CodeNotFound || quorate.OutcomeUnknown(err) {
			t.Fatalf("get of nothing: %v", err)
		}
		_, err = quorate.Do(ctx, c, kv.Cas{Key: "hits", Value: values.Int(9)})
		e, ok := errors.AsType[*quorate.Error](err)
		if !ok || e.Code != quorate.CodeConflict || e.OutcomeUnknown || e.Value.Int() != 3 {
			t.Fatalf("cas: %#v", err)
		}
	})
}

func TestDial_MalformedAddress(t *testing.T) {
	for _, addrs := range [][]string{nil, {""}, {"host"}, {"host:"}, {":7301"}, {"host:0"}, {"host:65536"}, {"host:redis"}, {"a:1", "b"}} {
		if c, err := client.Dial(kv.Service, addrs...); err == nil {
			mustClose(t, c)
			t.Errorf("%q: no error", addrs)
		}
	}
	c, err := client.Dial(kv.Service, "10.0.0.1:7301", "[::1]:7301", "node-3.example:7301")
	if err != nil {
		t.Fatal(err)
	}
	mustClose(t, c)
}

func TestOpen_InvalidConfig(t *testing.T) {
	for _, config := range []client.Config{
		{Addrs: []string{"a:1"}, ConnsPerNode: -1},
		{Addrs: []string{"a:1"}, ConnsPerNode: 1000},
		{Addrs: []string{"a:1"}, Timeout: -time.Second},
	} {
		if c, err := client.Open(kv.Service, config); err == nil {
			mustClose(t, c)
			t.Errorf("%+v: no error", config)
		}
	}
}

func TestClient_Execute_NumbersCallsInASession(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := startCluster(t, 1)
		defer w.close()
		c := w.open()
		defer mustClose(t, c)
		for range 3 {
			if _, err := inc(t.Context(), c, "k"); err != nil {
				t.Fatal(err)
			}
		}
		var first string
		for i, f := range w.nodes[0].seen() {
			name, number, ok := session.ParseID(string(f.calls[0].ID))
			if first == "" {
				first = name
			}
			if !ok || name != first || len(name) < 20 || number != uint64(i)+1 {
				t.Errorf("call %d has id %q", i, f.calls[0].ID)
			}
			if want := uint64(i) + 1; i > 0 && bridge.Raw(&f.calls[0]).AckedBelow != want {
				t.Errorf("call %d acks the calls below %d, want %d", i, bridge.Raw(&f.calls[0]).AckedBelow, want)
			}
		}
	})
}

func TestClient_Execute_DoesNotAckUnansweredCalls(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := startCluster(t, 1)
		defer w.close()
		w.nodes[0].fault = func(n int, f frame) fault {
			switch {
			case n == 0:
				return swallow
			case string(bridge.Raw(&f.calls[0]).Args[0]) == "slow":
				// Swallowing it again would block the others again, depending on the random pauses.
				return refuseFrame
			}
			return serve
		}
		c := w.open(func(config *client.Config) { config.ConnsPerNode = 1 })
		defer mustClose(t, c)
		var slow sync.WaitGroup
		ctx, cancel := context.WithCancel(t.Context())
		slow.Go(func() { _, _ = inc(ctx, c, "slow") })
		synctest.Wait()
		// The connection is blocked now. The others wait until it is closed.
		for range 5 {
			if _, err := inc(t.Context(), c, "fast"); err != nil {
				t.Fatal(err)
			}
		}
		for _, f := range w.nodes[0].seen() {
			if bridge.Raw(&f.calls[0]).AckedBelow > 1 {
				t.Errorf("%q acks the calls below %d, and call 1 has no answer", f.calls[0].ID, bridge.Raw(&f.calls[0]).AckedBelow)
			}
		}
		cancel()
		slow.Wait()
		if _, err := inc(t.Context(), c, "fast"); err != nil {
			t.Fatal(err)
		}
		seen := w.nodes[0].seen()
		if last := seen[len(seen)-1].calls[0]; bridge.Raw(&last).AckedBelow != 7 {
			t.Errorf("%q acks the calls below %d, want 7", last.ID, bridge.Raw(&last).AckedBelow)
		}
	})
}

func TestClient_Execute_KeepsCallIDs(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := startCluster(t, 1)
		defer w.close()
		c := w.open()
		defer mustClose(t, c)
		for range 2 {
			if n, err := inc(t.Context(), c, "k", quorate.Once("mine")); err != nil || n != 1 {
				t.Fatalf("inc is %d, %v", n, err)
			}
		}
		for _, f := range w.nodes[0].seen() {
			if call := f.calls[0]; call.ID != "mine" || bridge.Raw(&call).AckedBelow != 0 {
				t.Errorf("the call arrived with id %q and acks the calls below %d", call.ID, bridge.Raw(&call).AckedBelow)
			}
		}
	})
}

func TestClient_Execute_SendsASliceAsOneFrame(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := startCluster(t, 1)
		defer w.close()
		c := w.open()
		defer mustClose(t, c)
		var calls []quorate.Call
		for i := range int64(10) {
			calls = append(calls, mustCall(t, kv.Inc{Key: "k", By: &i}))
		}
		calls = append(calls, mustCall(t, kv.Get{Key: "k"}))
		replies := c.Execute(t.Context(), calls)
		if n := len(w.nodes[0].seen()); n != 1 {
			t.Errorf("%d frames", n)
		}
		if last := replies[10]; last.Err != nil || last.Value.Int() != 45 {
			t.Errorf("the read after the writes is %+v", last)
		}
	})
}

func TestClient_Execute_SplitsALargeSlice(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := startCluster(t, 1)
		defer w.close()
		c := w.open()
		defer mustClose(t, c)
		value := values.Bytes(strings.Repeat("v", 300<<10))
		var calls []quorate.Call
		for i := range 10 {
			calls = append(calls, mustCall(t, kv.Put{Key: kv.Key(fmt.Sprint(i)), Value: value}))
		}
		for i, r := range c.Execute(t.Context(), calls) {
			if r.Err != nil || r.Revision != uint64(i)+1 {
				t.Errorf("reply %d: %+v", i, r)
			}
		}
		seen := w.nodes[0].seen()
		if len(seen) != 4 || len(seen[0].calls) != 3 {
			t.Errorf("%d frames", len(seen))
		}
	})
}

func TestClient_Execute_LargestCall(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := startCluster(t, 1)
		defer w.close()
		c := w.open()
		defer mustClose(t, c)
		value := bytes.Repeat([]byte("v"), quorate.ArgsBytesMax-100)
		if _, err := quorate.Do(t.Context(), c, kv.Put{Key: "k", Value: values.Bytes(string(value))}); err != nil {
			t.Fatal(err)
		}
		got, err := quorate.Ask(t.Context(), c, kv.Get{Key: "k"})
		if err != nil || got.Text() != string(value) {
			t.Fatalf("read %d bytes, %v", len(got.Text()), err)
		}
	})
}

func TestClient_Execute_RefusesOnlyOversizedCalls(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := startCluster(t, 1)
		defer w.close()
		c := w.open()
		defer mustClose(t, c)
		good := mustCall(t, kv.Inc{Key: "k"})
		for _, bad := range []struct {
			call quorate.Call
			code quorate.Code
		}{
			{quorate.Call{Name: strings.Repeat("N", 300)}, quorate.CodeUnknownOperation},
			{quorate.Call{Name: "INC", ID: quorate.CallID(strings.Repeat("i", quorate.CallIDBytesMax+1))}, quorate.CodeInvalid},
			{bridge.Wire{Name: "INC", Args: make([][]byte, callargs.CountMax+1)}.Call(), quorate.CodeTooLarge},
			{bridge.Wire{Name: "INC", Args: [][]byte{make([]byte, quorate.ArgsBytesMax+1)}}.Call(), quorate.CodeTooLarge},
			{quorate.Call{Name: "NOTHING"}, quorate.CodeUnknownOperation},
			{quorate.Call{Name: "INC"}, quorate.CodeInvalid},
		} {
			replies := c.Execute(t.Context(), []quorate.Call{good, bad.call, good})
			if replies[0].Err != nil || replies[2].Err != nil {
				t.Errorf("%.20q: the calls around it: %v, %v", bad.call.Name, replies[0].Err, replies[2].Err)
			}
			if err := replies[1].Err; quorate.CodeOf(err) != bad.code || quorate.OutcomeUnknown(err) {
				t.Errorf("%.20q: %v, want code %s", bad.call.Name, err, bad.code)
			}
		}
	})
}

func TestClient_ManyCallers_ShareConnections(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := startCluster(t, 3)
		defer w.close()
		c := w.open(func(config *client.Config) { config.ConnsPerNode = 4 })
		defer mustClose(t, c)
		callers, each := testkit.Size(100, 1000), 10
		var group sync.WaitGroup
		for i := range callers {
			group.Go(func() {
				for n := range int64(each) {
					if got, err := inc(t.Context(), c, fmt.Sprint("k", i)); err != nil || got != n+1 {
						t.Errorf("caller %d: inc is %d, %v", i, got, err)
						return
					}
				}
			})
		}
		group.Wait()
		var conns, used int64
		for _, d := range w.nodes {
			conns += d.open.Load()
			used += min(d.open.Load(), 1)
		}
		if conns > 4 || used != 1 {
			t.Errorf("%d connections to %d nodes", conns, used)
		}
		if w.state.Index != uint64(callers*each) {
			t.Errorf("%d commands ran, want %d", w.state.Index, callers*each)
		}
	})
}

func TestClient_OneCaller_UsesOneConnection(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := startCluster(t, 3)
		defer w.close()
		c := w.open()
		defer mustClose(t, c)
		for range 100 {
			if _, err := inc(t.Context(), c, "k"); err != nil {
				t.Fatal(err)
			}
		}
		synctest.Wait() // until the nodes have seen the others close
		var conns, greeted int64
		for _, d := range w.nodes {
			conns, greeted = conns+d.open.Load(), greeted+d.accepted.Load()
		}
		if conns != 1 || greeted != 3 {
			t.Errorf("%d connections are open of %d made; want 1 of 3", conns, greeted)
		}
	})
}

func TestClient_Password(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := startCluster(t, 2)
		defer w.close()
		for _, d := range w.nodes {
			d.password = "secret"
		}
		c := w.open(func(config *client.Config) { config.Password = "secret" })
		defer mustClose(t, c)
		if _, err := inc(t.Context(), c, "k"); err != nil {
			t.Fatal(err)
		}
	})
}

func TestClient_WrongPassword_FailsAtOnce(t *testing.T) {
	for _, password := range []string{"", "wrong"} {
		inBubble(t, func(t *testing.T) {
			w := startCluster(t, 2)
			defer w.close()
			for _, d := range w.nodes {
				d.password = "secret"
			}
			c := w.open(func(config *client.Config) { config.Password = password })
			defer mustClose(t, c)
			begun := time.Now()
			_, err := inc(t.Context(), c, "k")
			if err == nil || quorate.OutcomeUnknown(err) || !strings.Contains(err.Error(), "refused the client") {
				t.Fatalf("error %v", err)
			}
			if took := time.Since(begun); took > time.Second {
				t.Errorf("it took %v", took)
			}
			// The next call tries again.
			for _, d := range w.nodes {
				d.mu.Lock()
				d.password = ""
				d.mu.Unlock()
			}
			time.Sleep(time.Second)
			if password == "" {
				if _, err := inc(t.Context(), c, "k"); err != nil {
					t.Fatal(err)
				}
			}
		})
	}
}

func TestClient_Close_AnswersCallsInFlight(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := startCluster(t, 2)
		defer w.close()
		c := w.open()
		w.nodes[0].fault = func(int, frame) fault { return swallow }
		w.nodes[1].fault = w.nodes[0].fault
		var group sync.WaitGroup
		group.Go(func() {
			if _, err := inc(t.Context(), c, "k"); !quorate.OutcomeUnknown(err) || quorate.CodeOf(err) != quorate.CodeUnavailable {
				t.Errorf("a sent call after Close: %v", err)
			}
		})
		synctest.Wait()
		begun := time.Now()
		mustClose(t, c)
		mustClose(t, c)
		group.Wait()
		if took := time.Since(begun); took > 0 {
			t.Errorf("Close took %v", took)
		}
		if _, err := inc(t.Context(), c, "k"); err == nil || quorate.OutcomeUnknown(err) {
			t.Errorf("after Close: %v", err)
		}
	})
}

func TestClient_Close_AnswersCallsWithoutAConnection(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := startCluster(t, 1)
		defer w.close()
		w.net.Cut("c", "n0")
		c := w.open()
		var group sync.WaitGroup
		group.Go(func() {
			if _, err := inc(t.Context(), c, "k"); err == nil || quorate.OutcomeUnknown(err) {
				t.Errorf("an unsent call after Close: %v", err)
			}
		})
		synctest.Wait()
		mustClose(t, c)
		group.Wait()
	})
}

func mustCall(t testing.TB, operation any) quorate.Call {
	t.Helper()
	call, err := kv.Service.Call(operation)
	if err != nil {
		t.Fatal(err)
	}
	return call
}
