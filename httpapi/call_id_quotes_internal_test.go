package httpapi

import (
	"crypto/sha256"
	"fmt"
	"strconv"
	"testing"
	"unicode"
)

// The ids of callers must be the same with every version of Go. The hash is that of strconv.Quote in Go 1.27.
func TestAppendQuoted_NeverChanges(t *testing.T) {
	all := sha256.New()
	check := func(text string) {
		got := appendQuoted(nil, text)
		all.Write(got)
		if unicode.Version == "17.0.0" && string(got) != strconv.Quote(text) {
			t.Fatalf("got %s, want %s", got, strconv.Quote(text))
		}
	}
	for r := range rune(unicode.MaxRune + 1) {
		check(string(r))
	}
	for b := range 256 {
		check("é" + string([]byte{byte(b)}) + "\xed\xa0\x80\U0001FAE9")
	}
	if got, want := fmt.Sprintf("%x", all.Sum(nil)), "2eb00b786970315a3961c4c7a5689cecfe983b8b97d5c141306576498cddb717"; got != want {
		t.Errorf("the quoted characters have the hash %s, want %s", got, want)
	}
}
