package e2e

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"path/filepath"
	"strings"
	"testing"

	"github.com/quorate/quorate/internal/test/testkit"
)

const clusterSize = 3

// cluster is nodes that run as processes. Only the goroutine of the test may call its methods.
type cluster struct {
	t     testing.TB
	nodes []*process
	// resp and http are the addresses of each node.
	resp, http []string
	web        *http.Client
}

// startCluster starts nodes, with additional flags, and waits until all are ready.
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
	addrs := freeAddrs(t, 3*clusterSize)
	peers := addrs[2*clusterSize:]
	var advertised []string
	for i, peer := range peers {
		advertised = append(advertised, advertise(i, peer))
	}
	c := &cluster{t: t, resp: addrs[:clusterSize], http: addrs[clusterSize : 2*clusterSize], web: &http.Client{Timeout: testkit.Timeout}}
	t.Cleanup(c.web.CloseIdleConnections)
	dir := t.TempDir()
	for i := range clusterSize {
		args := append([]string{
			"serve", "--data-dir", filepath.Join(dir, fmt.Sprint(i)), "--log-format", "text",
			"--http", c.http[i], "--resp", c.resp[i], "--peer", peers[i], "--advertise", advertised[i], "--join", strings.Join(advertised, ","),
		}, flags...)
		c.nodes = append(c.nodes, newProcess(t, program, args...))
		c.nodes[i].start()
	}
	for i := range c.nodes {
		c.waitReady(i)
	}
	return c
}

func (c *cluster) waitReady(i int) {
	c.t.Helper()
	waitFor(c.t, testkit.Timeout, fmt.Sprintf("node %d is ready", i), func() error {
		c.nodes[i].alive()
		answer, err := c.web.Get("http://" + c.http[i] + "/readyz")
		if err != nil {
			return err
		}
		defer answer.Body.Close()
		if answer.StatusCode != http.StatusOK {
			return errors.New(answer.Status)
		}
		return nil
	})
}

// role returns the role of a node.
func (c *cluster) role(i int) (string, error) {
	answer, err := c.web.Get("http://" + c.http[i] + "/v1/status")
	if err != nil {
		return "", err
	}
	defer answer.Body.Close()
	var status struct{ Role string }
	err = json.NewDecoder(answer.Body).Decode(&status)
	return status.Role, err
}

// leader waits until a node leads, and returns it.
func (c *cluster) leader() (found int) {
	c.t.Helper()
	waitFor(c.t, testkit.Timeout, "there is a leader", func() error {
		for i, node := range c.nodes {
			if node.cmd == nil {
				continue
			}
			if role, err := c.role(i); err == nil && role == "leader" {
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
