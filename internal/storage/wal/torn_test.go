package wal_test

import (
	"bytes"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// openLogLines opens and closes the log, and returns the log lines.
func openLogLines(t *testing.T, fs vfs.FS) string {
	t.Helper()
	var logged bytes.Buffer
	o := small(fs)
	o.Log = slog.New(slog.NewTextHandler(&logged, nil))
	mustClose(t, mustOpen(t, o))
	return logged.String()
}

func TestOpen_LogsATornTail(t *testing.T) {
	m := unclosed(t, entries(1, 3, 1, 100), entries(4, 6, 1, 100))
	file, at := lastSegment(t, m, []byte("entry 4 of"))
	for name, tear := range map[string]func(b []byte){
		"a bit of the first header":   func(b []byte) { b[at-recordBytes+33] ^= 4 },
		"a bit of the first payload":  func(b []byte) { b[at+9] ^= 4 },
		"a bit of the last payload":   func(b []byte) { b[at+2*(100+1+recordBytes+3)] ^= 4 },
		"the first bytes of it":       func(b []byte) { clear(b[at-recordBytes : at-recordBytes+8]) },
		"all of it but the last page": func(b []byte) { clear(b[at-recordBytes : at+200]) },
	} {
		torn := m.clone()
		tear(torn[file])
		logged := openLogLines(t, torn.fs(t))
		for _, word := range []string{"level=WARN", "file=data/wal/" + file, "offset=", "bytes=", "index=3"} {
			if !strings.Contains(logged, word) {
				t.Errorf("%s: %q does not contain %q", name, logged, word)
			}
		}
	}
	// The only record of a batch, with its whole header lost.
	m = unclosed(t, entries(1, 3, 1, 100), entries(4, 4, 1, 100))
	_, at = lastSegment(t, m, []byte("entry 4 of"))
	for i := range m[file][at-recordBytes : at] {
		m[file][at-recordBytes+i] ^= 0x5a
	}
	if logged := openLogLines(t, m.fs(t)); !strings.Contains(logged, "bytes=56 index=3") {
		t.Errorf("the log lines are %q", logged)
	}
}

func TestOpen_LogsNothingWithoutATornTail(t *testing.T) {
	m := unclosed(t, entries(1, 3, 1, 100), entries(4, 6, 1, 100))
	if logged := openLogLines(t, m.fs(t)); logged != "" {
		t.Errorf("after a kill: %q", logged)
	}
	fs := m.fs(t)
	mustClose(t, mustOpen(t, small(fs)))
	if logged := openLogLines(t, fs); logged != "" {
		t.Errorf("after a clean close: %q", logged)
	}
	if logged := openLogLines(t, mustLoad(t, goldenUnsized).fs(t)); logged != "" {
		t.Errorf("a log of an older program: %q", logged)
	}
	// Recycled segments have old records after every end.
	synctest.Test(t, func(t *testing.T) {
		fs := vfs.NewCrashableMem()
		l := mustOpen(t, small(fs))
		for i := uint64(1); i <= 60; i++ {
			mustAppend(t, l, entry(i, 1, 100+int(i*37%700)))
			must(t, l.TruncateFront(i))
			synctest.Wait()
			if logged := openLogLines(t, crashImageOf(t, fs).fs(t)); logged != "" {
				t.Fatalf("after entry %d: %q", i, logged)
			}
		}
		mustClose(t, l)
	})
}
