package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/quorate/quorate/internal/test/procs"
)

// TestLockCommand_Excludes runs processes of quorate lock on all nodes. A second holder would fail to create the directory.
func TestLockCommand_Excludes(t *testing.T) {
	const processes, turns = 6, 3
	const script = `mkdir held && echo $QUORATE_LOCK_TOKEN >> tokens && sleep 0.1 && rmdir held`
	c := startCluster(t)
	dir := t.TempDir()
	var running sync.WaitGroup
	for i := range processes {
		running.Go(func() {
			for range turns {
				_, err := output(t, dir, binary, "lock", "report", "--addr", c.resp[i%clusterSize], "--ttl=1m", "--wait=1m", "--", "sh", "-c", script)
				if err != nil {
					t.Error(err)
					return
				}
			}
		})
	}
	running.Wait()

	written, err := os.ReadFile(filepath.Join(dir, "tokens"))
	must(t, err)
	tokens := strings.Fields(string(written))
	if len(tokens) != processes*turns {
		t.Errorf("%d commands have run, want %d", len(tokens), processes*turns)
	}
	var last uint64
	for _, text := range tokens {
		token, err := strconv.ParseUint(text, 10, 64)
		if err != nil || token <= last {
			t.Fatalf("the tokens do not rise: %v", tokens)
		}
		last = token
	}
}

// TestLockCommand_HolderKilled kills quorate lock with SIGKILL. Its command must be gone before the next one runs, and
// that must happen after the TTL.
func TestLockCommand_HolderKilled(t *testing.T) {
	const ttl = 4 * time.Second
	c := startCluster(t)
	holder := procs.New(t, binary, "lock", "report", "--addr", c.resp[0], "--ttl", ttl.String(), "--", "sh", "-c", `echo $$; exec sleep 100`)
	started := time.Now()
	holder.MustStart()
	awaitMatch(t, `^\d+\n$`, func() (string, error) { return holder.Output(), nil })
	// The file is empty for a process that has ended and was not reaped, and missing afterwards.
	readCommandLine := fmt.Sprintf("cat /proc/%s/cmdline || true", strings.TrimSpace(holder.Output()))
	awaitMatch(t, `^sleep`, func() (string, error) { return output(t, "", "sh", "-c", readCommandLine) })

	holder.MustKill()
	killed := time.Now()
	seen, err := output(t, "", binary, "lock", "report", "--addr", c.resp[1], "--wait=1m", "--", "sh", "-c", readCommandLine)
	must(t, err)
	if strings.Contains(seen, "sleep") {
		t.Errorf("the command of the killed holder ran beside the next one: %q", seen)
	}
	// The last renewal of the holder lies between its start and its death.
	if time.Since(started) < ttl || time.Since(killed) > 2*ttl {
		t.Errorf("the lock was not freed after the TTL of %v", ttl)
	}
	t.Logf("the next command had run %v after the start of the holder, and %v after its death", time.Since(started), time.Since(killed))
}
