package textfile_test

import (
	"bytes"
	"errors"
	"io"
	"math/rand/v2"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/internal/text/textfile"
)

func TestNewReader_AnyEncodingGivesTheSameText(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 1))
	alphabet := []rune("a{\" \r\néж\u0100\u4e00\ufffd\ufeff😀\U0010ffff")
	for round := range 60 {
		text := []rune{rune(' ' + random.IntN(95))}
		for range random.IntN(1 + round*round) {
			text = append(text, alphabet[random.IntN(len(alphabet))])
		}
		for name, content := range testkit.Encodings(string(text)) {
			whole, err := textfile.Decode(content)
			if err != nil || string(whole) != string(text) {
				t.Fatalf("round %d, %s: Decode = %q, %v; want %q", round, name, whole, err, string(text))
			}
			source := iotest.DataErrReader(iotest.OneByteReader(bytes.NewReader(content)))
			if err := iotest.TestReader(textfile.NewReader(source), whole); err != nil {
				t.Fatalf("round %d, %s: %v", round, name, err)
			}
		}
	}
}

func TestDecode_ShortAndDamagedText(t *testing.T) {
	for _, test := range []struct{ content, want, err string }{
		{content: ""},
		{content: "\xff\xfe"},
		{content: "\xef\xbb\xbf"},
		{content: "\xfe\xff\x04\x36", want: "ж"},
		{content: "caf\xe9", want: "caf\xe9"},
		{content: "\x00\x01\x02", want: "\x00\x01\x02"},
		{content: "\xff\xfea\x00b", err: "UTF-16LE, but ends inside a character"},
		{content: "\xff\xfea\x00\x3d\xd8", err: "ends inside a character"},
		{content: "\xff\xfea\x00\x3d\xd8b\x00", err: "invalid character at byte 4"},
		{content: "\x00\x00\xfe\xff\x00\x11\x00\x00", err: "UTF-32BE, but has an invalid character"},
	} {
		got, err := textfile.Decode([]byte(test.content))
		if test.err == "" && (err != nil || string(got) != test.want) {
			t.Errorf("Decode(%q) = %q, %v; want %q", test.content, got, err, test.want)
		}
		if test.err != "" && (err == nil || !strings.Contains(err.Error(), test.err)) {
			t.Errorf("Decode(%q): error %v, want %q", test.content, err, test.err)
		}
	}
}

func TestNewReader_ReturnsTheErrorOfItsSource(t *testing.T) {
	broken := errors.New("broken")
	for _, text := range []string{"a", "a longer text"} {
		for name, content := range testkit.Encodings(text) {
			got, err := io.ReadAll(textfile.NewReader(io.MultiReader(bytes.NewReader(content), iotest.ErrReader(broken))))
			if string(got) != text || err != broken {
				t.Errorf("%s: got %q, %v; want %q and the error", name, got, err, text)
			}
		}
	}
}
