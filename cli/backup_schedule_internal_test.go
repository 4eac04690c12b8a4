package cli

import (
	"bytes"
	"context"
	"errors"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/kv"
	"github.com/quorate/quorate/node"
)

// damagingStore stores files with a flipped bit while damages is true.
type damagingStore struct {
	directoryStore
	damages bool
}

func (d *damagingStore) get(ctx context.Context, name string) (io.ReadCloser, error) {
	content, err := os.ReadFile(filepath.Join(string(d.directoryStore), name))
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
	store := &damagingStore{directoryStore: directoryStore(dir)}
	s := schedule{to: dir, keep: lifetime(time.Hour), store: store, log: slog.New(slog.DiscardHandler)}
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
		names, err := store.list(t.Context())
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
	part := filepath.Join(dir, "kv-1-2.qbk"+partSuffix+"7")
	if err := os.WriteFile(part, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	step("a new one, so that the old ones can go", false, false, 1)

	names, _ := store.list(t.Context())
	file, err := openBackup(t.Context(), filepath.Join(dir, names[0]))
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

func TestNewBucket(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("backups in S3 are not possible on Windows")
	}
	for place, want := range map[string]string{"b": "k", "b/": "k", "b/daily/kv/": "daily/kv/k"} {
		if b, err := newBucket(place); err != nil || b.name != "b" || b.key("k") != want {
			t.Errorf("%q: %+v, %v", place, b, err)
		}
	}
	for _, place := range []string{"", "/daily", "b/my cluster", "b/a+b", "b/ü"} {
		if _, err := newBucket(place); err == nil {
			t.Errorf("%q is accepted", place)
		}
	}
}

func TestLifetime(t *testing.T) {
	for text, want := range map[string]string{"7d": "7d", "48h": "2d", "90m": "1h30m0s", "0d": "0d"} {
		var l lifetime
		if err := l.Set(text); err != nil || l.String() != want {
			t.Errorf("%s: %s, %v", text, l.String(), err)
		}
	}
	for _, text := range []string{"", "7", "d", "-1h", "-1d"} {
		if err := new(lifetime).Set(text); err == nil {
			t.Errorf("%q is accepted", text)
		}
	}
}

// A file that cannot be completed does not replace the one that is there.
func TestReplaceFile(t *testing.T) {
	name := filepath.Join(t.TempDir(), "state.qbk")
	write := func(text string, err error) error {
		return replaceFile(name, func(w io.Writer) error {
			_, failed := io.WriteString(w, text)
			return errors.Join(failed, err)
		})
	}
	if err := write("old", nil); err != nil {
		t.Fatal(err)
	}
	if err := write("new", errors.New("the node stops")); err == nil || !strings.Contains(err.Error(), "the node stops") {
		t.Error(err)
	}
	content, err := os.ReadFile(name)
	if string(content) != "old" || err != nil {
		t.Errorf("the file has %q (%v)", content, err)
	}
	if files, _ := filepath.Glob(name + "*"); len(files) != 1 {
		t.Errorf("there are %q", files)
	}
}
