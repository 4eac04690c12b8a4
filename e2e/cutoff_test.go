package e2e

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	goredis "github.com/redis/go-redis/v9"
	"github.com/redis/rueidis"

	"github.com/quorate/quorate/internal/test/testkit"
)

// TestClusterClients_NodeIsCutOff makes each node in turn unreachable for the other nodes, but not for clients. All
// libraries must continue while it stays so, also those that have just left another node for it.
func TestClusterClients_NodeIsCutOff(t *testing.T) {
	var relays [clusterSize]relay
	c := startClusterBehind(t, func(i int, peer string) string { return relays[i].start(t, peer) })
	clients := clusterClients(t, c.resp)
	incrementAll := func(when string) {
		var running sync.WaitGroup
		for library, increment := range clients {
			running.Go(func() {
				if err := increment(); err != nil {
					t.Errorf("%s, %s: %v", library, when, err)
				}
			})
		}
		running.Wait()
	}
	incrementAll("at first")
	for round := 0; round < clusterSize+1 && !t.Failed(); round++ {
		i := round % clusterSize
		direct := goredis.NewClient(&goredis.Options{Addr: c.resp[i]})
		defer direct.Close()
		waitFor(t, testkit.Timeout, "another node leads", func() error {
			return direct.Do(t.Context(), "QUORATE", "MAKE-LEADER", relays[(i+1)%clusterSize].addr).Err()
		})
		relays[i].cut.Store(true)
		waitFor(t, testkit.Timeout, "the node says that it cannot serve", func() error {
			if info, err := direct.ClusterInfo(t.Context()).Result(); !strings.Contains(info, "cluster_state:fail") {
				return fmt.Errorf("%q, %v", info, err)
			}
			return nil
		})
		incrementAll(fmt.Sprintf("node %d is cut off", i))
		relays[i].cut.Store(false)
		c.waitReady(i)
	}
}

// clusterClients returns for each library a function that increments a key until that succeeds.
func clusterClients(t *testing.T, addrs []string) map[string]func() error {
	goRedis := goredis.NewClusterClient(&goredis.ClusterOptions{Addrs: addrs, ClusterStateReloadInterval: 100 * time.Millisecond})
	t.Cleanup(func() { goRedis.Close() })
	rue, err := rueidis.NewClient(rueidis.ClientOption{InitAddress: addrs})
	must(t, err)
	t.Cleanup(rue.Close)
	clients := map[string]func() error{
		"go-redis": untilSuccess(t, func(ctx context.Context) error { return goRedis.Incr(ctx, "n").Err() }),
		"rueidis":  untilSuccess(t, func(ctx context.Context) error { return rue.Do(ctx, rue.B().Incr().Key("n").Build()).Error() }),
	}
	if python := pythonWithRedis(t); python != "" {
		clients["redis-py"] = startDriver(t, python, append([]string{"testdata/cutoff/driver.python"}, addrs...))
	}
	if hasNodeModules(t) {
		for _, library := range []string{"ioredis", "node-redis"} {
			clients[library] = startDriver(t, "node", append([]string{"testdata/cutoff/driver.js", library}, addrs...))
		}
	}
	return clients
}

func untilSuccess(t *testing.T, call func(context.Context) error) func() error {
	return func() error {
		ctx, cancel := context.WithTimeout(t.Context(), testkit.Timeout)
		defer cancel()
		err := call(ctx)
		for ; err != nil && ctx.Err() == nil; err = call(ctx) {
			time.Sleep(100 * time.Millisecond)
		}
		return err
	}
}

// startDriver runs a program, and returns a function that sends it a line and waits for one.
func startDriver(t *testing.T, name string, args []string) func() error {
	cmd := exec.CommandContext(t.Context(), name, args...)
	cmd.Env = append(os.Environ(), "NODE_PATH="+nodeModules)
	cmd.Stderr = os.Stderr
	input, err := cmd.StdinPipe()
	must(t, err)
	output, err := cmd.StdoutPipe()
	must(t, err)
	must(t, cmd.Start())
	t.Cleanup(func() { _ = cmd.Wait() }) // the end of the test kills it
	lines := bufio.NewReader(output)
	return func() error {
		defer time.AfterFunc(testkit.Timeout, func() { _ = cmd.Process.Kill() }).Stop()
		if _, err := fmt.Fprintln(input); err != nil {
			return err
		}
		if _, err := lines.ReadString('\n'); err != nil {
			return fmt.Errorf("no call succeeded within %v: %w", testkit.Timeout, err)
		}
		return nil
	}
}

// relay passes on the connections to the peer port of a node.
type relay struct {
	addr string
	// cut delays all bytes while it is true.
	cut atomic.Bool
}

// start returns the address of the relay.
func (r *relay) start(t *testing.T, target string) string {
	listener := testkit.Listen(t)
	t.Cleanup(func() { r.cut.Store(false) })
	go func() {
		for near, err := listener.Accept(); err == nil; near, err = listener.Accept() {
			far, err := net.Dial("tcp", target)
			if err != nil {
				near.Close()
				continue
			}
			go r.carry(near, far)
			go r.carry(far, near)
		}
	}()
	r.addr = listener.Addr().String()
	return r.addr
}

// carry copies bytes until one of the nodes closes its connection.
func (r *relay) carry(from io.Reader, to io.WriteCloser) {
	defer to.Close()
	buffer := make([]byte, 32<<10)
	for {
		n, err := from.Read(buffer)
		for r.cut.Load() {
			time.Sleep(20 * time.Millisecond)
		}
		if _, failed := to.Write(buffer[:n]); err != nil || failed != nil {
			return
		}
	}
}
