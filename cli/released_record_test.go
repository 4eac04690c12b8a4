package cli_test

import (
	"archive/zip"
	"bytes"
	"errors"
	"flag"
	"io"
	"io/fs"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate/internal/test/testkit"
)

var recordFlag = flag.Bool("record", false, "let TestReleased_Record complete the recordings that lack stored.zip")

// To record a release, copy the text files of the newest recording to a new folder, add commands for the release's
// new formats, add the folder to recordings, and run
//
//	go test -tags=long,soak ./cli -run TestReleased_Record -record
func TestReleased_Record(t *testing.T) {
	if !*recordFlag {
		t.Skip("it records the data of a release with -record")
	}
	for _, r := range recordings {
		if _, err := os.Stat(r.file("stored.zip")); errors.Is(err, fs.ErrNotExist) {
			t.Run(r.name, r.record)
		}
	}
}

// record runs the commands with the release, and writes its replies and stored.zip.
func (r recording) record(t *testing.T) {
	program, stored := testkit.ReleaseNamed(t, r.release).Program(t), t.TempDir()
	in := func(name string) string { return filepath.Join(stored, name) }
	run := func(args ...string) []byte {
		cmd := exec.Command(program, args...)
		cmd.Env = slices.Concat(os.Environ(), testkit.EnvAt(r.limitLevel()), []string{"QUORATE_TIMEOUT=" + testkit.Timeout.String()})
		cmd.Stderr = t.Output()
		out, err := cmd.Output()
		must(t, err)
		return out
	}
	await := func(pattern string) {
		testkit.WaitFor(t, pattern, func() error {
			if found, _ := filepath.Glob(in(pattern)); len(found) == 0 {
				return fs.ErrNotExist
			}
			return nil
		})
	}
	live := in("live")
	if r.founder != "" {
		_, kill := serveRelease(t, testkit.ReleaseNamed(t, r.founder).Program(t), live, r.limitLevel())
		kill()
	}
	addr, kill := serveRelease(t, program, live, r.limitLevel(), "--snapshot-entries", "24", "--backup-to", in("backups"))

	// The writes come after the regular backup, and the last write after the snapshot, so that both logs are needed.
	run("put", "first-write", "yes", "--addr", addr)
	await("backups/*.qbk")
	must(t, os.WriteFile(r.file("writes.txt"), []byte(sendWrites(t, addr, r)), 0o644))
	if r.rawKeys(t) != "" {
		run("rows", "restore", r.file("raw.jsonl"), "--addr", addr)
	}
	await("live/snapshot")
	run("put", "last-write", "yes", "--addr", addr)
	for _, name := range []string{"state.txt", "reads.txt"} {
		must(t, os.WriteFile(r.file(name), []byte(converse(t, addr, r.file(name))), 0o644))
	}
	awaitArchived(t, in("backups"), "last-write")
	kill()
	must(t, os.CopyFS(in("data"), os.DirFS(live))) // before a backup flushes the state

	httpAddr := testkit.FreeAddr(t)
	addr, kill = serveRelease(t, program, live, r.limitLevel(), "--http", httpAddr)
	if r.plainBackup {
		download(t, "http://"+httpAddr+"/v1/backup", in("backup.qbk"))
	} else {
		run("backup", in("backup.qbk"), "--addr", addr)
	}
	must(t, os.WriteFile(in("export.jsonl"), run("export", "-", "--addr", addr), 0o644))
	must(t, os.WriteFile(in("rows.jsonl"), run("backup", "rows", in("backup.qbk")), 0o644))
	kill()
	must(t, os.RemoveAll(live))

	var packed bytes.Buffer
	archive := zip.NewWriter(&packed)
	must(t, errors.Join(archive.AddFS(os.DirFS(stored)), archive.Close()))
	must(t, os.WriteFile(r.file("stored.zip"), packed.Bytes(), 0o644))
}

// awaitArchived waits until the archived log in a location has a key.
func awaitArchived(t *testing.T, location, key string) {
	const archiveEvery = time.Minute
	end := time.Now().Add(archiveEvery + testkit.Timeout)
	for !strings.Contains(runRedis(t, "", "backup", "log", location).out, key) {
		if time.Now().After(end) {
			t.Fatalf("the release has not archived the key %s", key)
		}
		time.Sleep(time.Second)
	}
}

func download(t *testing.T, url, file string) {
	response, err := http.Get(url)
	must(t, err)
	defer response.Body.Close()
	content, err := io.ReadAll(response.Body)
	must(t, err)
	if response.StatusCode != http.StatusOK {
		t.Fatalf("%s: %s: %s", url, response.Status, content)
	}
	must(t, os.WriteFile(file, content, 0o644))
}
