package e2e

import (
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"regexp"
	"testing"
	"time"

	goredis "github.com/redis/go-redis/v9"

	"github.com/quorate/quorate/internal/test/procs"
	"github.com/quorate/quorate/internal/test/testkit"
)

// All keys are deleted right after the leader has died. The log names the entry, and the cluster goes on from
// the state before it, by its number and by its time.
func TestRestore_BeforeFlushAll(t *testing.T) {
	place := t.TempDir()
	c := startCluster(t, "--backup-to", place, "--backup-every", "2s", "--snapshot-entries", "20", "--trailing-entries", "5")
	const keys = 200
	set := func(node, from, to int) *goredis.Client {
		client := goredis.NewClient(&goredis.Options{Addr: c.resp[node]})
		t.Cleanup(func() { client.Close() })
		for i := from; i < to; i++ {
			if err := client.Set(t.Context(), fmt.Sprint("key", i), i, 0).Err(); err != nil {
				t.Fatal(err)
			}
		}
		return client
	}
	leader := c.leader()
	set(leader, 0, keys/2)
	waitFor(t, 30*time.Second, "there is a backup", func() error {
		if files, _ := filepath.Glob(filepath.Join(place, "*.qbk")); len(files) == 0 {
			return errors.New("there is none")
		}
		return nil
	})
	set(leader, keys/2, keys-10)
	c.nodes[leader].MustKill()
	client := set((leader+1)%clusterSize, keys-10, keys)
	if err := client.FlushAll(t.Context()).Err(); err != nil {
		t.Fatal(err)
	}
	if err := client.Set(t.Context(), "after", 1, 0).Err(); err != nil {
		t.Fatal(err)
	}
	var deletion [][]byte
	waitFor(t, 30*time.Second, "the deletion is in the archived log", func() error {
		out, err := exec.Command(binary, "backup", "log", place).CombinedOutput()
		if deletion = regexp.MustCompile(`(?m)^(\d+)  (\S+)  delete kv "key`).FindSubmatch(out); deletion == nil {
			return fmt.Errorf("%w: %.1000s", err, out)
		}
		return nil
	})
	number, at := string(deletion[1]), string(deletion[2])
	dir := filepath.Join(t.TempDir(), "restored")
	if out, err := exec.Command(binary, "restore", place, "--until", number, "--data-dir", dir).CombinedOutput(); err != nil {
		t.Fatalf("restore: %v\n%s", err, out)
	}
	for until, args := range map[string][]string{
		number: {"--data-dir", dir},
		at:     {"--data-dir", filepath.Join(t.TempDir(), "new"), "--alone", "--restore", place, "--restore-until", at},
	} {
		addrs := testkit.FreeAddrs(t, 3)
		procs.Start(t, binary, append([]string{"serve", "--http", addrs[0], "--resp", addrs[1], "--peer", addrs[2]}, args...)...)
		restored := goredis.NewClient(&goredis.Options{Addr: addrs[1]})
		defer restored.Close()
		waitFor(t, 20*time.Second, "all keys are back", func() error {
			if size, err := restored.DBSize(t.Context()).Result(); size != keys || err != nil {
				return fmt.Errorf("before %s there are %d keys (%v)", until, size, err)
			}
			return restored.Get(t.Context(), fmt.Sprint("key", keys-1)).Err()
		})
	}
}
