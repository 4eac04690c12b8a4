package conformance_test

import (
	"slices"
	"testing"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/client"
	"github.com/quorate/quorate/internal/test/conformance"
	"github.com/quorate/quorate/internal/test/inmem"
	"github.com/quorate/quorate/internal/test/memnet"
	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/kv"
	"github.com/quorate/quorate/quoratetest"
	"github.com/quorate/quorate/respapi"
)

// TestExecutor runs the suite against every implementation.
func TestExecutor(t *testing.T) {
	cluster := func(use func(t *testing.T, c *quoratetest.Cluster) conformance.Target) func(*testing.T) conformance.Target {
		return func(t *testing.T) conformance.Target { return use(t, quoratetest.NewCluster(t, kv.Service, 3)) }
	}
	for _, tt := range []struct {
		name string
		open func(t *testing.T) conformance.Target
	}{
		{"inmem", func(*testing.T) conformance.Target {
			return conformance.Target{Executor: inmem.New(kv.Service), Stateless: true}
		}},
		{"Local", func(t *testing.T) conformance.Target {
			return conformance.Target{Executor: quoratetest.NewLocal(t, kv.Service)}
		}},
		{"Cluster", cluster(func(_ *testing.T, c *quoratetest.Cluster) conformance.Target {
			return conformance.Target{Executor: c}
		})},
		{"Node", cluster(func(_ *testing.T, c *quoratetest.Cluster) conformance.Target {
			n := c.Follower()
			return conformance.Target{Executor: n, Close: func() { c.Kill(n) }}
		})},
		{"Leader", cluster(func(_ *testing.T, c *quoratetest.Cluster) conformance.Target {
			n := c.Leader()
			return conformance.Target{Executor: n.Node(), Close: func() { c.Stop(n) }}
		})},
		{"Follower", cluster(func(_ *testing.T, c *quoratetest.Cluster) conformance.Target {
			n := c.Follower()
			return conformance.Target{Executor: n.Node(), Close: func() { c.Stop(n) }}
		})},
		{"Client", cluster(func(t *testing.T, c *quoratetest.Cluster) conformance.Target {
			made := dial(t, c.Follower())
			return conformance.Target{Executor: made, Close: func() { _ = made.Close() }}
		})},
	} {
		t.Run(tt.name, func(t *testing.T) {
			if !slices.Contains([]string{"inmem", "Local", "Client"}, tt.name) {
				testkit.Long(t) // the calls of a client also pass through a follower and the leader
			}
			conformance.Run(t, tt.open)
		})
	}
}

// dial returns a client of a Redis server in front of an executor.
func dial(t *testing.T, on quorate.Executor) *client.Client {
	t.Helper()
	network := memnet.New()
	l, err := network.Listen("n1:7301")
	if err != nil {
		t.Fatal(err)
	}
	testkit.Serve(t, respapi.New(respapi.Config{Executor: on}), l)
	made, err := client.Open(kv.Service, client.Config{Addrs: []string{"n1:7301"}, Dial: network.Host("c").Dial})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = made.Close() })
	return made
}
