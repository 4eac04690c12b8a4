package cli_test

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"hash/crc32"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/backup"
	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/node"
	"github.com/quorate/quorate/server"
)

func TestRestore_Duplicates_AreStoredWithExitCode6(t *testing.T) {
	users := quorate.NewTable[int, string]("users")
	service := quorate.Define("app", users, quorate.NewUniqueIndex(users, "email", func(_ int, email string) (string, bool) { return email, true }))
	const lines = `{"table":"users","key":1,"row":"a"} {"table":"users","key":2,"row":"a"}`
	dir := t.TempDir()
	if got := runService(t.Context(), t, service, lines, "restore", "-", "--data-dir", dir); got.exit != 6 || !strings.Contains(got.out, "stored 2 rows") || !node.IsRestored(dir) {
		t.Errorf("restore: %+v", got)
	}
	addrs := testkit.FreeAddrs(t, 2)
	s, err := server.New(service, server.Config{Node: node.Config{Dir: t.TempDir(), Peer: "127.0.0.1:0", Alone: true}, HTTP: addrs[0], RESP: addrs[1]})
	if err != nil {
		t.Fatal(err)
	}
	ctx, stop := context.WithCancel(testkit.Context(t))
	var running sync.WaitGroup
	defer running.Wait()
	defer stop()
	running.Go(func() { _ = s.Run(ctx) }) // a failure shows below
	if err := s.View(ctx, func(*quorate.View) error { return nil }); err != nil {
		t.Fatal(err)
	}
	if got := runService(ctx, t, service, lines, "rows", "restore", "--addr", addrs[1], "--timeout", "1m"); got.exit != 6 || !strings.Contains(got.out, "2 restored") {
		t.Errorf("rows restore: %+v", got)
	}
}

func TestRestore_SuspectBackup_NeedsItsFlag(t *testing.T) {
	service, location := quorate.Define("app", quorate.NewTable[int, string]("users")), t.TempDir()
	s, err := server.New(service, server.Config{
		Node: node.Config{Dir: t.TempDir(), Peer: "127.0.0.1:0", Alone: true}, Backups: backup.Schedule{Store: backup.Dir(location)},
	})
	if err != nil {
		t.Fatal(err)
	}
	ctx, stop := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() { _ = s.Run(ctx) }) // a failure shows below
	var path string
	var record struct {
		History json.RawMessage `json:"history"`
		CRC     uint32          `json:"crc32c"`
	}
	readRecord := func() error {
		paths, _ := filepath.Glob(filepath.Join(location, "*-history-*.json")) // the pattern is valid
		path = strings.Join(paths, "")
		text, err := os.ReadFile(path)
		if err != nil || !bytes.Contains(text, []byte(`"verified"`)) {
			return fmt.Errorf("no backup is verified: %v", err)
		}
		return json.Unmarshal(text, &record)
	}
	testkit.WaitFor(t, "a backup", readRecord)
	stop()
	running.Wait()
	var history bytes.Buffer
	if err := cmp.Or(readRecord(), json.Compact(&history, record.History)); err != nil {
		t.Fatal(err)
	}
	record.History = append(history.Bytes()[:history.Len()-1], `,"suspect":[[0,1000]]}`...)
	record.CRC = crc32.Checksum(record.History, crc32.MakeTable(crc32.Castagnoli))
	text, err := json.Marshal(record)
	if err = cmp.Or(err, os.WriteFile(path, text, 0o600)); err != nil {
		t.Fatal(err)
	}
	for _, args := range [][]string{{"restore", location, "--data-dir", t.TempDir()}, {"backup", "rows", location}, {"rows", "sql", "--backup", location}} {
		if got := runService(t.Context(), t, service, "", args...); got.exit != 6 || got.out != "" || !strings.Contains(got.log, "--accept-suspect") {
			t.Errorf("%s: %+v", args, got)
		}
		if got := runService(t.Context(), t, service, "", append(args, "--accept-suspect")...); got.exit != 0 || !strings.Contains(got.log, "is suspect") {
			t.Errorf("%s --accept-suspect: %+v", args, got)
		}
	}
}
