//go:build long

package chaos

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/quorate/quorate/internal/base/level"
	"github.com/quorate/quorate/internal/test/testkit"
)

// restoredAlone restores a file with a program, and starts a cluster of one node on the result.
func restoredAlone(t *testing.T, program, file string, env ...string) *cluster {
	t.Helper()
	c := &cluster{t: t, dir: t.TempDir(), http: newClient(testkit.Timeout)}
	config := nodeConfig{
		Dir: filepath.Join(c.dir, "node"), HTTP: testkit.FreeAddr(t), RESP: testkit.FreeAddr(t), Peer: testkit.FreeAddr(t),
		ElectionTimeout: electionTimeout, SnapshotEntries: 8192, TrailingEntries: 4096,
	}
	restore := exec.Command(program, "restore", file, "--data-dir", config.Dir)
	restore.Env = append([]string{}, env...)
	if out, err := restore.CombinedOutput(); err != nil {
		t.Fatalf("%s: %v: %s", restore, err, out)
	}
	c.nodes = []*process{{program: program, env: env, config: config, log: filepath.Join(c.dir, "node.log")}}
	t.Cleanup(c.close)
	c.start(0)
	c.waitReady(0)
	return c
}

// The backup command of each release writes a file that this release, and the release itself, restore whole.
func TestTools_Backup_RestoresWhole(t *testing.T) {
	c := newCluster(t, settings{resp: true})
	c.mustRun(binary, "inc", "hits", "--id", "first")
	c.mustRun(binary, strings.Fields("redis RPUSH list"+strings.Repeat(" element", 300))...)
	c.mustRun(binary, "inc", "hits", "--id", `"quoted"`)
	session := strings.TrimSpace(c.mustRun(binary, "lease.open", "1h"))
	c.mustRun(binary, "lease.acquire", "door", session)
	keys, holders := c.mustRun(binary, "export", "-"), c.mustRun(binary, "lease.holders", "door")
	testkit.ForReleases(t, 1, func(t *testing.T, r testkit.Release) {
		old, file := r.Program(t), filepath.Join(t.TempDir(), "state.qbk")
		if out, err := c.command(old, "backup", file).CombinedOutput(); err != nil {
			t.Fatalf("backup: %v: %s", err, out)
		}
		for program, want := range map[string]int{binary: level.Max, old: r.Level} {
			again := restoredAlone(t, program, file)
			if program == old && r.Name == "v0.3.0" { // see docs/releases/v0.3.0.md#the-command-line-of-v030
				again.mustRun(old, "upgrade", "finish")
			}
			again.mustRun(old, "inc", "hits", "--id", "first")
			if want > level.First {
				again.mustRun(old, "inc", "hits", "--id", `"quoted"`)
				s, err := again.status(0, "")
				if got := again.mustRun(binary, "lease.holders", "door"); got != holders || s.Level != want {
					t.Errorf("%s restores level %d (%v) with the holders %s, want %d and %s", program, s.Level, err, got, want, holders)
				}
			}
			if got := again.mustRun(binary, "export", "-"); got != keys {
				t.Errorf("%s restores %s, want %s", program, got, keys)
			}
		}
	})
}

// With current nodes and a raised size limit, the command line of each release writes, reads, exports, imports and backs up a large
// value. Both releases restore that backup.
func TestTools_OfLevel3_KeepLargeValues(t *testing.T) {
	testkit.ForReleases(t, level.LargeRows, func(t *testing.T, r testkit.Release) {
		old, env := r.Program(t), testkit.EnvAt(level.LargeRows)
		c := newCluster(t, settings{env: env, resp: true})
		c.mustBeAtLevel(0, level.Max)
		exported, backup := filepath.Join(c.dir, "keys.jsonl"), filepath.Join(c.dir, "state.qbk")
		c.putLarge(old, "large")
		for writer, reader := range map[string]string{old: binary, binary: old} {
			c.mustRun(writer, "export", exported)
			c.mustRun(old, "delete", "large")
			c.mustRun(reader, "import", exported)
			c.mustHaveLarge(old, "large")
			c.must(os.Remove(exported))
		}
		c.mustRun(old, "backup", backup)
		for program, want := range map[string]int{binary: level.Max, old: r.Level} {
			again := restoredAlone(t, program, backup, env...)
			again.mustBeAtLevel(0, want)
			again.mustHaveLarge(program, "large")
		}
	})
}

// The commands of v0.2.0 write no file that would lose a stream.
func TestTools_OfLevel1_StopAtAStream(t *testing.T) {
	old := testkit.ReleaseNamed(t, "v0.2.0").Program(t)
	c := newCluster(t, settings{resp: true})
	file := filepath.Join(c.dir, "file")
	c.mustRun(old, "redis", "HSET", "hash", "entries", "[]", "last_id", "1-1")
	c.mustRun(binary, "redis", "XADD", "events", "*", "field", "value")
	c.mustRun(old, "get", "events")
	const refusal = `key "events" holds a stream, which Quorate v0.2.0 cannot export: upgrade this program to Quorate v0.3.0`
	c.mustRefuse(c.command(old, "export", file), 1, refusal)
	for range 12 {
		c.mustRun(binary, "eval", `return redis.call('XADD', 'events', '*', 'field', string.rep('x', 500000))`)
	}
	c.mustRefuse(c.command(old, "get", "events"), 1, "too large")
	c.mustRefuse(c.command(old, "export", file), 1, refusal)

	c.mustRefuse(c.command(old, "backup", file), 1, "the backup has format 2 and this program reads 1")
	testkit.WaitFor(t, "a node logs what to upgrade", func() error {
		for _, p := range c.nodes {
			if log, _ := os.ReadFile(p.log); strings.Contains(string(log), "upgrade it to v0.3.0") {
				return nil
			}
		}
		return errors.New("none has")
	})
	if _, err := os.Stat(file); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("a command that failed has left its file: %v", err)
	}

	c.mustRun(old, "delete", "events")
	c.mustRun(old, "export", file)
	c.mustRun(old, "backup", file)
}
