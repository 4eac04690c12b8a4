package recorded_test

import (
	"archive/zip"
	"bytes"
	"errors"
	"flag"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/quorate/quorate/internal/test/procs"
	"github.com/quorate/quorate/internal/test/testkit"
)

var recordFlag = flag.Bool("record", false, "let TestRecord record the previous release")

// A recorded cluster has got its products in batches, each from a call with the id batchID.
const (
	members, voters     = 4, 3
	batches, batchCount = 30, 10
)

func batchID(batch int) string { return fmt.Sprint("batch-", batch) }

// buildCatalog builds the service with the library of a release.
func buildCatalog(t *testing.T, release testkit.Release) string {
	source, err := os.ReadFile("catalog_test.go")
	must(t, err)
	const start = `package main; import "github.com/quorate/quorate/cli"`
	text := strings.Replace(string(source), "package recorded_test", start, 1) + "\nfunc main() { cli.Main(catalog) }\n"
	file := filepath.Join(t.TempDir(), "main.go")
	must(t, os.WriteFile(file, []byte(text), 0o600))
	return release.Build(t, file)
}

func TestRecord(t *testing.T) {
	if !*recordFlag {
		t.Skip("it records the data of a release with -record")
	}
	release := testkit.PreviousRelease(t)
	if _, err := os.Stat(recordingOf(release)); !errors.Is(err, fs.ErrNotExist) {
		t.Fatalf("a recording never changes: %v", err)
	}
	program, live, stored := buildCatalog(t, release), t.TempDir(), t.TempDir()
	in := func(name string) string { return filepath.Join(stored, name) }
	peers, addrs := testkit.FreeAddrs(t, members), testkit.FreeAddrs(t, members)
	run := func(args ...string) []byte {
		cmd := exec.Command(program, args...)
		cmd.Env, cmd.Stderr = []string{"CATALOG_ADDR=" + addrs[0], "CATALOG_TIMEOUT=" + testkit.Timeout.String()}, t.Output()
		out, err := cmd.Output()
		must(t, err)
		return out
	}
	var nodes []*procs.Child
	for i := range members {
		place := procs.Serve{Dir: filepath.Join(live, nameOf(i)), HTTP: testkit.FreeAddr(t), RESP: addrs[i], Peer: peers[i], Join: peers[:voters]}
		nodes = append(nodes, procs.Start(t, program, place.Args("--name", nameOf(i), "--snapshot-entries", "16", "--backup-to", in("backups"))...))
		nodes[i].WaitListening(addrs[i])
	}
	run("init")

	// All batches but the first follow the scheduled backup, so that a restore needs the archived log.
	for batch := range batches {
		run("stock", fmt.Sprint(batch*batchCount), fmt.Sprint(batchCount), "--id", batchID(batch))
		testkit.WaitFor(t, "the first backup, and all members", func() error {
			if found, _ := filepath.Glob(in("backups/*.qbk")); len(found) == 0 {
				return fs.ErrNotExist
			}
			if list := run("members", "-o", "json"); bytes.Count(list, []byte(`"reached":true`)) != members {
				return errors.New(string(list))
			}
			return nil
		})
	}
	for _, n := range nodes {
		n.MustKill()
	}
	must(t, os.CopyFS(in("data"), os.DirFS(live)))

	for _, n := range nodes {
		n.MustStart()
	}
	run("members", "--wait", "healthy")
	run("backup", in("backup.qbk"))
	must(t, os.WriteFile(in("rows.jsonl"), run("backup", "rows", in("backup.qbk")), 0o600))
	for _, n := range nodes {
		n.MustStopCleanly() // which archives the log
	}

	var packed bytes.Buffer
	archive := zip.NewWriter(&packed)
	must(t, errors.Join(archive.AddFS(os.DirFS(stored)), archive.Close()))
	must(t, os.WriteFile(recordingOf(release), packed.Bytes(), 0o644))
}
