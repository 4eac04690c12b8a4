package backup

import (
	"bytes"
	"context"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/kv"
	"github.com/quorate/quorate/node"

	"github.com/quorate/quorate/internal/atomicfile"
)

// damagingStore stores files with a flipped bit while damages is true.
type damagingStore struct {
	directory
	damages bool
}

func (d *damagingStore) Get(ctx context.Context, name string) (io.ReadCloser, error) {
	content, err := os.ReadFile(filepath.Join(string(d.directory), name))
	if err == nil && d.damages {
		content[len(content)/2] ^= 1
	}
	return io.NopCloser(bytes.NewReader(content)), err
}

func TestSchedule(t *testing.T) {
	n, err := node.Open(t.Context(), kv.Service, node.Config{Dir: t.TempDir(), Peer: testkit.FreeAddr(t), Alone: true})
	if err != nil {
		t.Fatal(err)
	}
	defer n.Close(context.Background())
	dir := filepath.Join(t.TempDir(), "backups")
	store := &damagingStore{directory: directory(dir)}
	s := Scheduler{keep: time.Hour, store: store, log: slog.New(slog.DiscardHandler)}
	step := func(what string, write, fails bool, want int) {
		t.Helper()
		if write {
			if _, err := quorate.Do(testkit.Context(t), n, kv.Inc{Key: "hits"}); err != nil {
				t.Fatal(err)
			}
		}
		if err := s.backUp(t.Context(), n, n.Status(t.Context())); (err != nil) != fails {
			t.Errorf("%s: %v", what, err)
		}
		names, err := list(t.Context(), store)
		if err != nil || len(names) != want {
			t.Errorf("%s: there are %q, want %d backups (%v)", what, names, want, err)
		}
	}
	step("the first backup", true, false, 1)
	step("nothing has changed", false, false, 1)
	s.every = time.Hour
	step("it is too early", true, false, 1)
	s.every = 0
	step("a change", true, false, 2)
	s.keep = 0
	time.Sleep(1100 * time.Millisecond) // names have seconds
	step("nothing has changed, and all are old", false, false, 2)
	store.damages = true
	step("the new one cannot be read back", true, true, 2)
	store.damages = false
	part := filepath.Join(dir, "kv-1-2.qbk"+atomicfile.PartSuffix+"7")
	if err := os.WriteFile(part, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	step("a new one, so that the old ones can go", false, false, 1)

	names, _ := list(t.Context(), store)
	file, err := store.Get(t.Context(), names[0])
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	if info, err := node.VerifyBackup(file); err != nil || info.Keys != 1 {
		t.Errorf("%+v, %v", info, err)
	}
}

func TestScheduled(t *testing.T) {
	at := time.Date(2026, 12, 21, 19, 0, 0, 0, time.UTC)
	older, newer := backupName{"kv", 9, at.Add(time.Hour)}, backupName{"kv", 1 << 40, at}
	names := []string{
		newer.String(), older.String(), backupName{"kv-test", 5, at}.String(), newer.String() + ".part-1", "kv-7.qbk", "kv-x-20261221T190000Z.qbk", "notes", "",
	}
	if got := scheduled("kv", names); !slices.Equal(got, []backupName{older, newer}) {
		t.Errorf("%v", got)
	}
}
