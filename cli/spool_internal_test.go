package cli

import (
	"bytes"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"

	repair "github.com/quorate/quorate/rows"
)

func TestSpool_WithAndWithoutAFile(t *testing.T) {
	want, err := io.ReadAll(io.LimitReader(rand.NewChaCha8([32]byte{}), spoolMemoryMax+3*spoolBlock+7))
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	for _, temp := range []string{dir, filepath.Join(dir, "missing")} {
		t.Setenv("TMPDIR", temp)
		t.Setenv("TMP", temp)
		var s spool
		if _, err := io.CopyBuffer(&s, struct{ io.Reader }{bytes.NewReader(want)}, make([]byte, 100_003)); err != nil {
			t.Fatal(err)
		}
		if bounded := len(s.blocks)*spoolBlock <= spoolMemoryMax; bounded != (temp == dir) {
			t.Errorf("%s: %d blocks are in memory", temp, len(s.blocks))
		}
		for range 2 {
			body, size := s.open()
			if got, err := io.ReadAll(body); err != nil || !bytes.Equal(got, want) || size != int64(len(want)) {
				t.Errorf("%s: read %d of %d bytes: %v", temp, len(got), size, err)
			}
		}
		s.size = repair.RestoreBytesMax - 1
		for _, fits := range []bool{true, false} {
			if _, err := s.Write([]byte{0}); (err == nil) != fits {
				t.Errorf("%s: at %d bytes: %v", temp, s.size, err)
			}
		}
		s.close()
		if left, _ := os.ReadDir(dir); len(left) > 0 {
			t.Errorf("%v is left", left)
		}
	}
}
