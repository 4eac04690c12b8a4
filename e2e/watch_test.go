package e2e

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"os/exec"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/client"
	"github.com/quorate/quorate/kv"
	"github.com/quorate/quorate/values"
)

// tally checks what one watcher gets. Each write stores the keys N+ and N- in one transaction.
type tally struct {
	name     string
	seen     map[string]bool
	revision uint64
	rows     atomic.Int64
}

func (w *tally) add(t *testing.T, revision uint64, reset bool, keys []string) {
	if reset || revision < w.revision {
		t.Errorf("%s: revision %d follows %d; reset: %t", w.name, revision, w.revision, reset)
	}
	w.revision = revision
	for _, key := range keys {
		if w.seen[key] {
			t.Errorf("%s: %s came twice", w.name, key)
		}
		w.seen[key] = true
	}
	for _, key := range keys {
		if number := key[:len(key)-1]; !w.seen[number+"+"] || !w.seen[number+"-"] {
			t.Errorf("%s: %s came without the rest of its transaction", w.name, key)
		}
	}
	w.rows.Add(int64(len(keys)))
}

// addJSON adds a line of HTTP or of the command line, unless it is an error or was cut short.
func (w *tally) addJSON(t *testing.T, line []byte) {
	var changes struct {
		Revision *uint64
		Reset    bool
		Rows     []struct{ Key string }
	}
	if json.Unmarshal(line, &changes) != nil || changes.Revision == nil {
		return
	}
	var keys []string
	for _, row := range changes.Rows {
		keys = append(keys, row.Key)
	}
	w.add(t, *changes.Revision, changes.Reset, keys)
}

func (w *tally) followClient(ctx context.Context, t *testing.T, on quorate.Executor) {
	for changes, err := range kv.Watch(ctx, on, w.revision) {
		if err == nil {
			var keys []string
			for _, row := range changes.Rows {
				keys = append(keys, string(row.Key))
			}
			w.add(t, changes.Revision, changes.Reset, keys)
		}
	}
}

// followHTTP does what a browser does, and goes to the next node each time.
func (w *tally) followHTTP(ctx context.Context, t *testing.T, addrs []string) {
	for i := 0; ctx.Err() == nil; i++ {
		r, _ := http.NewRequestWithContext(ctx, "GET", "http://"+addrs[i%len(addrs)]+"/v1/WATCH", nil)
		r.Header.Set("Accept", "text/event-stream")
		r.Header.Set("Last-Event-ID", fmt.Sprint(w.revision))
		response, err := http.DefaultClient.Do(r)
		if err != nil {
			time.Sleep(50 * time.Millisecond)
			continue
		}
		lines := bufio.NewScanner(response.Body)
		for lines.Buffer(nil, 64<<20); lines.Scan(); {
			if data, ok := strings.CutPrefix(lines.Text(), "data: "); ok {
				w.addJSON(t, []byte(data))
			}
		}
		_ = response.Body.Close() // it has ended
	}
}

func (w *tally) followCommand(ctx context.Context, t *testing.T, addrs []string) {
	cmd := exec.CommandContext(ctx, binary, "watch", "-o", "json", "--timeout", "1m", "--after", fmt.Sprint(w.revision), "--addr", strings.Join(addrs, ","))
	out, err := cmd.StdoutPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		t.Error(err)
		return
	}
	lines := bufio.NewScanner(out)
	for lines.Buffer(nil, 64<<20); lines.Scan(); {
		w.addJSON(t, lines.Bytes())
	}
	if err := cmd.Wait(); ctx.Err() == nil {
		t.Errorf("%s ended: %v", w.name, err)
	}
}

// TestWatch_NodesRestart_IsExact follows writes with the Go client, over HTTP and with the command line,
// while each node is killed and started again, the leader is killed, and all nodes are killed at once.
func TestWatch_NodesRestart_IsExact(t *testing.T) {
	const writers = 256
	writes := int64(count(50_000, 1_000_000))
	c := startCluster(t)
	on, err := client.Dial(kv.Service, c.resp...)
	if err != nil {
		t.Fatal(err)
	}
	defer on.Close()
	var after uint64
	for changes, err := range kv.Watch(t.Context(), on, 0) {
		if after = changes.Revision; err != nil {
			t.Fatal(err)
		}
		break
	}

	ctx, cancel := context.WithTimeout(t.Context(), 15*time.Minute)
	var running sync.WaitGroup
	defer running.Wait()
	defer cancel()
	var watchers []*tally
	for name, follow := range map[string]func(*tally){
		"the Go client":    func(w *tally) { w.followClient(ctx, t, on) },
		"HTTP":             func(w *tally) { w.followHTTP(ctx, t, c.http) },
		"the command line": func(w *tally) { w.followCommand(ctx, t, c.resp) },
	} {
		w := &tally{name: name, seen: make(map[string]bool), revision: after}
		watchers = append(watchers, w)
		running.Go(func() { follow(w) })
	}
	var next, allowed atomic.Int64
	for range writers {
		running.Go(func() {
			for n := next.Add(1); n <= writes && ctx.Err() == nil; n = next.Add(1) {
				for n > allowed.Load() && ctx.Err() == nil { // so that each fault meets writes
					time.Sleep(10 * time.Millisecond)
				}
				key := strconv.FormatInt(n, 10)
				if _, err := quorate.Do(ctx, on, kv.MPut{Pairs: []quorate.Value{values.Bytes(key + "+"), values.Int(n), values.Bytes(key + "-"), values.Int(-n)}}); err != nil && ctx.Err() == nil {
					t.Errorf("write %d: %v", n, err)
				}
			}
		})
	}

	faults := []func() []int{
		func() []int { return []int{0} }, func() []int { return []int{1} }, func() []int { return []int{2} },
		func() []int { return []int{c.leader()} }, func() []int { return []int{0, 1, 2} },
	}
	for i, victims := range faults {
		part := writes / int64(len(faults)+1)
		allowed.Store(int64(i+1)*part + part/2)
		waitFor(t, 3*time.Minute, "the next writes", func() error { return atLeast(next.Load(), int64(i+1)*part) })
		killed := victims()
		for _, i := range killed {
			c.nodes[i].MustKill()
		}
		for _, i := range killed {
			c.nodes[i].MustStart()
		}
		for _, i := range killed {
			c.waitReady(i)
		}
	}
	allowed.Store(writes)
	for _, w := range watchers {
		waitFor(t, 3*time.Minute, w.name+" has all rows", func() error { return atLeast(w.rows.Load(), 2*writes) })
	}
	cancel()
	running.Wait()
	for _, w := range watchers {
		for n := int64(1); n <= writes; n++ {
			if !w.seen[fmt.Sprint(n, "+")] || w.rows.Load() != 2*writes {
				t.Fatalf("%s has %d rows of %d, or lacks write %d", w.name, w.rows.Load(), 2*writes, n)
			}
		}
	}
}

func atLeast(have, want int64) error {
	if have < want {
		return fmt.Errorf("%d of %d", have, want)
	}
	return nil
}
