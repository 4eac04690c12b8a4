package client_test

import (
	"testing"
	"time"

	"github.com/quorate/quorate/client"
	"github.com/quorate/quorate/internal/test/testkit"
)

// tellMembers lets all fake nodes name these members.
func (c *fakeCluster) tellMembers(members ...int) {
	var addrs []string
	for _, i := range members {
		addrs = append(addrs, address(i))
	}
	for _, d := range c.nodes {
		d.mu.Lock()
		d.members = addrs
		d.mu.Unlock()
	}
}

// The client is configured with one node of three. All are replaced by others, one after another,
// and that one last.
func TestClient_KeepsWorking_WhenAllNodesAreReplaced(t *testing.T) {
	for name, pause := range map[string]time.Duration{"busy": 100 * time.Millisecond, "idle": 15 * time.Second} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				w := startCluster(t, 6)
				defer w.close()
				w.tellMembers(0, 1, 2)
				c := w.open(func(config *client.Config) { config.Addrs = []string{address(0)} })
				defer mustClose(t, c)
				calls := int64(0)
				for replaced, old := range []int{1, 2, 0} {
					for range 20 {
						calls++
						began := time.Now()
						if n, err := inc(t.Context(), c, "k"); n != calls || err != nil {
							t.Fatalf("call %d after %d nodes were replaced returns %d, %v", calls, replaced, n, err)
						}
						if took := time.Since(began); took > 200*time.Millisecond {
							t.Errorf("call %d took %v", calls, took)
						}
						time.Sleep(pause)
					}
					w.tellMembers([][]int{{0, 3, 2}, {0, 3, 4}, {5, 3, 4}}[replaced]...)
					time.Sleep(max(pause, 2*time.Second))
					w.nodes[old].close()
				}
				if n, err := inc(t.Context(), c, "k"); n != calls+1 || err != nil {
					t.Errorf("after all nodes were replaced inc is %d, %v", n, err)
				}
			})
		})
	}
}

// The same with real nodes, while the client counts.
func TestClient_RealCluster_AllNodesReplaced(t *testing.T) {
	testkit.Long(t)
	r := startRealCluster(t, 3)
	defer r.close()
	c := mustOpen(t, client.Config{Addrs: r.addrs[:1], Timeout: testkit.Timeout})
	defer mustClose(t, c)
	done, counted := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(counted)
		for calls := int64(1); ; calls++ {
			if n, err := inc(t.Context(), c, "k"); n != calls || err != nil {
				t.Errorf("call %d returns %d, %v", calls, n, err)
				return
			}
			select {
			case <-done:
				return
			case <-time.After(2 * time.Millisecond):
			}
		}
	}()
	for i := range 3 {
		r.replace(i)
		time.Sleep(1500 * time.Millisecond) // a client asks for the members each second
	}
	close(done)
	<-counted
}

// The addresses that nodes name are not reachable for this client. Its own are.
func TestClient_UnreachableMembers_CostNothing(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := startCluster(t, 3)
		defer w.close()
		for _, d := range w.nodes {
			d.members = []string{"10.0.0.1:7301", "10.0.0.2:7301", "10.0.0.3:7301", "nonsense", ":0"}
		}
		c := w.open()
		defer mustClose(t, c)
		for i := range int64(30) {
			if i%10 == 5 {
				w.nodes[i/10].close()
				time.Sleep(time.Millisecond) // the client sees that its connection has ended
				w.restart(int(i / 10))
			}
			began := time.Now()
			if n, err := inc(t.Context(), c, "k"); n != i+1 || err != nil {
				t.Fatalf("call %d returns %d, %v", i, n, err)
			}
			if took := time.Since(began); took > 50*time.Millisecond {
				t.Errorf("call %d took %v", i, took)
			}
			time.Sleep(300 * time.Millisecond)
		}
	})
}
