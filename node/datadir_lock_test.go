package node_test

import (
	"context"
	"io/fs"
	"maps"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/quorate/quorate/internal/replication/transport"
	"github.com/quorate/quorate/internal/sys/platform"
	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/kv"
	"github.com/quorate/quorate/node"
)

// readFiles returns the contents of the files below a directory. It leaves out those that cannot be read.
func readFiles(dir string) map[string]string {
	files := make(map[string]string)
	_ = filepath.WalkDir(dir, func(path string, _ fs.DirEntry, _ error) error {
		if data, err := os.ReadFile(path); err == nil {
			files[path] = string(data)
		}
		return nil
	})
	return files
}

func wantInUse(t *testing.T, config node.Config) {
	t.Helper()
	n, err := node.Start(kv.Service, config)
	if err == nil {
		_ = n.Close(t.Context())
	}
	if err == nil || !strings.Contains(err.Error(), "is in use by another process") {
		t.Errorf("start in %s: got %v, want a refusal of the directory", config.Dir, err)
	}
}

// spacelessFS has no free space, so a node that starts deletes its old data.
type spacelessFS struct{ vfs.FS }

func (spacelessFS) GetDiskUsage(string) (vfs.DiskUsage, error) {
	return vfs.DiskUsage{TotalBytes: 1 << 30, UsedBytes: 1 << 30}, nil
}

func TestDataDir_RefusedStart_ChangesNoFile(t *testing.T) {
	dir, disk := t.TempDir(), platform.Platform{}.WithDefaults().FS
	if err := os.CopyFS(filepath.Join(dir, "removed-"+string(transport.NewNodeID())), fstest.MapFS{"node.json": {Data: []byte("{}")}}); err != nil {
		t.Fatal(err)
	}
	lock, err := disk.Lock(filepath.Join(dir, "LOCK"))
	if err != nil {
		t.Fatal(err)
	}
	defer lock.Close()
	before := readFiles(dir)
	t.Chdir(dir)
	for _, path := range []string{dir, "."} {
		wantInUse(t, platform.With(node.Config{Dir: path, Peer: testkit.FreeAddr(t), Alone: true}, platform.Platform{FS: spacelessFS{disk}}))
	}
	if after := readFiles(dir); !maps.Equal(before, after) {
		t.Errorf("the directory has changed from %d to %d files", len(before), len(after))
	}
}

func TestDataDir_Lock_ExcludesTheLastReleaseWithRecordLocks(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("on Windows, all releases take the same lock")
	}
	program := testkit.ReleaseNamed(t, "v0.4.0").Program(t)
	serve := func(ctx context.Context, dir, api string) *exec.Cmd {
		return exec.CommandContext(ctx, program, "serve", "--alone", "--data-dir", dir, "--http", api, "--peer", testkit.FreeAddr(t))
	}
	t.Run("this release first", func(t *testing.T) {
		config := node.Config{Dir: t.TempDir(), Peer: testkit.FreeAddr(t), Alone: true}
		n, err := node.Open(testkit.Context(t), kv.Service, config)
		if err != nil {
			t.Fatal(err)
		}
		defer n.Close(t.Context())
		readFiles(config.Dir)
		wantInUse(t, config) // which opens and closes the file of the lock too
		out, _ := serve(testkit.Context(t), config.Dir, testkit.FreeAddr(t)).CombinedOutput()
		if !strings.Contains(string(out), "data directory "+config.Dir+" is in use") {
			t.Errorf("v0.4.0 is not refused for the directory: %s", out)
		}
	})
	t.Run("v0.4.0 first", func(t *testing.T) {
		dir, api := t.TempDir(), testkit.FreeAddr(t)
		old := serve(testkit.Context(t), dir, api)
		if err := old.Start(); err != nil {
			t.Fatal(err)
		}
		defer old.Wait()
		defer old.Process.Kill()
		testkit.WaitFor(t, "v0.4.0 to start", func() error {
			response, err := http.Get("http://" + api + "/livez")
			if err != nil {
				return err
			}
			return response.Body.Close()
		})
		readFiles(dir)
		wantInUse(t, node.Config{Dir: dir, Peer: testkit.FreeAddr(t), Alone: true})
		if _, err := node.RecoverDirectory(kv.Service, dir, false); err == nil || !strings.Contains(err.Error(), "is in use") {
			t.Errorf("recover: got %v, want a refusal of the directory", err)
		}
	})
}
