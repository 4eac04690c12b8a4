package cli_test

import (
	"archive/zip"
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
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
	"github.com/quorate/quorate/migrate/v010"
	"github.com/quorate/quorate/node"
	"github.com/quorate/quorate/respapi"
)

// A recording is a folder of testdata/released with what a release has stored. It never changes.
//
//	writes.txt  the commands that the release executed
//	reads.txt   commands that read keys, and what it answered
//	state.txt   the same for what only a data directory and a backup keep: users, cached replies, revisions
//	raw.jsonl   the raw keys that it stored, if any, as backup rows prints them
//	stored.zip  its data directory after kill -9, a backup, regular backups with their log, and both exports
//
// Package migrate has the data of v0.1.0, and internal/test/recorded the clusters of a user's service.
// TestReleased_Record says how to add a recording.
type recording struct {
	name, release string
	level         int
	// founder is the release that formed the cluster, if the recorded release is its upgrade and never finished.
	founder string
	// plainBackup is true if the backup is the response to GET /v1/backup without a header. It then has format 1.
	plainBackup bool
}

var recordings = []recording{
	{name: "6dd6c22", release: "v0.2.0", level: 1},
	{name: "v0.3.0", release: "v0.3.0", level: 2},
	{name: "v0.4.0", release: "v0.4.0", level: 3},
	{name: "v0.5.0", release: "v0.5.0", level: 2},
	{name: "v0.6.0", release: "v0.6.0", level: 4},
	{name: "v0.6.0-unfinished", release: "v0.6.0", level: 2, founder: "v0.5.0"},
	{name: "v0.6.0-plain", release: "v0.6.0", level: 4, plainBackup: true},
	{name: "v0.7.0", release: "v0.7.0", level: 5},
	{name: "v0.7.0-unfinished", release: "v0.7.0", level: 4, founder: "v0.6.0"},
}

func (r recording) file(name string) string {
	return filepath.Join("testdata", "released", r.name, name)
}

// limitLevel returns the level whose size limit the nodes have: see testkit.SizeLimitAt. A raised limit rules out format 1.
func (r recording) limitLevel() int {
	if r.plainBackup {
		return level.First
	}
	return r.level
}

// rawKeys returns the lines of raw.jsonl.
func (r recording) rawKeys(t *testing.T) string {
	lines, err := os.ReadFile(r.file("raw.jsonl"))
	if !errors.Is(err, fs.ErrNotExist) {
		must(t, err)
	}
	return string(lines)
}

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
			if encoded := resp.Append(nil, resp.RESP2, reply); len(encoded) > 1<<20 {
				fmt.Fprintf(&transcript, "< %d bytes with the SHA-256 %x\n", len(encoded), sha256.Sum256(encoded))
			} else {
				fmt.Fprintf(&transcript, "< %q\n", encoded)
			}
		}
	}
	return transcript.String()
}

// sendWrites sends the writes of a recording to a node, and returns the transcript.
func sendWrites(t *testing.T, addr string, from recording) string {
	t.Helper()
	transcript := converse(t, addr, from.file("writes.txt"))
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

// openStored runs a node on a directory with data of a cluster level, at a time of day. It returns the node with its
// Redis address.
func openStored(t *testing.T, dir string, clusterLevel int, at time.Time) (*node.Node, string) {
	t.Helper()
	network, ago := memnet.New(), time.Since(at)
	config := platform.With(node.Config{Dir: dir, Peer: "127.0.0.1:7302", Alone: true, ElectionTimeout: 50 * time.Millisecond, CallTimeout: testkit.Timeout, Listen: network.Listen, Dial: network.Host("127.0.0.1").Dial}, platform.Platform{
		Now: func() time.Time { return time.Now().Add(-ago) }, SegmentBytes: 1 << 20,
	})
	config.ArgsBytesMax, config.Log = testkit.SizeLimitAt(clusterLevel), slog.New(slog.DiscardHandler)
	ctx, cancel := context.WithTimeout(t.Context(), testkit.Timeout)
	defer cancel()
	n, err := node.Open(ctx, storedService, config)
	must(t, err)
	t.Cleanup(func() { must(t, n.Close(context.Background())) })
	return n, mustServe(t, n, func(c *respapi.Config) {
		c.Table, c.Users, c.Timeout = kvredis.Table(), auth.New(n, auth.Config{Log: config.Log}), testkit.Timeout
	})
}

func mustRunStored(t *testing.T, args ...string) {
	t.Helper()
	var log bytes.Buffer
	if exit := cli.Run(t.Context(), storedService, args, nil, io.Discard, &log, optionsOf(storedService)...); exit != 0 {
		t.Fatalf("%s: exit code %d: %s", args, exit, &log)
	}
}

func sizeLimitFlag(clusterLevel int) string {
	return fmt.Sprint("--size-limit=", testkit.SizeLimitAt(clusterLevel))
}

func TestReleased_EachReleaseIsRecorded(t *testing.T) {
	for _, release := range testkit.Releases(t)[1:] {
		if !slices.ContainsFunc(recordings, func(r recording) bool { return r.release == release.Name }) {
			t.Errorf("there is no recording of %s: see TestReleased_Record", release.Name)
		}
	}
}

// Everything that a release has stored opens, and gives the answers that the release gave.
func TestReleased_Opens(t *testing.T) {
	testkit.Long(t)
	for _, r := range recordings {
		t.Run(r.name, r.open)
	}
}

func (r recording) open(t *testing.T) {
	stored := t.TempDir()
	archive, err := zip.OpenReader(r.file("stored.zip"))
	must(t, err)
	must(t, errors.Join(os.CopyFS(stored, archive), archive.Close()))
	backup, err := os.ReadFile(filepath.Join(stored, "backup.qbk"))
	must(t, err)
	if r.plainBackup && !bytes.HasPrefix(backup, []byte("QBACKUP\x01")) {
		t.Fatalf("the backup begins with %.8q, and does not have format 1", backup)
	}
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
				mustRunStored(t, "restore", source, "--data-dir", dir, sizeLimitFlag(r.limitLevel()))
			}
			n, addr := openStored(t, dir, r.limitLevel(), info.MadeAt) // replies are kept for an hour
			if name == "export.jsonl" {
				mustRunStored(t, "import", source, "--addr", addr, "--timeout", testkit.Timeout.String())
			} else {
				r.mustHaveRawKeys(t, n) // export covers only the keys of kv
			}
			for _, file := range reads {
				want, err := os.ReadFile(r.file(file))
				must(t, err)
				mustMatch(t, converse(t, addr, r.file(file)), string(want))
			}
			wantLevel := max(r.level, level.WrittenMin)
			if filepath.Ext(name) == ".jsonl" { // an export has no level, and goes into a new cluster
				wantLevel = level.Max
			}
			if got := n.Status(testkit.Context(t)).Level; got != wantLevel {
				t.Errorf("the cluster is at level %d, want %d", got, wantLevel)
			}
		})
	}
}

// backUp returns the path of a new backup of a node.
func backUp(t *testing.T, n *node.Node) string {
	t.Helper()
	var copied bytes.Buffer
	must(t, n.Backup(t.Context(), &copied))
	file := filepath.Join(t.TempDir(), "backup.qbk")
	must(t, os.WriteFile(file, copied.Bytes(), 0o600))
	return file
}

// rowsOf returns what backup rows prints.
func rowsOf(t *testing.T, backup string, clusterLevel int) string {
	t.Helper()
	rows := runRedis(t, "", "backup", "rows", backup, sizeLimitFlag(clusterLevel))
	if rows.exit != 0 {
		t.Fatalf("backup rows: exit code %d: %s", rows.exit, rows.log)
	}
	return rows.out
}

// mustHaveRawKeys checks that a program reads each raw key, with its expiry, and that backup rows lists it.
func (r recording) mustHaveRawKeys(t *testing.T, n *node.Node) {
	t.Helper()
	for line := range strings.Lines(r.rawKeys(t)) {
		var want struct {
			Key     []byte `json:"stored_key"`
			Value   []byte `json:"stored_row"`
			Expires time.Time
		}
		must(t, json.Unmarshal([]byte(line), &want))
		must(t, n.View(testkit.Context(t), func(view *quorate.View) error {
			value, _ := v010.Get(view, want.Key)
			if expires := v010.Expiry(view, want.Key); !bytes.Equal(value, want.Value) || !expires.Equal(want.Expires) {
				t.Errorf("stored data has changed: the raw key is %q until %v, want %s", value, expires, line)
			}
			return nil
		}))
		row, _, _ := strings.Cut(strings.TrimSpace(line), `,"expires"`) // an export corrects it by the clock, which the test sets back
		if !strings.Contains(rowsOf(t, backUp(t, n), r.limitLevel()), row) {
			t.Errorf("stored data has changed: the rows lack %s", row)
		}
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

// The previous release reads everything that this one writes before an upgrade is finished.
func TestReleased_ReadsWhatThisReleaseWrites(t *testing.T) {
	previous := testkit.PreviousRelease(t)
	from := recordings[slices.IndexFunc(recordings, func(r recording) bool { return r.release == previous.Name })]
	old, dir, restored := previous.Program(t), t.TempDir(), t.TempDir()
	_, kill := serveRelease(t, old, dir, from.level)
	kill()
	n, addr := openStored(t, dir, from.level, time.Now())
	sendWrites(t, addr, from)
	read := func(addr string) string {
		return converse(t, addr, from.file("state.txt")) + converse(t, addr, from.file("reads.txt"))
	}
	want, backup := read(addr), backUp(t, n)
	must(t, n.Close(t.Context()))
	fromBackup := exec.Command(old, "restore", backup, "--data-dir", restored)
	fromBackup.Env = testkit.EnvAt(from.level)
	if out, err := fromBackup.CombinedOutput(); err != nil {
		t.Fatalf("the release does not run on the stored data: %v: %s", err, out)
	}
	fromRows := exec.Command(old, "restore", "-", "--data-dir", t.TempDir())
	fromRows.Env, fromRows.Stdin = testkit.EnvAt(from.level), strings.NewReader(rowsOf(t, backup, from.level))
	if out, err := fromRows.CombinedOutput(); err != nil {
		t.Errorf("the release does not restore the rows: %v: %s", err, out)
	}
	for _, dir := range []string{dir, restored} {
		addr, kill := serveRelease(t, old, dir, from.level)
		mustMatch(t, read(addr), want)
		kill()
	}
}
