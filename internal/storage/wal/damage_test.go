package wal_test

import (
	"bytes"
	"errors"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/quorate/quorate/internal/storage/wal"
)

// lastSegment returns the last segment of the image that contains b, and the offset of its first
// occurrence.
func lastSegment(t *testing.T, m image, b []byte) (string, int) {
	t.Helper()
	names := m.names(".wal")
	for i := len(names) - 1; i >= 0; i-- {
		if at := bytes.Index(m[names[i]], b); at >= 0 {
			return names[i], at
		}
	}
	t.Fatalf("no segment contains %q", b)
	return "", 0
}

// unclosed returns a log with the given batches after a crash of the process.
func unclosed(t *testing.T, batches ...[]wal.Entry) image {
	t.Helper()
	fs := vfs.NewCrashableMem()
	l := mustOpen(t, small(fs))
	for _, b := range batches {
		mustAppend(t, l, b...)
	}
	m := crashImageOf(t, fs)
	mustClose(t, l)
	return m
}

func TestOpen_TornTail(t *testing.T) {
	m := unclosed(t, entries(1, 3, 1, 100), entries(4, 6, 1, 100))
	for name, tear := range map[string]func(b []byte, at int) []byte{
		"first record lost":  func(b []byte, at int) []byte { clear(b[at : at+50]); return b },
		"last record lost":   func(b []byte, at int) []byte { clear(b[at+350 : at+400]); return b },
		"record header lost": func(b []byte, at int) []byte { clear(b[at-50 : at]); return b },
	} {
		t.Run(name, func(t *testing.T) {
			torn := m.clone()
			file, at := lastSegment(t, torn, []byte("entry 4 of"))
			torn[file] = tear(torn[file], at)
			fs := torn.fs(t)
			mustHold(t, fs, entries(1, 3, 1, 100)...)
			l := mustOpen(t, small(fs))
			mustAppend(t, l, entries(4, 5, 2, 10)...)
			mustClose(t, l)
			mustHold(t, fs, append(entries(1, 3, 1, 100), entries(4, 5, 2, 10)...)...)
		})
	}
}

func TestOpen_TruncatedSegment(t *testing.T) {
	m := unclosed(t, entries(1, 3, 1, 100), entries(4, 6, 1, 100))
	file, at := lastSegment(t, m, []byte("entry 4 of"))
	for _, size := range []int{0, headerBytes, at - recordBytes, at + 20, len(m[file]) - 1} {
		short := m.clone()
		short[file] = short[file][:size]
		mustBeCorrupt(t, short.fs(t), file, "cut short")
	}
}

// TestOpen_UnfinishedSegmentIsUsedOnce starts with a process that was killed just before it renamed
// its first file to a segment.
func TestOpen_UnfinishedSegmentIsUsedOnce(t *testing.T) {
	fs := vfs.NewCrashableMem()
	dying := errorfs.Wrap(fs, errorfs.InjectorFunc(func(op errorfs.Op) error {
		if op.Kind == errorfs.OpRename && strings.HasSuffix(op.Path, ".spare") {
			return errorfs.ErrInjected
		}
		return nil
	}))
	if _, err := wal.Open(small(dying)); !errors.Is(err, errorfs.ErrInjected) {
		t.Fatalf("Open = %v", err)
	}
	l := mustOpen(t, small(fs))
	mustAppend(t, l, entries(1, 9, 1, 1000)...)
	mustClose(t, l)
	mustBeFullLength(t, fs)
	mustHold(t, fs, entries(1, 9, 1, 1000)...)
}

// mustBeFullLength checks that no segment is shorter than its initial size.
func mustBeFullLength(t *testing.T, fs vfs.FS) {
	t.Helper()
	for name, b := range imageOf(t, fs) {
		if strings.HasSuffix(name, ".wal") && len(b) < 4<<10 {
			t.Errorf("segment %s has %d bytes", name, len(b))
		}
	}
}

// TestOpen_SpareNamedLikeASegment starts with a spare file that has the number of an
// existing segment. When that segment is dropped, it becomes a spare of the same name.
func TestOpen_SpareNamedLikeASegment(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		before := vfs.NewCrashableMem()
		l := mustOpen(t, small(before))
		mustAppend(t, l, entries(1, 3, 1, 1000)...)
		mustAppend(t, l, entries(4, 6, 1, 1000)...)
		must(t, l.TruncateFront(4))
		synctest.Wait()
		m := crashImageOf(t, before)
		mustClose(t, l)
		delete(m, "0000000000000003.wal") // so that Open prepares it from the first spare
		for _, spare := range []string{"0000000000000001.spare", "0000000000000002.spare"} {
			m[spare] = bytes.Clone(m["0000000000000002.wal"]) // Open removes a spare that was never a segment
		}
		fs := m.fs(t)
		l = mustOpen(t, small(fs))
		for i := uint64(7); i <= 40; i++ {
			mustAppend(t, l, entry(i, 1, 1000))
			must(t, l.TruncateFront(i))
			synctest.Wait() // dropped segments have become spares
		}
		mustClose(t, l)
		mustBeFullLength(t, fs)
	})
}

func TestOpen_DamageBeforeALaterBatch(t *testing.T) {
	m := unclosed(t, entries(1, 3, 1, 100), entries(4, 6, 1, 100))
	file, at := lastSegment(t, m, []byte("entry 2 of"))
	m[file][at]++
	mustBeCorrupt(t, m.fs(t), file, "batch 2 is damaged")
}

func TestOpen_DamageBeforeALaterSegment(t *testing.T) {
	m := unclosed(t, entries(1, 3, 1, 1000), entries(4, 6, 1, 1000))
	file, at := lastSegment(t, m, []byte("entry 3 of"))
	clear(m[file][at-recordBytes:])
	mustBeCorrupt(t, m.fs(t), file)
}

func TestOpen_DamageAfterClose(t *testing.T) {
	fs := unclosed(t, entries(1, 3, 1, 100)).fs(t)
	mustClose(t, mustOpen(t, small(fs)))
	m := imageOf(t, fs)
	file, at := lastSegment(t, m, []byte("entry 3 of"))
	clear(m[file][at : at+10])
	mustBeCorrupt(t, m.fs(t), file)
}

// TestOpen_TornBatchNeverComesBack tears the first record off a batch, appends one of the same size
// in its place, and crashes. The intact second record of the torn batch then follows exactly where
// the next record would.
func TestOpen_TornBatchNeverComesBack(t *testing.T) {
	m := unclosed(t, entries(1, 3, 1, 100), entries(4, 6, 1, 100))
	file, at := lastSegment(t, m, []byte("entry 4 of"))
	clear(m[file][at : at+100])
	fs := m.fs(t)
	l := mustOpen(t, small(fs))
	// The first record takes 56 bytes of the 160 of the torn entry, which leaves 48 for a payload.
	mustAppend(t, l, entry(4, 2, 47))
	crashed := crashImageOf(t, fs)
	mustClose(t, l)
	name, at := lastSegment(t, crashed, []byte("entry 4 of term 2"))
	if !bytes.HasPrefix(crashed[name][at+48+recordBytes:], []byte("entry 5 of term 1")) {
		t.Fatal("the remains are not where this test needs them")
	}
	// The mark covers their first bytes. Older programs write no marks.
	_, was := lastSegment(t, m, []byte("entry 5 of term 1"))
	copy(crashed[name][at+48:], m[name][was-recordBytes:][:markBytes])
	want := append(entries(1, 3, 1, 100), entry(4, 2, 47))
	mustHold(t, crashed.fs(t), want...)
	mustHold(t, fs, want...)
}

func TestLog_TruncateBack_AfterKill(t *testing.T) {
	fs := vfs.NewCrashableMem()
	l := mustOpen(t, small(fs))
	mustAppend(t, l, entries(1, 9, 1, 100)...)
	must(t, l.TruncateBack(5))
	killed := crashImageOf(t, fs)
	mustAppend(t, l, entries(6, 7, 2, 100)...)
	later := crashImageOf(t, fs)
	mustClose(t, l)
	mustHold(t, killed.fs(t), entries(1, 5, 1, 100)...)
	mustHold(t, later.fs(t), append(entries(1, 5, 1, 100), entries(6, 7, 2, 100)...)...)
}

func TestOpen_MissingFiles(t *testing.T) {
	m := unclosed(t, entries(1, 3, 1, 1000), entries(4, 6, 1, 1000), entries(7, 9, 1, 1000))
	segments := m.names(".wal")
	if len(segments) < 3 {
		t.Fatalf("too few segments: %v", segments)
	}
	newest, _ := lastSegment(t, m, []byte("entry 9 of"))
	for _, gone := range append(segments[:2:2], newest, "vote") {
		rest := m.clone()
		delete(rest, gone)
		mustBeCorrupt(t, rest.fs(t))
	}
	mustBeCorrupt(t, image{"vote": m["vote"]}.fs(t))
	mustBeCorrupt(t, image{markerName: m[markerName]}.fs(t), "vote twice")

	// One empty segment may follow the end, but not two.
	for _, blank := range segments[len(segments)-2:] {
		clear(m[blank][headerBytes:])
	}
	mustBeCorrupt(t, m.fs(t), segments[len(segments)-3], "two more segments")
}
