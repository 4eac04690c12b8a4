package client_test

import (
	"bytes"
	"context"
	"fmt"
	"iter"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/client"
	"github.com/quorate/quorate/internal/sys/platform"
	"github.com/quorate/quorate/internal/test/memnet"
	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/kv"
	"github.com/quorate/quorate/node"
	"github.com/quorate/quorate/respapi"
)

// become makes a node name a cluster: its id and the further fields of the answer. Its connections stay open.
func (d *fakeNode) become(answer string) {
	synctest.Wait()
	d.mu.Lock()
	defer d.mu.Unlock()
	fields := strings.Fields(answer)
	d.cluster, d.members = fields[0], fields[1:]
}

// stop closes a node, if it runs, and lets the client see that.
func (c *fakeCluster) stop(i int) {
	select {
	case <-c.nodes[i].ended:
	default:
		c.nodes[i].close()
	}
	synctest.Wait()
}

// startAs starts a closed node as one of a cluster; see become.
func (c *fakeCluster) startAs(i int, answer string) {
	c.nodes[i].become(answer)
	c.restart(i)
}

func TestClient_FollowsOnlyASuccessor(t *testing.T) {
	const (
		a         = "a"
		b         = "b :ancestor=a :revision=100"
		c         = "c :ancestor=a :revision=200" // a second restore of the same backup
		d         = "d :ancestor=a :ancestor=c :revision=300"
		recovered = "r a :ancestor=a :revision=150"
		rehearsal = "s a :ancestor=a :ancestor=r :revision=160" // from a backup of the recovered one
		stranger  = "y :ancestor=x :revision=900"
	)
	type step struct {
		nodes   [3]string
		serving int // -1 for none
	}
	for name, steps := range map[string][]step{
		"restores in a row":      {{[3]string{a}, 0}, {[3]string{b}, 0}, {[3]string{1: c}, 1}, {[3]string{d}, 0}},
		"two restores at once":   {{[3]string{a}, 0}, {[3]string{d}, 0}},
		"a stranger":             {{[3]string{b}, 0}, {[3]string{"empty"}, -1}, {[3]string{stranger}, -1}, {[3]string{c}, 0}},
		"an ancestor":            {{[3]string{a}, 0}, {[3]string{b}, 0}, {[3]string{a}, -1}},
		"an older sibling":       {{[3]string{c}, 0}, {[3]string{b}, -1}},
		"an ancestor is ahead":   {{[3]string{d}, 0}, {[3]string{"c :ancestor=a :revision=999"}, -1}},
		"a rehearsal":            {{[3]string{a}, 0}, {[3]string{"", b, a}, 2}, {[3]string{a, b}, 0}, {[3]string{1: b}, 1}},
		"a later rehearsal":      {{[3]string{b}, 0}, {[3]string{"", c, b}, 2}},
		"the newest of two":      {{[3]string{a}, 0}, {[3]string{b, c}, 1}},
		"rehearsal and recovery": {{[3]string{a}, 0}, {[3]string{rehearsal, recovered}, 1}},
		"no descent is named":    {{[3]string{b}, 0}, {[3]string{"b"}, 0}, {[3]string{c}, 0}},
	} {
		t.Run(name, func(t *testing.T) {
			for range testkit.Size(1, 4) { // the first address is drawn
				inBubble(t, func(t *testing.T) {
					w := startCluster(t, 3)
					defer w.close()
					cl := w.open()
					defer mustClose(t, cl)
					for i, step := range steps {
						for at := range step.nodes {
							w.stop(at)
						}
						for at, answer := range step.nodes { // no time passes, so the client dials none yet
							if answer != "" {
								w.startAs(at, answer)
							}
						}
						time.Sleep(time.Second) // the pause after failed dials
						_, err := inc(t.Context(), cl, "k")
						serving := -1
						for at, d := range w.nodes {
							if d.frames.Swap(0) > 0 {
								serving = at
							}
						}
						if serving != step.serving || (err == nil) != (serving >= 0) || quorate.OutcomeUnknown(err) {
							t.Fatalf("with the nodes %q of step %d, the call went to node %d and not to %d: %v", step.nodes, i, serving, step.serving, err)
						}
					}
				})
			}
		})
	}
}

// A survivor changes its cluster id while connections are open.
func TestClient_OpenConnection_ChangesItsCluster(t *testing.T) {
	t.Run("refresh", func(t *testing.T) {
		inBubble(t, func(t *testing.T) {
			w := startCluster(t, 2)
			defer w.close()
			w.nodes[0].become("old")
			w.nodes[1].become("new old")
			c := w.open(func(config *client.Config) { config.Addrs = config.Addrs[:1] })
			defer mustClose(t, c)
			if _, err := inc(t.Context(), c, "k"); err != nil {
				t.Fatal(err)
			}
			w.nodes[0].become("new old " + address(1))
			time.Sleep(30 * time.Second)
			w.stop(0)
			if _, err := inc(t.Context(), c, "k"); err != nil {
				t.Errorf("the client has not learned the members of the recovered cluster: %v", err)
			}
		})
	})
	t.Run("watch", func(t *testing.T) {
		withWatch(t, func(t *testing.T, w *watched) {
			w.nodes[0].become("old")
			c := w.open(func(config *client.Config) { config.Addrs = config.Addrs[:1] })
			defer mustClose(t, c)
			if _, err := inc(t.Context(), c, "k"); err != nil {
				t.Fatal(err)
			}
			w.nodes[0].become("new old")
			for _, err := range kv.Watch(within(t, 900*time.Millisecond), c, 0) { // before the next refresh
				if err != nil {
					t.Errorf("the watch does not follow: %v", err)
				}
				break
			}
		})
	})
}

// One address leads to the cluster of the client, and for new connections to a restore of it.
func TestClient_OpenConnection_KeepsItsCluster(t *testing.T) {
	for _, path := range []string{"calls", "watch"} {
		withWatch(t, func(t *testing.T, w *watched) {
			own, rehearsal := w.nodes[0], w.nodes[1]
			own.become("a")
			rehearsal.become("b :ancestor=a :revision=100")
			var target atomic.Int64
			c := w.open(func(config *client.Config) {
				dial := config.Dial
				config.Addrs = config.Addrs[:1]
				config.Dial = func(ctx context.Context, _ string) (net.Conn, error) { return dial(ctx, address(int(target.Load()))) }
			})
			defer mustClose(t, c)
			call := func() {
				if _, err := inc(t.Context(), c, "k"); err != nil {
					t.Errorf("%s: %v", path, err)
				}
			}
			call()
			target.Store(1)
			frames, accepted := rehearsal.frames.Load(), rehearsal.accepted.Load()
			if path == "watch" {
				for range kv.Watch(within(t, 3*time.Second), c, 0) {
					break
				}
			} else {
				own.freeze()
				var callers sync.WaitGroup
				for range 20 { // so many that the client dials again
					callers.Go(call)
					synctest.Wait()
				}
				time.Sleep(100 * time.Millisecond)
				own.thaw()
				callers.Wait()
			}
			call()
			if got, dials := rehearsal.frames.Load()-frames, rehearsal.accepted.Load()-accepted; got > 0 || dials == 0 {
				t.Errorf("%s: the rehearsal got %d frames after %d dials", path, got, dials)
			}
			own.freeze() // its connection stays open, as after a power failure
			defer own.thaw()
			call()
			if rehearsal.frames.Load() == frames {
				t.Errorf("%s: the client does not follow when its cluster is silent", path)
			}
		})
	}
}

// A call was applied in cluster b, its reply was lost, and another cluster takes over before the next attempt.
func TestClient_UnknownOutcome_AcrossARestore(t *testing.T) {
	for name, tt := range map[string]struct {
		successor      string
		query, unknown bool
	}{
		"a backup":             {successor: "c :ancestor=a :ancestor=b"},
		"rows":                 {successor: "c :ancestor=a :ancestor=b :rows=b", unknown: true},
		"rows, then a backup":  {successor: "d :ancestor=a :ancestor=b :ancestor=c :rows=b", unknown: true},
		"a backup, then rows":  {successor: "d :ancestor=a :ancestor=b :ancestor=c :rows=c", unknown: true},
		"rows before the call": {successor: "c b :ancestor=a :ancestor=b :rows=a"},
		"rows of an ancestor":  {successor: "c :ancestor=a :revision=100 :rows=a"},
		"a query":              {successor: "c :ancestor=a :ancestor=b :rows=b", query: true},
	} {
		inBubble(t, func(t *testing.T) {
			w := startCluster(t, 2)
			defer w.close()
			w.stop(1)
			old := w.nodes[0]
			old.become("b :ancestor=a")
			w.nodes[1].become(tt.successor)
			if tt.unknown {
				w.nodes[1].executor = newReplyCache(w.state)
			}
			restored := make(chan struct{})
			old.fault = func(int, frame) fault {
				go func() {
					defer close(restored)
					old.close()
					w.restart(1)
				}()
				return runAndHide
			}
			c := w.open()
			defer mustClose(t, c)
			if tt.query {
				if _, err := inc(t.Context(), w.state, "k"); err != nil {
					t.Fatal(err)
				}
				if _, err := quorate.Ask(t.Context(), c, kv.Get{Key: "k"}); err != nil {
					t.Errorf("%s: %v", name, err)
				}
				<-restored
				return
			}
			n, err := inc(t.Context(), c, "k")
			<-restored
			if tt.unknown && !quorate.OutcomeUnknown(err) || !tt.unknown && (n != 1 || err != nil) {
				t.Errorf("%s: the call returns %d, %v", name, n, err)
			}
			if n, err := inc(t.Context(), c, "k"); n != 2 || err != nil {
				t.Errorf("%s: the next call returns %d, %v", name, n, err)
			}
		})
	}
}

// One client and one watch outlast restores of real nodes.
func TestClient_FollowsRealRestores(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		network := memnet.New()
		var n *node.Node
		var server *respapi.Server
		stop := func() {
			ctx, cancel := context.WithCancel(t.Context())
			cancel() // do not wait for calls
			_, _ = server.Shutdown(ctx), n.Close(ctx)
		}
		newConfig := func() node.Config {
			return platform.With(node.Config{Dir: "data", Peer: "n0:7302", Alone: true, Listen: network.Listen, Dial: network.Host("n0").Dial},
				platform.Platform{FS: vfs.NewMem(), SegmentBytes: 128 << 10})
		}
		must := func(err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
		}
		start := func(backup []byte) {
			config := newConfig()
			var err error
			if backup != nil {
				_, err = node.Restore(kv.Service, config, bytes.NewReader(backup))
				must(err)
			}
			n, err = node.Open(t.Context(), kv.Service, config)
			must(err)
			l, err := network.Listen(address(0))
			must(err)
			server = respapi.New(respapi.Config{Service: kv.Service, Executor: n})
			go func(server *respapi.Server) { _ = server.Serve(l) }(server)
		}
		start(nil)
		defer stop()
		c := mustOpen(t, client.Config{Addrs: []string{address(0)}, Dial: network.Host("c").Dial})
		defer mustClose(t, c)
		_, err := inc(t.Context(), c, "hits")
		must(err)
		var backup, rows bytes.Buffer
		must(n.Backup(t.Context(), &backup))
		sources := [][]byte{backup.Bytes(), backup.Bytes()}
		if testkit.Size(false, true) {
			must(node.ExportRows(kv.Service, newConfig(), bytes.NewReader(backup.Bytes()), &rows))
			sources = append(sources, rows.Bytes())
		}
		next, end := iter.Pull2(kv.Watch(t.Context(), c, 0))
		defer end()
		next()
		for i, source := range sources {
			stop()
			start(source)
			key := fmt.Sprint("after ", i)
			if hits, err := inc(t.Context(), c, "hits"); hits != 2 || err != nil {
				t.Fatalf("after restore %d the counter is %d, %v", i, hits, err)
			}
			_, err := inc(t.Context(), c, key)
			must(err)
			changes, err, _ := next()
			var keys []string
			for _, row := range changes.Rows {
				keys = append(keys, string(row.Key))
			}
			if !changes.Reset || !slices.Equal(keys, []string{key, "hits"}) {
				t.Errorf("after restore %d the watch yields %q, reset %v: %v", i, keys, changes.Reset, err)
			}
		}
		stop()
		start(nil)
		if _, err := inc(t.Context(), c, "hits"); err == nil || !strings.Contains(err.Error(), "and the client uses") {
			t.Errorf("with an empty cluster: %v", err)
		}
	})
}
