//go:build long

package chaos

import (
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

// newUpgradedCluster starts nodes of this release in a cluster that the previous release has formed.
func newUpgradedCluster(t *testing.T, env ...string) *cluster {
	t.Helper()
	c := newCluster(t, settings{program: testkit.PreviousRelease(t).Program(t), env: env, resp: true})
	c.restartAll(binary, env...)
	return c
}

// The backup command of the previous release writes a file that both releases restore whole.
func TestTools_Backup_RestoresWhole(t *testing.T) {
	c := newUpgradedCluster(t)
	c.mustRun(binary, "inc", "hits", "--id", "first")
	c.mustRun(binary, strings.Fields("redis RPUSH list"+strings.Repeat(" element", 300))...)
	c.mustRun(binary, "inc", "hits", "--id", `"quoted"`)
	session := strings.TrimSpace(c.mustRun(binary, "lease.open", "1h"))
	c.mustRun(binary, "lease.acquire", "door", session)
	keys, holders := c.mustRun(binary, "export", "-"), c.mustRun(binary, "lease.holders", "door")
	old, file := testkit.PreviousRelease(t).Program(t), filepath.Join(t.TempDir(), "state.qbk")
	c.mustRun(old, "backup", file)
	for _, program := range []string{binary, old} {
		again := restoredAlone(t, program, file)
		again.mustBeAtLevel(0, level.PreviousMax)
		again.mustRun(old, "inc", "hits", "--id", "first")
		again.mustRun(old, "inc", "hits", "--id", `"quoted"`)
		if got := again.mustRun(binary, "lease.holders", "door"); got != holders {
			t.Errorf("%s restores the holders %s, want %s", program, got, holders)
		}
		if got := again.mustRun(binary, "export", "-"); got != keys {
			t.Errorf("%s restores %s, want %s", program, got, keys)
		}
	}
}

// With current nodes and a raised size limit, the command line of the previous release writes, reads, exports, imports and
// backs up a large value. Both releases restore that backup.
func TestTools_KeepLargeValues(t *testing.T) {
	old, env := testkit.PreviousRelease(t).Program(t), testkit.EnvAt(level.Max)
	c := newUpgradedCluster(t, env...)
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
	for _, program := range []string{binary, old} {
		restoredAlone(t, program, backup, env...).mustHaveLarge(program, "large")
	}
}
