package respapi_test

import (
	"context"
	"errors"
	"net"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/auth"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/resp"
	"github.com/quorate/quorate/internal/test/inmem"
	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/respapi"
)

// ailing is the node n1:7301 of a cluster of three, whose health a test sets.
type ailing struct {
	*inmem.Executor
	addrs []string
	// failing makes calls wait, except stale reads.
	failing atomic.Bool
	// others has, for each other member, "serves", "fails" or "silent".
	others atomic.Pointer[[]string]
}

func newAiling(addrs ...string) *ailing {
	a := &ailing{Executor: inmem.New(notes), addrs: addrs}
	a.others.Store(&[]string{"serves", "serves"})
	return a
}

func (a *ailing) Cluster() string     { return "c1" }
func (a *ailing) RESPAddrs() []string { return a.addrs }

func (a *ailing) Health() error {
	if a.failing.Load() {
		return errors.New("no leader")
	}
	return nil
}

func (a *ailing) fail(others ...string) {
	a.others.Store(&others)
	a.failing.Store(true)
}

func (a *ailing) Execute(ctx context.Context, calls []quorate.Call) []quorate.Reply {
	for a.failing.Load() && calls[0].StaleMax == 0 && ctx.Err() == nil {
		time.Sleep(10 * time.Millisecond)
	}
	if ctx.Err() == nil {
		return a.Executor.Execute(ctx, calls)
	}
	replies := make([]quorate.Reply, len(calls))
	for i := range replies {
		replies[i].Err = quorate.Errorf(quorate.CodeUnavailable, "timed out")
	}
	return replies
}

// config has the command AWAIT <key> <seconds>, which waits for a note and deletes it.
func (a *ailing) config(t *testing.T) respapi.Config {
	table := mustTable(t)
	table.Messages = func([]byte) quorate.Call { return bridge.NewCall("FORMS", [][]byte{[]byte("none")}) }
	table.Commands = append(table.Commands, respapi.Command{
		Name: "AWAIT",
		Call: func(args [][]byte) (quorate.Call, error) { return notes.Call(drop{Keys: []string{string(args[0])}}) },
		Reply: func(_ [][]byte, reply quorate.Reply) resp.Value {
			if reply.Err == nil && reply.Value.Int() == 0 {
				return resp.Value{}
			}
			return respapi.Answer(reply)
		},
		Wait: func(args [][]byte) ([][]byte, time.Duration) {
			seconds, _ := strconv.Atoi(string(args[1]))
			return args[:1], time.Duration(seconds) * time.Second
		},
	})
	return respapi.Config{Executor: a, Table: table, Address: a.addrs[0], Status: func(context.Context) any {
		var members []map[string]any
		for i, state := range append([]string{"fails"}, *a.others.Load()...) {
			m := map[string]any{"resp": a.addrs[i], "voter": true, "reached": state != "silent"}
			if state == "fails" {
				m["not_ready"] = "no leader"
			}
			members = append(members, m)
		}
		return map[string]any{"members": members}
	}}
}

// onAiling runs a test on virtual time.
func onAiling(t *testing.T, test func(t *testing.T, a *ailing, server *respapi.Server, dial func() *talker)) {
	synctest.Test(t, func(t *testing.T) {
		a := newAiling("n1:7301", "n2:7301", "n3:7301")
		server, listener := respapi.New(a.config(t)), testkit.NewPipeListener()
		testkit.Serve(t, server, listener)
		test(t, a, server, func() *talker { return newTalker(t, listener.Dial(t)) })
	})
}

// mustAnswerAll sends a pipeline, unless it is empty, and compares its replies.
func (c *talker) mustAnswerAll(lines string, want ...string) {
	c.t.Helper()
	if lines != "" {
		c.send(strings.Split(lines, "; ")...)
	}
	for i := range want {
		if got := show(c.read()); got != want[i] {
			c.t.Fatalf("%s: reply %d is %s, want %s", lines, i+1, got, want[i])
		}
	}
}

// mustHave sends a line, and looks for texts in the reply.
func (c *talker) mustHave(line string, want ...string) {
	c.t.Helper()
	got := c.do(line)
	for _, text := range want {
		if !strings.Contains(got, text) {
			c.t.Fatalf("%s: answered %s, want %s in it", line, got, text)
		}
	}
}

// slotAddrs returns the addresses in CLUSTER SLOTS, the primary first.
func (c *talker) slotAddrs() string {
	c.send("CLUSTER SLOTS")
	var addrs []string
	for _, node := range c.read().List()[0].List()[2:] {
		addrs = append(addrs, net.JoinHostPort(node.List()[0].Text(), strconv.FormatInt(node.List()[1].Int(), 10)))
	}
	return strings.Join(addrs, " ")
}

const (
	down     = "-CLUSTERDOWN this node cannot serve: no leader"
	movedFoo = "-MOVED 12182 n3:7301"
)

func TestOutage_SendsClientsAway(t *testing.T) {
	onAiling(t, func(t *testing.T, a *ailing, _ *respapi.Server, dial func() *talker) {
		plain, cluster, jedis, queued, waiting, slow, subscriber := dial(), dial(), dial(), dial(), dial(), dial(), dial()
		plain.mustAnswer("SET foo 1", "+OK")
		cluster.slotAddrs()
		jedis.mustAnswer("CLIENT SETINFO LIB-NAME jedis", "+OK")
		queued.mustAnswerAll("CLIENT SETINFO LIB-NAME Lettuce; MULTI; INCR foo", "+OK", "+OK", "+QUEUED")
		subscriber.do("SUBSCRIBE news")
		waiting.send("AWAIT job 60")
		synctest.Wait()
		a.fail("fails", "serves")
		began := time.Now()
		slow.mustAnswer("INCR foo", "-TRYAGAIN timed out")
		waiting.mustAnswerAll("", down)
		subscriber.mustEnd()
		if took := time.Since(began); took < 1500*time.Millisecond || took > 2*time.Second {
			t.Errorf("clients were sent away after %v", took)
		}

		began = time.Now()
		plain.mustAnswerAll("INCR foo; STALE 9000 GET foo; ONCE x INCR foo; MGET foo; WATCH foo; INC foo; AWAIT foo 1; PING; ECHO a",
			down, "$1 1", down, down, down, down, down, down, "$1 a")
		plain.mustAnswerAll("MULTI; INCR foo; EXEC", "+OK", down, "-EXECABORT Transaction discarded because of previous errors.")
		plain.mustAnswerAll("MULTI; INCR foo; ONCE y EXEC", "+OK", down, down)
		plain.mustAnswerAll("MULTI; ECHO a; EXEC", "+OK", "+QUEUED", "*1 $1 a")
		queued.mustAnswerAll("EXEC; EXEC", movedFoo, "-ERR EXEC without MULTI")
		cluster.mustAnswerAll("INCR foo; ONCE x INCR foo", movedFoo, movedFoo)
		cluster.mustAnswer("INCR foo", down) // or two nodes could pass it back and forth for ever
		jedis.mustAnswer("GET foo", movedFoo)
		jedis.mustAnswer("GET foo", movedFoo)
		subscriber = dial()
		subscriber.send("SUBSCRIBE news")
		subscriber.mustEnd()
		if took := time.Since(began); took > time.Second {
			t.Errorf("the refusals took %v", took)
		}
		if got := cluster.slotAddrs(); got != "n3:7301 n2:7301 n1:7301" {
			t.Errorf("CLUSTER SLOTS names %s", got)
		}
		cluster.mustHave("CLUSTER NODES", "n3:7301@7301 master - ", "n2:7301@7301 slave,fail ", "n1:7301@7301 myself,slave,fail ")
		cluster.mustHave("CLUSTER SHARDS", "n3 $4 role $6 master", "n1 $4 role $7 replica $18 replication-offset :0 $6 health $4 fail")
		cluster.mustHave("CLUSTER INFO", "cluster_state:fail")
		plain.mustHave("INFO", "connected_clients")
		plain.mustHave("QUORATE STATUS", "members")

		a.failing.Store(false)
		plain.mustAnswerAll("INCR foo; PING", ":2", "+PONG")
		plain.mustHave("CLUSTER INFO", "cluster_state:ok")
		if got := cluster.slotAddrs(); got != "n1:7301 n3:7301" {
			t.Errorf("a healthy node names %s", got)
		}
	})
}

// A node that reaches nobody names each of the others in turn.
func TestOutage_CutOff(t *testing.T) {
	onAiling(t, func(t *testing.T, a *ailing, _ *respapi.Server, dial func() *talker) {
		c, named := dial(), make(map[string]bool)
		a.fail("silent", "silent")
		time.Sleep(2200 * time.Millisecond)
		for range 8 {
			c.mustAnswer("PING", down)
			named[c.slotAddrs()] = true
			time.Sleep(300 * time.Millisecond)
		}
		if len(named) != 2 || !named["n2:7301 n3:7301 n1:7301"] || !named["n3:7301 n2:7301 n1:7301"] {
			t.Errorf("CLUSTER SLOTS names %v", named)
		}
	})
}

// The election is slow, and the other member is the first that serves again.
func TestOutage_ElectionDisturbsNobody(t *testing.T) {
	onAiling(t, func(t *testing.T, a *ailing, _ *respapi.Server, dial func() *talker) {
		c, waiting, subscriber := dial(), dial(), dial()
		subscriber.do("SUBSCRIBE news")
		waiting.send("AWAIT job 0")
		synctest.Wait()
		a.fail("silent", "fails")
		time.AfterFunc(3*time.Second, func() { a.fail("silent", "serves") })
		time.AfterFunc(3800*time.Millisecond, func() { a.failing.Store(false) })
		c.mustAnswer("SET job 1", "+OK")
		waiting.mustAnswerAll("", ":1")
		subscriber.mustAnswer("PING", "*2 $4 pong $0")
	})
}

func TestOutage_ClusterIsDown(t *testing.T) {
	onAiling(t, func(t *testing.T, a *ailing, _ *respapi.Server, dial func() *talker) {
		c, waiting, subscriber := dial(), dial(), dial()
		subscriber.do("SUBSCRIBE news")
		waiting.send("AWAIT job 0")
		synctest.Wait()
		a.fail("fails", "silent")
		waiting.mustAnswerAll("", "-TRYAGAIN this node cannot serve: no leader")
		subscriber.mustEnd()
		if got := c.slotAddrs(); got != "n1:7301 n2:7301 n3:7301" {
			t.Errorf("CLUSTER SLOTS names %s", got)
		}
		c.mustHave("CLUSTER INFO", "cluster_state:fail")
		c.mustAnswerAll("PING; INCR a", "+PONG", "-TRYAGAIN timed out")
		time.AfterFunc(4*time.Second, func() { a.failing.Store(false) })
		c.mustAnswer("INCR a", ":1")
	})
}

// A node that is cut off asks the Redis ports of the others.
func TestOutage_ProbesRedisPorts(t *testing.T) {
	testkit.Long(t)
	answering := func(failing bool) string {
		other := newAiling("other:1")
		other.failing.Store(failing)
		_, address := mustServe(t, respapi.Config{Executor: other})
		return address
	}
	guarded := inmem.New(notes)
	_, locked := mustServe(t, respapi.Config{Executor: guarded, Users: auth.New(guarded, auth.Config{Password: "secret"})})
	serving, failing, dead := answering(false), answering(true), testkit.FreeAddr(t)
	cases := [][3]string{{locked, serving, serving}, {dead, serving, serving}, {dead, locked, "n1:7301"}, {locked, failing, "n1:7301"}}
	silent := func() string { return testkit.Listen(t).Addr().String() }
	cases = append(cases, [][3]string{{silent(), silent(), "n1:7301"}, {silent(), serving, serving}, {silent(), locked, locked}}...)
	var clients []*talker
	for _, tt := range cases {
		a := newAiling("n1:7301", tt[0], tt[1])
		a.fail("silent", "silent")
		config := a.config(t)
		config.Timeout = 2 * time.Second // no call runs
		_, address := mustServe(t, config)
		clients = append(clients, mustDial(t, address))
	}
	for i, c := range clients {
		testkit.WaitFor(t, "the primary "+cases[i][2], func() error {
			if state, named := c.do("CLUSTER INFO"), c.slotAddrs(); !strings.Contains(state, ":fail") || !strings.HasPrefix(named, cases[i][2]) {
				return errors.New(named)
			}
			return nil
		})
	}
}
