package migrate_test

import (
	"archive/zip"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io"
	"io/fs"
	"maps"
	"net"
	"path"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/sys/platform"
	"github.com/quorate/quorate/internal/test/memnet"
	"github.com/quorate/quorate/migrate"
	"github.com/quorate/quorate/node"
)

// dataDir is the data directory on each disk.
const dataDir = "data"

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// archive is one of testdata; see the README there.
type archive struct{ fs.FS }

func openArchive(t *testing.T, name string) archive {
	t.Helper()
	r, err := zip.OpenReader("testdata/" + name + ".zip")
	check(t, err)
	t.Cleanup(func() { r.Close() })
	return archive{r}
}

// disk returns a disk that has a directory of the archive as dataDir, durably.
func (a archive) disk(t *testing.T, name string) *vfs.MemFS {
	t.Helper()
	disk := vfs.NewCrashableMem()
	dirs := []string{""}
	check(t, fs.WalkDir(a, name, func(from string, entry fs.DirEntry, err error) error {
		check(t, err)
		to := dataDir + from[len(name):]
		if entry.IsDir() {
			dirs = append(dirs, to)
			return disk.MkdirAll(to, 0o700)
		}
		data, err := fs.ReadFile(a, from)
		writeFile(t, disk, to, data)
		return err
	}))
	for _, name := range dirs {
		dir, err := disk.OpenDir(name)
		check(t, err)
		check(t, errors.Join(dir.Sync(), dir.Close()))
	}
	return disk
}

func writeFile(t *testing.T, disk vfs.FS, name string, data []byte) {
	t.Helper()
	file, err := disk.Create(name, vfs.WriteCategoryUnspecified)
	check(t, err)
	_, err = file.Write(data)
	check(t, errors.Join(err, file.Sync(), file.Close()))
}

// files returns the content of the files below a directory, without locks.
func files(t *testing.T, disk vfs.FS, dir string) map[string]string {
	t.Helper()
	names, err := disk.List(dir)
	check(t, err)
	all := make(map[string]string)
	for _, name := range names {
		info, err := disk.Stat(path.Join(dir, name))
		check(t, err)
		switch {
		case info.IsDir():
			for inner, data := range files(t, disk, path.Join(dir, name)) {
				all[path.Join(name, inner)] = data
			}
		case name != "LOCK":
			file, err := disk.Open(path.Join(dir, name))
			check(t, err)
			data, err := io.ReadAll(file)
			check(t, errors.Join(err, file.Close()))
			all[name] = string(data)
		}
	}
	return all
}

func sameFiles(t *testing.T, disk vfs.FS, dir string, want map[string]string) {
	t.Helper()
	if !maps.Equal(files(t, disk, dir), want) {
		t.Errorf("%s does not have exactly the old files", dir)
	}
}

// on returns the platform of a disk. One in memory copies whole files, so they are small.
func on(disk vfs.FS) platform.Platform { return platform.Platform{FS: disk, SegmentBytes: 32 << 10} }

func run(t *testing.T, service *quorate.Service, disk vfs.FS) (migrate.Result, error) {
	return migrate.Directory(t.Context(), service, migrate.Config{Dir: dataDir}.On(on(disk)))
}

// migrated migrates a disk and returns it.
func migrated(t *testing.T, service *quorate.Service, disk vfs.FS) vfs.FS {
	t.Helper()
	_, err := run(t, service, disk)
	check(t, err)
	return disk
}

// tryStart starts a node with the address in its node.json.
func tryStart(t *testing.T, service *quorate.Service, network *memnet.Network, disk vfs.FS, join ...string) (*node.Node, error) {
	t.Helper()
	var id struct{ Peer string }
	check(t, json.Unmarshal([]byte(files(t, disk, dataDir)["node.json"]), &id))
	host, _, _ := net.SplitHostPort(id.Peer)
	config := node.Config{Dir: dataDir, Peer: id.Peer, Join: join, Listen: network.Listen, Dial: network.Host(host).Dial}
	n, err := node.Start(service, platform.With(config, on(disk)))
	if err == nil {
		t.Cleanup(func() { n.Close(context.Background()) })
	}
	return n, err
}

func start(t *testing.T, service *quorate.Service, network *memnet.Network, disk vfs.FS, join ...string) *node.Node {
	t.Helper()
	n, err := tryStart(t, service, network, disk, join...)
	check(t, err)
	return n
}

func ready(t *testing.T, nodes ...*node.Node) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	for _, n := range nodes {
		check(t, n.Ready(ctx))
	}
}

// expectAnswers repeats the recorded calls, and compares the answers with those of release v0.1.0. The queries come
// last, so they also show that no retry has taken effect.
func (a archive) expectAnswers(t *testing.T, n *node.Node) {
	t.Helper()
	ready(t, n)
	data, err := fs.ReadFile(a, "calls.jsonl")
	check(t, err)
	type line struct {
		Name        string
		Args, Value json.RawMessage
		ID          quorate.CallID
		Acked       uint64
		Code        quorate.Code
	}
	var lines []line
	var calls []quorate.Call
	for text := range bytes.Lines(data) {
		var l line
		check(t, json.Unmarshal(text, &l))
		call, err := n.Service().ParseCall(l.Name, l.Args)
		check(t, err)
		call.ID, bridge.Raw(&call).AckedBelow = l.ID, l.Acked
		lines, calls = append(lines, l), append(calls, call)
	}
	for i, reply := range n.Execute(t.Context(), calls) {
		if failed, ok := errors.AsType[*quorate.Error](reply.Err); ok {
			reply.Value = failed.Value
		}
		got, err := json.Marshal(reply.Value)
		check(t, err)
		got = bytes.Replace(got, []byte(`,"versions":[]`), nil, 1) // SCAN has got that field since
		if want := lines[i]; !bytes.Equal(got, want.Value) || quorate.CodeOf(reply.Err) != want.Code {
			t.Errorf("%s %.100s with id %q: %.300s, %v; want %.300s %s", want.Name, want.Args, want.ID, got, reply.Err, want.Value, want.Code)
		}
	}
}
