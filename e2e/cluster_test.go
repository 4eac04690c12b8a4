package e2e

import (
	"errors"
	"fmt"
	"net/http"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"

	"github.com/quorate/quorate/internal/test/procs"
	"github.com/quorate/quorate/internal/test/testkit"
)

const clusterSize = 3

// cluster is nodes that run as processes. Only the goroutine of the test may call its methods.
type cluster struct {
	t     testing.TB
	nodes []*procs.Child
	// resp, http and peers are the addresses of each node.
	resp, http, peers []string
	web               *http.Client
}

// startCluster starts nodes, with additional flags, founds their cluster, and waits until all are ready.
func startCluster(t testing.TB, flags ...string) *cluster {
	t.Helper()
	return startClusterBehind(t, directly, flags...)
}

// directly makes the nodes reach each other at their own addresses.
func directly(_ int, peer string) string { return peer }

// startClusterBehind is startCluster with nodes that reach each other at the addresses that advertise returns.
func startClusterBehind(t testing.TB, advertise func(i int, peer string) string, flags ...string) *cluster {
	t.Helper()
	return startClusterOf(t, binary, advertise, flags...)
}

// startClusterOf is startClusterBehind with the nodes of any program.
func startClusterOf(t testing.TB, program string, advertise func(i int, peer string) string, flags ...string) *cluster {
	t.Helper()
	addrs := testkit.FreeAddrs(t, 3*clusterSize)
	peers := addrs[2*clusterSize:]
	var advertised []string
	for i, peer := range peers {
		advertised = append(advertised, advertise(i, peer))
	}
	c := &cluster{t: t, resp: addrs[:clusterSize], http: addrs[clusterSize : 2*clusterSize], peers: advertised, web: &http.Client{Timeout: testkit.Timeout}}
	t.Cleanup(c.web.CloseIdleConnections)
	dir := t.TempDir()
	for i := range clusterSize {
		node := procs.Serve{Dir: filepath.Join(dir, fmt.Sprint(i)), HTTP: c.http[i], RESP: c.resp[i], Peer: peers[i], Advertise: advertised[i], Join: advertised}
		c.nodes = append(c.nodes, procs.Start(t, program, node.Args(flags...)...))
	}
	var credentials []string
	if at := slices.Index(flags, "--secret-file"); at >= 0 {
		credentials = flags[at : at+2]
	}
	mustInit(t, program, c.resp[0], credentials...)
	for i := range c.nodes {
		c.waitReady(i)
	}
	return c
}

// mustInit runs init through the Redis port of a node.
func mustInit(t testing.TB, program, addr string, flags ...string) {
	t.Helper()
	args := append([]string{"init", "--addr", addr, "--timeout", testkit.Timeout.String()}, flags...)
	if out, err := procs.Command(t.Context(), program, args...).CombinedOutput(); err != nil {
		t.Fatalf("init: %v\n%s", err, out)
	}
}

func (c *cluster) waitReady(i int) {
	c.t.Helper()
	c.nodes[i].WaitFor(fmt.Sprintf("node %d to be ready", i), func() error { return procs.Ready(c.t.Context(), c.web, c.http[i]) })
}

// leader waits until a node leads, and returns it.
func (c *cluster) leader() (found int) {
	c.t.Helper()
	waitFor(c.t, testkit.Timeout, "there is a leader", func() error {
		for i, node := range c.nodes {
			if node.Alive() == nil && procs.Leads(c.t.Context(), c.web, c.http[i]) {
				found = i
				return nil
			}
		}
		return errors.New("none leads")
	})
	return found
}

// servers runs a test against redis-server, to show that the test is right, and then against each
// node of a cluster.
func servers(t *testing.T, test func(t *testing.T, addr string)) {
	t.Run("redis-server", func(t *testing.T) { test(t, startRedis(t)) })
	t.Run("quorate", func(t *testing.T) {
		c := startCluster(t)
		leader := c.leader()
		for i, addr := range c.resp {
			name := fmt.Sprintf("follower %d", i)
			if i == leader {
				name = fmt.Sprintf("leader %d", i)
			}
			t.Run(name, func(t *testing.T) { test(t, addr) })
		}
	})
}

// startRedis runs a redis-server and returns its address.
func startRedis(t testing.TB, options ...string) string {
	t.Helper()
	path, err := exec.LookPath(*redisFlag)
	if err != nil {
		testkit.SkipMissing(t, "redis-server 7.0 is not installed (%v): install it, or add -redis=PATH", err)
	}
	return procs.StartRedisProgram(t, path, options...)
}
