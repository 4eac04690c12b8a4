package node_test

import (
	"fmt"
	"io"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/test/memnet"
	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/quoratetest"
	"github.com/quorate/quorate/respapi"
	"github.com/quorate/quorate/values"
)

var (
	// canaryJobs is the table in the older release, and indexedJobs is the same table in the newer one.
	canaryJobs    = quorate.NewTable[string, string]("canary.jobs")
	indexedJobs   = quorate.NewTable[string, string]("canary.jobs")
	canaryByState = quorate.NewIndex(indexedJobs, "canary.by_state", func(_, state string) (string, bool) { return state, true })
)

type canaryPut struct{ Job string }

func (p canaryPut) Apply(tx *quorate.Tx) (bool, error) {
	canaryJobs.Put(tx, p.Job, "done")
	return true, nil
}

// canaryAwait is a query of the newer release. It is blocked until its job exists.
type canaryAwait struct{ Job string }

func (a canaryAwait) Read(view *quorate.View) (string, error) {
	if state, ok := indexedJobs.Get(view, a.Job); ok {
		return state, nil
	}
	return "", quorate.Blocked(quorate.Errorf(quorate.CodeNotFound, "no such job"))
}

// canaryCount is a query of the newer release that needs its index.
type canaryCount struct{}

func (canaryCount) Read(view *quorate.View) (count int, _ error) {
	for range canaryByState.Range(view) {
		count++
	}
	return count, nil
}

// canaryFill stores more keys than a lookup may collect without its index.
type canaryFill struct{ Batch int }

func (f canaryFill) Apply(tx *quorate.Tx) (bool, error) {
	for i := range 1000 {
		canaryJobs.Put(tx, fmt.Sprintf("%d-%04000d", f.Batch, i), "done")
	}
	return true, nil
}

type canaryCommand struct{}

func (canaryCommand) Apply(*quorate.Tx) (bool, error) { return true, nil }

// canaryNoop is a command of both releases that needs no table.
type canaryNoop struct{}

func (canaryNoop) Apply(*quorate.Tx) (bool, error) { return true, nil }

var (
	canaryOlder = quorate.Define("canary", canaryJobs, quorate.Write[canaryPut]("PUT", ""), quorate.Write[canaryFill]("FILL", ""),
		quorate.Write[canaryNoop]("NOOP", ""))
	canaryNewer = quorate.Define("canary", indexedJobs, canaryByState, quorate.Write[canaryPut]("PUT", ""), quorate.Write[canaryFill]("FILL", ""),
		quorate.Write[canaryNoop]("NOOP", ""),
		quorate.Read[canaryAwait]("AWAIT", ""), quorate.Read[canaryCount]("COUNT", ""), quorate.Write[canaryCommand]("COMMAND", ""))
)

func TestNewerQuery_NeverMovesTheLeadership(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, c := t.Context(), quoratetest.NewCluster(t, canaryOlder, 3)
		upgraded := c.Follower()
		c.Upgrade(upgraded, canaryNewer)
		leader, canary := c.Leader(), upgraded.Node()
		keepsLeader := func(after string) {
			t.Helper()
			time.Sleep(5 * time.Second)
			if c.Leader() != leader || leader == upgraded {
				t.Fatalf("the leadership has moved after %s", after)
			}
		}

		if _, err := quorate.Ask(ctx, canary, canaryAwait{"a"}, quorate.Wait(3*time.Second)); quorate.CodeOf(err) != quorate.CodeNotFound {
			t.Errorf("a wait that runs out ends with %v", err)
		}
		time.AfterFunc(10*time.Second, func() {
			if _, err := quorate.Do(ctx, leader.Node(), canaryPut{"a"}); err != nil {
				t.Error(err)
			}
		})
		began := time.Now()
		if state, err := quorate.Ask(ctx, canary, canaryAwait{"a"}, quorate.Wait(time.Minute)); state != "done" || time.Since(began) > 11*time.Second {
			t.Errorf("a wait ends with %q, %v after %v", state, err, time.Since(began))
		}
		keepsLeader("a query that waits")

		var calls []quorate.Call
		for _, operation := range []any{canaryAwait{"b"}, canaryPut{"b"}, canaryAwait{"b"}, canaryPut{"c"}} {
			call, err := canaryNewer.Call(operation)
			if err != nil {
				t.Fatal(err)
			}
			calls = append(calls, call)
		}
		replies := canary.Execute(ctx, calls)
		if quorate.CodeOf(replies[0].Err) != quorate.CodeNotFound || replies[1].Err != nil || replies[2].Err != nil || replies[3].Err != nil {
			t.Errorf("queries among commands get %v", replies)
		}
		keepsLeader("queries among commands")

		for batch := range 9 {
			if _, err := quorate.Do(ctx, canary, canaryFill{batch}); err != nil {
				t.Fatal(err)
			}
		}
		if _, err := quorate.Ask(ctx, canary, canaryCount{}); quorate.CodeOf(err) != quorate.CodeUnavailable {
			t.Errorf("a query that needs the new index ends with %v", err)
		}
		keepsLeader("a query that needs the new index")

		if _, err := quorate.Do(ctx, canary, canaryCommand{}); err != nil || c.Leader() != upgraded {
			t.Errorf("a newer command ends with %v, and %s leads", err, c.Leader().Name())
		}
	})
}

func canaryTxn(t *testing.T, on quorate.Executor, body string, options ...quorate.Option) quorate.Reply {
	call, err := canaryNewer.ParseCall("TXN", []byte(body), options...)
	if err != nil {
		t.Error(err)
	}
	return on.Execute(t.Context(), []quorate.Call{call})[0]
}

func TestNewerQuery_InATransaction_NeverMovesTheLeadership(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, c := t.Context(), quoratetest.NewCluster(t, canaryOlder, 3)
		upgraded := c.Follower()
		c.Upgrade(upgraded, canaryNewer)
		leader, canary := c.Leader(), upgraded.Node()
		put := func(job string) {
			if _, err := quorate.Do(ctx, leader.Node(), canaryPut{job}); err != nil {
				t.Error(err)
			}
		}
		put("a")
		check := func(reply quorate.Reply, what, want string) {
			t.Helper()
			text, _ := reply.Value.MarshalJSON()
			if got := string(text) + string(quorate.CodeOf(reply.Err)); !strings.Contains(got, want) {
				t.Errorf("%s gets %s, %v; want %s", what, text, reply.Err, want)
			}
			time.Sleep(2 * time.Second)
			if c.Leader() != leader {
				t.Fatalf("the leadership has moved after %s", what)
			}
		}
		const present, absent = `{"await":{"job":"a"}}`, `{"await":{"job":"b"}}`
		for i, txn := range []struct{ body, want string }{
			{`{"then":[` + present + `,{"count":{}}]}`, "done"},
			{`{"if":[{"await":{"job":"a"},"equals":"done"}]}`, `"held":true`},
			{`{"if":[{"await":{"job":"a"},"equals":"no"}],"else":[` + present + `]}`, "done"},
			{`{"then":[` + absent + `]}`, "not_found"},
			{`{"then":[` + absent + `,` + present + `],"each":true}`, "done"},
		} {
			check(canaryTxn(t, canary, txn.body), txn.body, txn.want)
			check(canaryTxn(t, canary, txn.body, quorate.Once(quorate.CallID(fmt.Sprint("id", i)))), txn.body+" with an id", txn.want)
		}

		check(canaryTxn(t, canary, `{"then":[`+absent+`]}`, quorate.Wait(3*time.Second)), "a wait that runs out", "not_found")
		time.AfterFunc(10*time.Second, func() { put("b") })
		check(canaryTxn(t, canary, `{"then":[`+absent+`]}`, quorate.Wait(time.Minute)), "a wait", "done")

		network := memnet.New()
		listener, err := network.Listen("canary:7301")
		if err != nil {
			t.Fatal(err)
		}
		testkit.Serve(t, respapi.New(respapi.Config{Executor: canary}), listener)
		conn, err := network.Host("client").Dial(ctx, "canary:7301")
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		fmt.Fprint(conn, "MULTI\r\nAWAIT a\r\nEXEC\r\nQUIT\r\n")
		replies, _ := io.ReadAll(conn)
		check(quorate.Reply{Value: values.Bytes(string(replies))}, "MULTI", "done")
	})
}

// A transaction with a command needs the newer leader, however often transactions without one are refused.
func TestNewerQuery_BesideACommandInATransaction_MovesTheLeadership(t *testing.T) {
	for _, body := range []string{
		`{"then":[{"count":{}},{"noop":{}}]}`,
		`{"if":[{"count":{},"equals":0}],"else":[{"noop":{}}]}`,
		`{"then":[{"count":{}},{"command":{}}]}`,
	} {
		synctest.Test(t, func(t *testing.T) {
			c := quoratetest.NewCluster(t, canaryOlder, 3)
			upgraded := c.Follower()
			c.Upgrade(upgraded, canaryNewer)
			var reader sync.WaitGroup
			var done atomic.Bool
			reader.Go(func() {
				for !done.Load() {
					canaryTxn(t, upgraded.Node(), `{"then":[{"count":{}}]}`)
					time.Sleep(time.Millisecond)
				}
			})
			time.Sleep(100 * time.Millisecond)
			if reply := canaryTxn(t, upgraded.Node(), body); reply.Err != nil || c.Leader() != upgraded {
				t.Errorf("%s ends with %v, and %s leads", body, reply.Err, c.Leader().Name())
			}
			done.Store(true)
			reader.Wait()
		})
	}
}
