package bulk

import (
	"bytes"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestSpool_IsReadAgainAndLeavesNothing(t *testing.T) {
	want, err := io.ReadAll(io.LimitReader(rand.NewChaCha8([32]byte{}), 3*tailBytesMax+7))
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	t.Setenv("TMPDIR", dir)
	t.Setenv("TMP", dir)
	var s Spool
	if _, err := io.CopyBuffer(&s, struct{ io.Reader }{bytes.NewReader(want)}, make([]byte, 100_003)); err != nil {
		t.Fatal(err)
	}
	for range 2 {
		if got, err := io.ReadAll(io.NewSectionReader(&s, 0, s.Size())); err != nil || !bytes.Equal(got, want) || len(s.tail) > tailBytesMax {
			t.Errorf("read %d of %d bytes, with %d in memory: %v", len(got), len(want), len(s.tail), err)
		}
	}
	s.Close()
	if left, _ := os.ReadDir(dir); len(left) > 0 {
		t.Errorf("%v is left", left)
	}
}

func TestSpool_WithoutADirectory_NamesTheVariable(t *testing.T) {
	missing := filepath.Join(t.TempDir(), "missing")
	t.Setenv("TMPDIR", missing)
	t.Setenv("TMP", missing)
	var s Spool
	if _, err := s.Write(make([]byte, tailBytesMax)); err != nil {
		t.Errorf("a few rows need a directory: %v", err)
	}
	if _, err := s.Write([]byte{0}); err == nil || !strings.Contains(err.Error(), "with TMPDIR") {
		t.Errorf("got %v", err)
	}
}

func TestRepeats_FindsEachAmongMoreThanItsMemory(t *testing.T) {
	var s Spool
	defer s.Close()
	const count, period = 300_000, 299_990
	r := repeats{spool: &s}
	for i := range int64(count) {
		if err := r.add(DigestOf(fmt.Append(nil, i%period)), mention{i, i + 1}); err != nil {
			t.Fatal(err)
		}
	}
	found := 0
	err := r.each(func(_ Digest, earlier, later mention) error {
		if found++; later.ordinal-earlier.ordinal != period || later.number != later.ordinal+1 {
			t.Errorf("%v repeats %v", later, earlier)
		}
		return nil
	})
	if err != nil || found != count-period || s.Size() == 0 {
		t.Errorf("found %d repeats with a spool of %d bytes: %v", found, s.Size(), err)
	}
}
