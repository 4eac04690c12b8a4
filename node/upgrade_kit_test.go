package node_test

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/bridge"
)

// shelf holds the counters of both versions.
var shelf = quorate.NewCounters[string]("shelf")

// Two versions of one service. The later one has one more command and one more query, and SELL has
// one more argument.
var (
	olderShop = quorate.Define("shop", shelf, quorate.Write[sell]("SELL", ""), quorate.Read[sold]("SOLD", ""))
	laterShop = quorate.Define("shop", shelf, quorate.Write[sellTo]("SELL", ""), quorate.Read[sold]("SOLD", ""),
		quorate.Write[gift]("GIFT", ""), quorate.Read[gifts]("GIFTS", ""))
)

// sell sells some of an item and returns how many were sold in total.
type sell struct {
	Item string
	By   int64
}

func (s sell) Apply(tx *quorate.Tx) (int64, error) { return shelf.Add(tx, "sold "+s.Item, s.By), nil }

// sellTo is the later version of sell, with an optional buyer.
type sellTo struct {
	Item string
	By   int64
	To   *string
}

func (s sellTo) Apply(tx *quorate.Tx) (int64, error) {
	if s.To != nil {
		shelf.Add(tx, "bought by "+*s.To, s.By)
	}
	return sell{s.Item, s.By}.Apply(tx)
}

// gift gives one of an item away and returns how many were given in total.
type gift struct{ Item string }

func (g gift) Apply(tx *quorate.Tx) (int64, error) { return shelf.Add(tx, "given "+g.Item, 1), nil }

// sold returns how many of an item were sold, gifts how many were given away.
type (
	sold  struct{ Item string }
	gifts struct{ Item string }
)

func (s sold) Read(view *quorate.View) (int64, error)  { return counted(view, "sold "+s.Item), nil }
func (g gifts) Read(view *quorate.View) (int64, error) { return counted(view, "given "+g.Item), nil }

func counted(view *quorate.View, key string) int64 {
	n, _ := shelf.Get(view, key)
	return n
}

// shopCall makes a call from a line with its name and arguments.
func shopCall(line string) quorate.Call {
	words := strings.Fields(line)
	call := quorate.Call{Name: words[0]}
	for _, word := range words[1:] {
		bridge.Raw(&call).Args = append(bridge.Raw(&call).Args, []byte(word))
	}
	return call
}

// startAs starts a node with the given service.
func (c *cluster) startAs(i int, service *quorate.Service) {
	c.t.Helper()
	c.service = service
	c.start(i)
}

// upgrade restarts a node with another service.
func (c *cluster) upgrade(i int, service *quorate.Service) {
	c.t.Helper()
	c.stop(i)
	c.startAs(i, service)
	c.ready()
}

// startShop starts a cluster whose nodes run the given services.
func startShop(t *testing.T, services ...*quorate.Service) *cluster {
	t.Helper()
	c := newCluster(t, len(services))
	for i, service := range services {
		c.startAs(i, service)
	}
	c.ready()
	return c
}

// lead makes a node of three the leader. It isolates the third node for a moment, so that the
// leader transfers its leadership to this one.
func (c *cluster) lead(i int) {
	c.t.Helper()
	for range 10 {
		leader := c.leader()
		if leader == i {
			return
		}
		third := host(3 - leader - i)
		c.net.Cut(host(leader), third)
		c.call(leader, "SELL nothing 0")
		c.nodes[leader].TransferLeadership(c.t.Context())
		c.net.Heal(host(leader), third)
		c.converged()
	}
	c.t.Fatalf("node %d does not become the leader", i)
}

// shopPatience is the timeout of a call in these tests.
const shopPatience = 1500 * time.Millisecond

// call calls through a node with a short timeout.
func (c *cluster) call(i int, lines ...string) []quorate.Reply {
	ctx, cancel := context.WithTimeout(c.t.Context(), shopPatience)
	defer cancel()
	var calls []quorate.Call
	for _, line := range lines {
		calls = append(calls, shopCall(line))
	}
	return c.nodes[i].Execute(ctx, calls)
}

// mustAnswer checks that a call returns the given number.
func (c *cluster) mustAnswer(i int, line string, want int64) {
	c.t.Helper()
	if r := c.call(i, line)[0]; r.Err != nil || r.Value.Int() != want {
		c.t.Errorf("through node %d, %s = %v, %v; want %d", i, line, r.Value, r.Err, want)
	}
}

// mustAnswerSoon is mustAnswer with a timeout that allows for an election.
func (c *cluster) mustAnswerSoon(i int, line string, want int64) {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(c.t.Context(), 10*time.Second)
	defer cancel()
	if r := c.nodes[i].Execute(ctx, []quorate.Call{shopCall(line)})[0]; r.Err != nil || r.Value.Int() != want {
		c.t.Errorf("through node %d, %s = %v, %v; want %d", i, line, r.Value, r.Err, want)
	}
}
