//go:build long

package chaos

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"sync"
	"testing"
	"time"

	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/node"
)

// writers is clients that increment a counter each, until the first call that fails.
type writers struct {
	done         sync.WaitGroup
	acknowledged [clients]int64
}

// write starts writers at all nodes. counter returns the key of one.
func (c *cluster) write(ctx context.Context, counter func(i int) string) *writers {
	w := &writers{}
	for i := range clients {
		w.done.Go(func() {
			client := newClient(time.Second)
			defer client.CloseIdleConnections()
			for {
				_, out := c.post(ctx, client, i%clusterSize, call{path: "/inc", body: fmt.Sprintf(`{"key":%q}`, counter(i))})
				if out != acknowledged {
					return
				}
				w.acknowledged[i]++
			}
		})
	}
	return w
}

// Two of three nodes are killed under load, and their disks are lost. The command must say how many writes
// are lost: none if the leader is left, and otherwise no more than it says.
func TestRecover_SaysHowManyWritesAreLost(t *testing.T) {
	torture(t)
	c := newCluster(t, settings{resp: true})
	for round := range 2 {
		counter := func(i int) string { return fmt.Sprintf("round %d, writer %d", round, i) }
		w := c.write(t.Context(), counter)
		time.Sleep(time.Second)
		left := (c.leader() + round) % clusterSize // the leader, then a follower
		for i, p := range c.nodes {
			if i != left {
				_ = p.proc.Signal(os.Kill)
			}
		}
		for i := range c.nodes {
			if i != left {
				c.kill(i)
			}
		}
		w.done.Wait()

		began := time.Now()
		out, err := exec.Command(binary, "recover", "--yes", "--timeout", testkit.Timeout.String(), "-o", "json", "--addr", c.nodes[left].config.RESP).Output()
		c.must(err)
		t.Logf("the recovery took %v", time.Since(began))
		var found node.Recovery
		c.must(json.Unmarshal(out, &found))
		c.waitReady(left)
		var lost, total int64
		for i, n := range w.acknowledged {
			kept, err := c.get(left, counter(i))
			c.must(err)
			lost, total = lost+max(0, n-kept), total+n
		}
		t.Logf("%d of %d writes are lost, and %d should be at risk; led %v", lost, total, found.AtRisk, found.Led)
		if lost > int64(found.AtRisk) || total == 0 {
			t.Errorf("%d of %d writes are lost, and the command says %s", lost, total, out)
		}

		for i, p := range c.nodes {
			if i != left {
				c.must(os.RemoveAll(p.config.Dir))
				c.start(i)
			}
		}
		for i := range c.nodes {
			c.waitReady(i)
		}
	}
}
