package e2e

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/quorate/quorate/internal/test/procs"
	"github.com/quorate/quorate/internal/test/testkit"
)

// The tests in this file use the libraries of testdata/queues/nodes_app.mjs through different nodes.

// nodesApp returns the command that runs that program.
func nodesApp(t *testing.T, mode, client string, addrs ...string) *exec.Cmd {
	modules, err := filepath.Abs("node/node_modules")
	must(t, err)
	if _, err := os.Stat(filepath.Join(modules, "socket.io")); err != nil {
		testkit.SkipMissing(t, "Socket.IO is not installed (%v): run npm ci --prefix e2e/node", err)
	}
	dir := t.TempDir()
	must(t, os.CopyFS(dir, os.DirFS("testdata/queues")))
	must(t, os.Symlink(modules, filepath.Join(dir, "node_modules")))
	ctx, cancel := context.WithTimeout(t.Context(), 4*testkit.Timeout)
	t.Cleanup(cancel)
	cmd := procs.Command(ctx, testkit.Program(t, "node"), append([]string{"nodes_app.mjs", mode, client}, addrs...)...)
	cmd.Dir, cmd.Stderr = dir, t.Output()
	return cmd
}

func wantOutput(t *testing.T, cmd *exec.Cmd, want string) {
	t.Helper()
	if got, err := cmd.Output(); err != nil || string(got) != want {
		t.Errorf("%v: %v\ngot\n%swant\n%s", cmd.Args[2:], err, got, want)
	}
}

// converse starts a program that answers each line with that line and a result. The function returns the result.
func converse(t *testing.T, cmd *exec.Cmd) func(line string) string {
	in, err := cmd.StdinPipe()
	must(t, err)
	out, err := cmd.StdoutPipe()
	must(t, err)
	must(t, cmd.Start())
	t.Cleanup(func() { _ = cmd.Wait() }) // the end of the test kills it
	answers := bufio.NewReader(out)
	return func(line string) string {
		t.Helper()
		_, err := fmt.Fprintln(in, line)
		must(t, err)
		answer, err := answers.ReadString('\n')
		must(t, err)
		return strings.TrimSpace(strings.TrimPrefix(answer, line))
	}
}

// startRedisCluster runs a Redis Cluster of one server, and returns its address.
func startRedisCluster(t *testing.T) string {
	_, busPort, _ := net.SplitHostPort(testkit.FreeAddr(t))
	addr := startRedis(t, "--cluster-enabled", "yes", "--cluster-port", busPort, "--cluster-announce-ip", "127.0.0.1")
	client := newGoRedis(t, addr)
	must(t, client.ClusterAddSlotsRange(t.Context(), 0, 16383).Err())
	waitFor(t, testkit.Timeout, "the Redis Cluster serves", func() error { return client.Exists(t.Context(), "k").Err() })
	return addr
}

// patientCalls keeps the speed of the machine from deciding whether a thousand scripts fit one transaction.
var patientCalls = []string{"--call-timeout", "10s"}

// forClients runs a test with each kind of client: against redis-server, to show that the test is right, and against three nodes.
func forClients(t *testing.T, clients []string, test func(t *testing.T, client string, addrs []string)) {
	t.Run("redis-server", func(t *testing.T) {
		single, clustered := startRedis(t), startRedisCluster(t)
		for _, client := range clients {
			addr := single
			if strings.HasSuffix(client, "-cluster") {
				addr = clustered
			}
			t.Run(client, func(t *testing.T) { test(t, client, []string{addr, addr, addr}) })
		}
	})
	t.Run("quorate", func(t *testing.T) {
		c := startCluster(t, patientCalls...)
		leader := c.leader()
		followerFirst := []string{c.resp[(leader+1)%clusterSize], c.resp[leader], c.resp[(leader+2)%clusterSize]}
		for _, client := range clients {
			t.Run(client, func(t *testing.T) { test(t, client, followerFirst) })
		}
	})
}

func TestQueues_FetchSockets(t *testing.T) {
	forClients(t, []string{"ioredis", "ioredis-cluster", "node-redis", "node-redis-cluster"}, func(t *testing.T, client string, addrs []string) {
		wantOutput(t, nodesApp(t, "sockets", client, addrs...), "classic 3 3 3\nsharded 3 3 3\nstreams 3 3 3\n")
	})
}

// BullMQ does not support the cluster client of node-redis.
var bullClients = []string{"ioredis", "ioredis-cluster", "node-redis"}

func TestQueues_WorkersCount(t *testing.T) {
	forClients(t, bullClients, func(t *testing.T, client string, addrs []string) {
		wantOutput(t, nodesApp(t, "workers", client, addrs...), "workers 3 3 3\n")
	})
}

const bulkOutput = "flow 1000 1\naddBulk 1000\nBull 1000\n"

func TestQueues_ThousandJobs(t *testing.T) {
	forClients(t, bullClients, func(t *testing.T, client string, addrs []string) {
		wantOutput(t, nodesApp(t, "bulk", client, addrs...), bulkOutput)
	})
}

// ioredis forgets a primary that has restarted, and then asks only the nodes that it takes for replicas. They refuse and disconnect
// it, so it finds its primary again.
func TestQueues_FetchSockets_AfterARestart(t *testing.T) {
	c := startCluster(t)
	count := converse(t, nodesApp(t, "recount", "ioredis", c.resp...))
	if got := count("at first"); got != "2" {
		t.Fatalf("%s sockets", got)
	}
	c.nodes[0].MustKill()
	c.leader()
	awaitMemberError(t, count, "meanwhile")
	c.nodes[0].MustStart()
	c.waitReady(0)
	refused := false
	waitFor(t, testkit.Timeout, "the client counts again", func() error {
		got := count("again")
		if strings.Contains(got, "Error") {
			refused = refused || strings.Contains(got, "ask the primary")
			return errors.New(got)
		}
		if got != "2" {
			t.Errorf("%s sockets after the restart", got)
		}
		return nil
	})
	if !refused {
		t.Error("the client has never asked without its primary")
	}
}

// The manual tells programs to handle this rejection.
func TestQueues_Acknowledgements_WhileAMemberIsDown(t *testing.T) {
	c := startCluster(t)
	ask := converse(t, nodesApp(t, "recount", "ioredis", c.resp...))
	ask("at first")
	c.nodes[2].MustKill()
	c.leader()
	awaitMemberError(t, ask, "acknowledge")
}

// awaitMemberError repeats a line until its error names a member that is down. Other errors may come first, because ioredis
// also asks a killed node until it has noticed the end of that connection.
func awaitMemberError(t *testing.T, ask func(string) string, line string) {
	t.Helper()
	waitFor(t, testkit.Timeout, "the error names the member", func() error {
		got := ask(line)
		if !strings.Contains(got, "Error") {
			t.Fatalf("while a member is down: %s", got)
		}
		if !strings.Contains(got, "does not answer") {
			t.Log(got)
			return errors.New(got)
		}
		return nil
	})
}

// countingProxy returns an address whose connections lead to a target. It adds their bytes to total.
func countingProxy(t *testing.T, target string, total *atomic.Int64) string {
	listener, err := net.Listen("tcp", testkit.FreeAddr(t))
	must(t, err)
	var running sync.WaitGroup
	relay := func(to, from net.Conn) {
		defer to.Close()
		_, _ = io.Copy(countingWriter{to, total}, from) // it ends with either connection
	}
	running.Go(func() {
		for near, err := listener.Accept(); err == nil; near, err = listener.Accept() {
			far, err := net.Dial("tcp", target)
			if err != nil {
				near.Close()
				continue
			}
			context.AfterFunc(t.Context(), func() { near.Close() })
			running.Go(func() { relay(far, near) })
			running.Go(func() { relay(near, far) })
		}
	})
	t.Cleanup(func() {
		listener.Close()
		running.Wait()
	})
	return listener.Addr().String()
}

type countingWriter struct {
	io.Writer
	total *atomic.Int64
}

func (w countingWriter) Write(data []byte) (int, error) {
	w.total.Add(int64(len(data)))
	return w.Writer.Write(data)
}

func TestQueues_BytesOfAJob(t *testing.T) {
	const jobs = 300
	var total atomic.Int64
	c := startClusterBehind(t, func(_ int, peer string) string { return countingProxy(t, peer, &total) })
	leader := c.leader()
	producerAt := func(node int) func(string) string {
		add := converse(t, nodesApp(t, "add", "ioredis", countingProxy(t, c.resp[node], &total)))
		add("1 1") // sends the script
		return add
	}
	// The follower comes first, so that the leader lacks the script.
	atFollower := producerAt((leader + 1) % clusterSize)
	atLeader := producerAt(leader)
	for _, concurrent := range []int{1, 100} {
		bytesOfAJob := func(add func(string) string) int64 {
			before := total.Load()
			add(fmt.Sprint(jobs/concurrent, concurrent))
			return (total.Load() - before) / jobs
		}
		forwarded, direct := bytesOfAJob(atFollower), bytesOfAJob(atLeader)
		t.Logf("%d at a time: a job takes %d bytes through the leader, and %d through a follower", concurrent, direct, forwarded)
		if forwarded > 2*direct {
			t.Error("that is more than twice as much")
		}
	}
}

// The client has loaded its script only on its own node. Each leader in turn lacks it.
func TestQueues_ScriptSurvivesFailovers(t *testing.T) {
	c := startCluster(t)
	own := (c.leader() + 1) % clusterSize
	client := newGoRedis(t, c.resp[own])
	sha, err := client.ScriptLoad(t.Context(), "return redis.call('INCR', KEYS[1]) -- "+strings.Repeat("x", 26<<10)).Result()
	must(t, err)
	for round := range 3 {
		flow := client.TxPipeline()
		for range 100 {
			flow.EvalSha(t.Context(), sha, []string{"n"})
		}
		_, err := flow.Exec(t.Context())
		must(t, err)
		if n, err := client.EvalSha(t.Context(), sha, []string{"n"}).Int(); err != nil || n != 101*(round+1) {
			t.Fatalf("round %d: %d, %v", round, n, err)
		}
		other := c.leader()
		if other == own {
			other = (own + 1) % clusterSize
		}
		c.nodes[other].MustKill()
		c.nodes[other].MustStart()
		c.waitReady(other)
		c.makeLeader(other)
	}
}

// makeLeader transfers the leadership to a node.
func (c *cluster) makeLeader(i int) {
	c.t.Helper()
	client := newGoRedis(c.t, c.resp[i])
	waitFor(c.t, testkit.Timeout, "the node leads", func() error {
		return client.Do(c.t.Context(), "QUORATE", "MAKE-LEADER", c.peers[i]).Err()
	})
}
