package cli_test

import (
	"archive/zip"
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"flag"
	"fmt"
	"io"
	"io/fs"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/auth"
	"github.com/quorate/quorate/cli"
	"github.com/quorate/quorate/internal/base/level"
	"github.com/quorate/quorate/internal/resp"
	"github.com/quorate/quorate/internal/sys/platform"
	"github.com/quorate/quorate/internal/test/memnet"
	"github.com/quorate/quorate/internal/test/procs"
	"github.com/quorate/quorate/internal/test/testkit"
	kvredis "github.com/quorate/quorate/kv/redis"
	"github.com/quorate/quorate/lease"
	"github.com/quorate/quorate/node"
	"github.com/quorate/quorate/respapi"
)

// A folder of testdata/released has what the first release of a cluster level has stored, and never changes:
//
//	writes.txt  the commands that the release executed
//	reads.txt   commands that read keys, and what it answered
//	state.txt   the same for what only a data directory and a backup keep: users, cached replies, revisions
//	stored.zip  its data directory after kill -9, a backup, regular backups with their log, and both exports
//
// Later releases run the commands of their level during the tests, and need no folder. For a new level,
// copy the text files, add commands for its formats, list the folder here, and run
//
//	go test -tags=long ./cli -run TestReleased_Record -record=NAME
//
// Package migrate has the data of v0.1.0.
var recordings = []string{1: "testdata/released/6dd6c22", 2: "testdata/released/v0.3.0", 3: "testdata/released/v0.4.0"}

func recordingAt(clusterLevel int) string { return recordings[min(clusterLevel, len(recordings)-1)] }

var recordFlag = flag.String("record", "", "the release whose data TestReleased_Record records")

// storedService is the service of the quorate program.
var storedService = quorate.Define(kvredis.Service.Name(), kvredis.Service, lease.Service)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// converse sends the inline commands in a file, which begin with "> ", to a node. It returns the file with the
// replies of that node. A reply over 1 MiB appears as its length and its hash.
func converse(t *testing.T, addr, path string) string {
	t.Helper()
	script, err := os.ReadFile(path)
	must(t, err)
	conn, err := net.Dial("tcp", addr)
	must(t, err)
	defer conn.Close()
	replies := resp.NewReplyReader(conn, resp.DefaultReplyLimits())
	var transcript strings.Builder
	for line := range strings.Lines(string(script)) {
		if !strings.HasPrefix(line, "< ") {
			transcript.WriteString(line)
		}
		if command, ok := strings.CutPrefix(line, "> "); ok {
			_, err := io.WriteString(conn, command)
			must(t, err)
			reply, err := replies.Read()
			must(t, err)
			if encoded := resp.Append(nil, resp.RESP2, reply); len(encoded) > level.SizeLimitUsual {
				fmt.Fprintf(&transcript, "< %d bytes with the SHA-256 %x\n", len(encoded), sha256.Sum256(encoded))
			} else {
				fmt.Fprintf(&transcript, "< %q\n", encoded)
			}
		}
	}
	return transcript.String()
}

// sendWrites sends the writes of a cluster level to a node, and returns the transcript.
func sendWrites(t *testing.T, addr string, clusterLevel int) string {
	t.Helper()
	transcript := converse(t, addr, filepath.Join(recordingAt(clusterLevel), "writes.txt"))
	if strings.Contains(transcript, `< "-`) {
		t.Fatalf("a write failed:\n%s", transcript)
	}
	return transcript
}

func mustMatch(t *testing.T, got, want string) {
	t.Helper()
	gotLines, wantLines := strings.Split(got, "\n"), strings.Split(want, "\n")
	if len(gotLines) != len(wantLines) {
		t.Fatalf("%d lines, want %d: the file lacks replies", len(gotLines), len(wantLines))
	}
	for i := range gotLines {
		if gotLines[i] != wantLines[i] {
			t.Errorf("stored data has changed: %.100s\n got %.300s\nwant %.300s", gotLines[i-1], gotLines[i], wantLines[i])
		}
	}
}

// openStored runs a node on a directory at a time of day, and returns it with its Redis address. The node must be
// at the given cluster level.
func openStored(t *testing.T, dir string, clusterLevel int, at time.Time) (*node.Node, string) {
	t.Helper()
	network, ago := memnet.New(), time.Since(at)
	config := platform.With(node.Config{Dir: dir, Peer: "127.0.0.1:7302", Alone: true, ElectionTimeout: 50 * time.Millisecond, CallTimeout: testkit.Timeout, Listen: network.Listen, Dial: network.Host("127.0.0.1").Dial}, platform.Platform{
		Now: func() time.Time { return time.Now().Add(-ago) }, SegmentBytes: 1 << 20,
	})
	config.ArgsBytesMax = testkit.SizeLimitAt(clusterLevel)
	ctx, cancel := context.WithTimeout(t.Context(), testkit.Timeout)
	defer cancel()
	n, err := node.Open(ctx, storedService, config)
	must(t, err)
	t.Cleanup(func() { must(t, n.Close(context.Background())) })
	if got := n.Status(ctx).Level; got != clusterLevel {
		t.Fatalf("the stored data is at level %d, want %d", got, clusterLevel)
	}
	return n, mustServe(t, n, func(c *respapi.Config) {
		c.Table, c.Users, c.Timeout = kvredis.Table(), auth.New(n, auth.Config{}), testkit.Timeout
	})
}

func mustRunStored(t *testing.T, args ...string) {
	t.Helper()
	var log bytes.Buffer
	if exit := cli.Run(t.Context(), storedService, args, nil, io.Discard, &log); exit != 0 {
		t.Fatalf("%s: exit code %d: %s", args, exit, &log)
	}
}

func sizeLimitFlag(clusterLevel int) string {
	return fmt.Sprint("--size-limit=", testkit.SizeLimitAt(clusterLevel))
}

// Everything that a release has stored opens, and gives the answers that the release gave.
func TestReleased_Opens(t *testing.T) {
	testkit.Long(t)
	for clusterLevel := level.First; clusterLevel < len(recordings); clusterLevel++ {
		folder := recordings[clusterLevel]
		t.Run("recorded/"+filepath.Base(folder), func(t *testing.T) { openRecording(t, folder, clusterLevel) })
	}
	// A release takes a minute to archive its log, so it runs only at its default level. The recordings cover the only
	// release of level 1, which is v0.2.0, and the only release of level 3, which is v0.4.0.
	testkit.ForReleases(t, 2, func(t *testing.T, r testkit.Release) {
		t.Parallel() // it mostly waits for the archived log
		folder, clusterLevel := t.TempDir(), r.Levels()[0]
		recordRelease(t, r, clusterLevel, folder)
		openRecording(t, folder, clusterLevel)
	})
}

func openRecording(t *testing.T, from string, clusterLevel int) {
	stored := t.TempDir()
	archive, err := zip.OpenReader(filepath.Join(from, "stored.zip"))
	must(t, err)
	must(t, errors.Join(os.CopyFS(stored, archive), archive.Close()))
	backup, err := os.ReadFile(filepath.Join(stored, "backup.qbk"))
	must(t, err)
	info, err := node.VerifyBackup(bytes.NewReader(backup))
	must(t, err)
	for name, reads := range map[string][]string{
		"data": {"state.txt", "reads.txt"}, "backup.qbk": {"state.txt", "reads.txt"}, "backups": {"state.txt", "reads.txt"},
		"rows.jsonl": {"reads.txt"}, "export.jsonl": {"reads.txt"},
	} {
		t.Run(name, func(t *testing.T) {
			source, dir := filepath.Join(stored, name), t.TempDir()
			if name == "data" {
				dir = source
			} else if name != "export.jsonl" {
				mustRunStored(t, "restore", source, "--data-dir", dir, sizeLimitFlag(clusterLevel))
			}
			wantLevel := clusterLevel
			if filepath.Ext(name) == ".jsonl" { // an export has no level, and goes into a new cluster
				wantLevel = level.Max
			}
			_, addr := openStored(t, dir, wantLevel, info.MadeAt) // replies are kept for an hour
			if name == "export.jsonl" {
				mustRunStored(t, "import", source, "--addr", addr, "--timeout", testkit.Timeout.String())
			}
			for _, file := range reads {
				want, err := os.ReadFile(filepath.Join(from, file))
				must(t, err)
				mustMatch(t, converse(t, addr, filepath.Join(from, file)), string(want))
			}
		})
	}
}

// serveRelease runs the program of a release on a directory. It returns the Redis address, and a function that
// kills the node.
func serveRelease(t *testing.T, program, dir string, clusterLevel int, flags ...string) (addr string, kill func()) {
	t.Helper()
	addr = testkit.FreeAddr(t)
	cmd := exec.Command(program, append([]string{"serve", "--data-dir", dir, "--alone", "--election-timeout", "100ms",
		"--http", testkit.FreeAddr(t), "--peer", testkit.FreeAddr(t), "--resp", addr}, flags...)...)
	var log testkit.Buffer
	cmd.Stderr, cmd.Env = &log, testkit.EnvAt(clusterLevel)
	procs.KillWithParent(cmd)
	must(t, cmd.Start())
	ended := make(chan struct{})
	go func() {
		_ = cmd.Wait() // it is killed
		close(ended)
	}()
	kill = func() {
		_ = cmd.Process.Kill()
		<-ended
	}
	t.Cleanup(kill)
	testkit.WaitFor(t, "the release serves", func() error {
		select {
		case <-ended:
			t.Fatalf("the release does not run on the stored data: %s", log.String())
		default:
		}
		return exec.Command(program, "exists", "key", "--addr", addr).Run()
	})
	return addr, kill
}

// Until the upgrade is finished, each release reads everything that this one writes.
func TestReleased_ReadsWhatThisReleaseWrites(t *testing.T) { testkit.ForLevels(t, rollBackTo) }

func rollBackTo(t *testing.T, r testkit.Release, clusterLevel int) {
	old, from := r.Program(t), recordingAt(clusterLevel)
	dir, backup, restored := t.TempDir(), filepath.Join(t.TempDir(), "backup.qbk"), t.TempDir()
	_, kill := serveRelease(t, old, dir, clusterLevel)
	kill()
	n, addr := openStored(t, dir, clusterLevel, time.Now())
	sendWrites(t, addr, clusterLevel)
	read := func(addr string) string {
		return converse(t, addr, filepath.Join(from, "state.txt")) + converse(t, addr, filepath.Join(from, "reads.txt"))
	}
	want := read(addr)
	var copied bytes.Buffer
	must(t, n.Backup(t.Context(), &copied))
	must(t, errors.Join(os.WriteFile(backup, copied.Bytes(), 0o600), n.Close(t.Context())))
	fromBackup := exec.Command(old, "restore", backup, "--data-dir", restored)
	fromBackup.Env = testkit.EnvAt(clusterLevel)
	if out, err := fromBackup.CombinedOutput(); err != nil {
		t.Fatalf("the release does not run on the stored data: %v: %s", err, out)
	}
	rows := runRedis(t, "", "backup", "rows", backup, sizeLimitFlag(clusterLevel))
	if rows.exit != 0 {
		t.Fatalf("backup rows: exit code %d: %s", rows.exit, rows.log)
	}
	fromRows := exec.Command(old, "restore", "-", "--data-dir", t.TempDir())
	fromRows.Env, fromRows.Stdin = testkit.EnvAt(clusterLevel), strings.NewReader(rows.out)
	if out, err := fromRows.CombinedOutput(); err != nil {
		t.Errorf("the release does not restore the rows: %v: %s", err, out)
	}
	for _, dir := range []string{dir, restored} {
		addr, kill := serveRelease(t, old, dir, clusterLevel)
		mustMatch(t, read(addr), want)
		kill()
	}
}

func TestReleased_Record(t *testing.T) {
	if *recordFlag == "" {
		t.Skip("it records the data of a release with -record=NAME")
	}
	r := testkit.ReleaseNamed(t, *recordFlag)
	folder := recordingAt(r.Level)
	if _, err := os.Stat(filepath.Join(folder, "stored.zip")); err == nil {
		t.Fatalf("%s is recorded already, and never changes", folder)
	}
	recordRelease(t, r, r.Level, folder)
}

// recordRelease runs the commands of a cluster level with a release, and writes the recording to a folder.
func recordRelease(t *testing.T, r testkit.Release, clusterLevel int, to string) {
	program, stored := r.Program(t), t.TempDir()
	in := func(name string) string { return filepath.Join(stored, name) }
	run := func(args ...string) []byte {
		cmd := exec.Command(program, args...)
		cmd.Env, cmd.Stderr = slices.Concat(os.Environ(), testkit.EnvAt(clusterLevel), []string{"QUORATE_TIMEOUT=" + testkit.Timeout.String()}), t.Output()
		out, err := cmd.Output()
		must(t, err)
		return out
	}
	live := filepath.Join(stored, "live")
	addr, kill := serveRelease(t, program, live, clusterLevel, "--snapshot-entries", "24", "--backup-to", in("backups"))
	record := func(name string) {
		must(t, os.WriteFile(filepath.Join(to, name), []byte(converse(t, addr, filepath.Join(recordingAt(clusterLevel), name))), 0o644))
	}
	await := func(pattern string) {
		testkit.WaitFor(t, pattern, func() error {
			if found, _ := filepath.Glob(in(pattern)); len(found) == 0 {
				return fs.ErrNotExist
			}
			return nil
		})
	}
	// The writes come after the regular backup, and the last write after the snapshot, so that both logs are needed.
	run("put", "first-write", "yes", "--addr", addr)
	await("backups/*.qbk")
	must(t, os.WriteFile(filepath.Join(to, "writes.txt"), []byte(sendWrites(t, addr, clusterLevel)), 0o644))
	await("live/snapshot")
	run("put", "last-write", "yes", "--addr", addr)
	record("state.txt")
	record("reads.txt")
	const archiveEvery = time.Minute
	// This release lists the log, because backup log of v0.5.0 panics at the first user.
	isArchived := func() bool {
		return strings.Contains(runRedis(t, "", "backup", "log", in("backups")).out, "last-write")
	}
	for end := time.Now().Add(archiveEvery + testkit.Timeout); !isArchived(); time.Sleep(time.Second) {
		if time.Now().After(end) {
			t.Fatal("the release has not archived its last write")
		}
	}
	kill()
	must(t, os.CopyFS(in("data"), os.DirFS(live))) // before a backup flushes the state
	addr, kill = serveRelease(t, program, live, clusterLevel)
	run("backup", in("backup.qbk"), "--addr", addr)
	must(t, os.WriteFile(in("export.jsonl"), run("export", "-", "--addr", addr), 0o644))
	must(t, os.WriteFile(in("rows.jsonl"), run("backup", "rows", in("backup.qbk")), 0o644))
	kill()
	must(t, os.RemoveAll(live))
	var packed bytes.Buffer
	archive := zip.NewWriter(&packed)
	must(t, errors.Join(archive.AddFS(os.DirFS(stored)), archive.Close()))
	must(t, os.WriteFile(filepath.Join(to, "stored.zip"), packed.Bytes(), 0o644))
}
