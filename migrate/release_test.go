package migrate_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os/exec"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/test/procs"
	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/kv"
	"github.com/quorate/quorate/migrate"
	"github.com/quorate/quorate/node"
)

// incOverHTTP increments the key hits once for an id.
func incOverHTTP(ctx context.Context, addr, id string) (int64, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://"+addr+"/inc", strings.NewReader(`{"key":"hits"}`))
	if err != nil {
		return 0, err
	}
	request.Header.Set("Idempotency-Key", id)
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return 0, err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return 0, errors.New(response.Status)
	}
	var answer struct{ Value int64 }
	err = json.NewDecoder(response.Body).Decode(&answer)
	return answer.Value, err
}

// Three processes of release v0.1.0 are killed one after the other under load. The first one to be killed is in the
// majority that starts first.
func TestCluster_KilledUnderLoad(t *testing.T) {
	program := testkit.ReleaseNamed(t, "v0.1.0").Program(t)
	ctx, cancel := context.WithTimeout(t.Context(), 3*testkit.Timeout)
	defer cancel()
	var dirs, apis, peers []string
	for range 3 {
		dirs, apis, peers = append(dirs, t.TempDir()), append(apis, testkit.FreeAddr(t)), append(peers, testkit.FreeAddr(t))
	}
	var processes []*exec.Cmd
	for i := range 3 {
		cmd := exec.CommandContext(ctx, program, "serve", "--data-dir", dirs[i], "--http", apis[i], "--peer", peers[i], "--join", strings.Join(peers, ","),
			"--snapshot-entries", "100", "--trailing-entries", "10")
		procs.KillWithParent(cmd)
		check(t, cmd.Start())
		processes = append(processes, cmd)
	}

	var mu sync.Mutex
	answers := make(map[string]int64) // 0 for a call without an answer
	acknowledged := 0
	load, stop := context.WithCancel(ctx)
	var clients sync.WaitGroup
	defer clients.Wait()
	defer stop()
	for client := range 6 {
		clients.Go(func() {
			for n := 0; load.Err() == nil; n++ {
				id := fmt.Sprint(client, "-", n)
				answer, err := incOverHTTP(load, apis[client%3], id)
				for err != nil && load.Err() == nil {
					time.Sleep(20 * time.Millisecond)
					answer, err = incOverHTTP(load, apis[client%3], id)
				}
				mu.Lock()
				answers[id] = answer
				acknowledged += int(min(answer, 1))
				mu.Unlock()
			}
		})
	}
	for i, after := range []int{1000, 1500, 0} {
		testkit.WaitFor(t, "acknowledged writes", func() error {
			mu.Lock()
			defer mu.Unlock()
			if acknowledged < after {
				return fmt.Errorf("%d of %d", acknowledged, after)
			}
			return nil
		})
		if _, err := migrate.Directory(ctx, kv.Service, migrate.Config{Dir: dirs[i]}); err == nil {
			t.Fatal("the directory of a running node was migrated")
		}
		check(t, processes[i].Process.Kill())
		_ = processes[i].Wait() // it was killed
	}
	stop()
	clients.Wait()

	var nodes []*node.Node
	for i, dir := range dirs {
		_, err := migrate.Directory(ctx, kv.Service, migrate.Config{Dir: dir})
		check(t, err)
		n, err := node.Start(kv.Service, node.Config{Dir: dir, Peer: peers[i], Join: peers})
		check(t, err)
		defer n.Close(ctx)
		if nodes = append(nodes, n); i > 0 {
			ready(t, nodes...)
		}
	}
	var calls []quorate.Call
	for id := range answers {
		call, err := kv.Service.Call(kv.Inc{Key: "hits"}, quorate.Once(quorate.CallID(id)))
		check(t, err)
		calls = append(calls, call)
	}
	for i, reply := range nodes[2].Execute(ctx, calls) {
		if first := answers[string(calls[i].ID)]; reply.Err != nil || first != 0 && reply.Value.Int() != first {
			t.Fatalf("the retry of %s gets %v, %v; the first answer was %d", calls[i].ID, reply.Value, reply.Err, first)
		}
	}
	for i, n := range nodes {
		if hits, err := quorate.Ask(ctx, n, kv.Get{Key: "hits"}); hits.Int() != int64(len(calls)) || err != nil {
			t.Errorf("node %d has %v, %v after %d increments", i, hits, err, len(calls))
		}
	}
}
