package cli

import (
	"bytes"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"

	repair "github.com/quorate/quorate/rows"
)

func TestSpool_IsReadAgainAndLeavesNothing(t *testing.T) {
	want, err := io.ReadAll(io.LimitReader(rand.NewChaCha8([32]byte{}), 1<<20+7))
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	t.Setenv("TMPDIR", dir)
	t.Setenv("TMP", dir)
	s, err := newSpool()
	if err != nil {
		t.Fatal(err)
	}
	if _, err := io.CopyBuffer(s, struct{ io.Reader }{bytes.NewReader(want)}, make([]byte, 100_003)); err != nil {
		t.Fatal(err)
	}
	for range 2 {
		body, size := s.open()
		if got, err := io.ReadAll(body); err != nil || !bytes.Equal(got, want) || size != int64(len(want)) {
			t.Errorf("read %d of %d bytes: %v", len(got), size, err)
		}
	}
	s.size = repair.RestoreBytesMax - 1
	for _, fits := range []bool{true, false} {
		if _, err := s.Write([]byte{0}); (err == nil) != fits {
			t.Errorf("at %d bytes: %v", s.size, err)
		}
	}
	s.close()
	if left, _ := os.ReadDir(dir); len(left) > 0 {
		t.Errorf("%v is left", left)
	}
}

func TestSpool_WithoutADirectory_NamesTheVariable(t *testing.T) {
	missing := filepath.Join(t.TempDir(), "missing")
	t.Setenv("TMPDIR", missing)
	t.Setenv("TMP", missing)
	if _, err := newSpool(); err == nil || !strings.Contains(err.Error(), "with TMPDIR") {
		t.Errorf("got %v", err)
	}
}
