package testkit

import (
	"encoding/hex"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// GoldenHex returns the bytes of testdata/NAME.hex, which has lines of hexadecimal digits. If rewrite is set, it first
// writes the file from now.
func GoldenHex(t testing.TB, name string, now []byte, rewrite bool) []byte {
	t.Helper()
	path := filepath.Join("testdata", name+".hex")
	if rewrite {
		var text []byte
		for line := range slices.Chunk(now, 32) {
			text = fmt.Appendf(text, "%x\n", line)
		}
		if err := os.WriteFile(path, text, 0o644); err != nil {
			t.Fatal(err)
		}
	}
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	golden, err := hex.DecodeString(strings.Join(strings.Fields(string(text)), ""))
	if err != nil {
		t.Fatal(err)
	}
	return golden
}
