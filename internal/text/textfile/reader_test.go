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
	alphabet := []rune("a{\" \r\néж\u0100\u4e00\ufeff😀\U0010ffff")
	for round := range 60 {
		text := []rune{rune(' ' + random.IntN(95))}
		for range random.IntN(1 + 2*round*round) {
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
	const notUTF8, nul, broken = "line 1: the text is not valid UTF-8", "line 1: the text has a NUL byte", "line 1: the UTF-16 text has a broken character"
	for _, test := range []struct{ content, want, err string }{
		{content: ""},
		{content: "\xff\xfe"},
		{content: "\xef\xbb\xbf"},
		{content: "\xfe\xff\x04\x36", want: "ж"},
		{content: "a\ufffd", want: "a\ufffd"},
		{content: "\ufeffa\ufffd", want: "a\ufffd"},
		{content: "\ufeff\ufeffa", want: "\ufeffa"},
		{content: "\xff", err: notUTF8},
		{content: "\xef\xbb", err: notUTF8},
		{content: "caf\xe9", want: "caf", err: notUTF8},
		{content: "\ufeffcaf\xe9s", want: "caf", err: notUTF8},
		{content: "a\xed\xa0\xbd", want: "a", err: notUTF8},
		{content: "a\r\n\nb\xe9", want: "a\r\n\nb", err: "line 3: "},
		{content: "a\x00b\x00", want: "a", err: nul},
		{content: "\xff\xfe\x00\x00a\x00\x00\x00", err: nul},
		{content: "\x00\x00\xfe\xff\x00\x00\x00a", err: nul},
		{content: "\xff\xfea\x00b", want: "a", err: broken},
		{content: "\xff\xfea\x00\x3d\xd8", want: "a", err: broken},
		{content: "\xff\xfea\x00\x3d\xd8b\x00", want: "a", err: broken},
		{content: "\xfe\xff\x00a\xde\x00\xde\x00", want: "a", err: broken},
		{content: "\xff\xfea\x00\xfd\xff", want: "a", err: broken},
	} {
		got, err := textfile.Decode([]byte(test.content))
		if string(got) != test.want || (err == nil) != (test.err == "") {
			t.Errorf("Decode(%q) = %q, %v; want %q", test.content, got, err, test.want)
		} else if err != nil && (!strings.HasPrefix(err.Error(), test.err) || !strings.HasSuffix(err.Error(), "; save it as UTF-8")) {
			t.Errorf("Decode(%q): error %v, want %q", test.content, err, test.err)
		}
	}
}

// The damage is at each position around the ends of the decoder's buffers of 4 KiB.
func TestNewReader_RefusesDamageAnywhere(t *testing.T) {
	for _, around := range []int{9, 2 << 10, 4 << 10} {
		for half := around - 4; half < around+3; half++ {
			text := strings.Repeat("a", half-1) + "😀" + strings.Repeat("b", half)
			for name, content := range testkit.RefusedEncodings(text) {
				for _, source := range []io.Reader{bytes.NewReader(content), iotest.OneByteReader(bytes.NewReader(content))} {
					got, err := io.ReadAll(textfile.NewReader(source))
					if !errors.Is(err, textfile.ErrEncoding) || !strings.HasPrefix(text, strings.TrimSuffix(string(got), " ")) {
						t.Fatalf("%s, damaged after %d characters: got %d bytes, %v", name, half, len(got), err)
					}
				}
			}
		}
	}
}

func TestDecode_DoesNotCopyUTF8(t *testing.T) {
	content := []byte(`{"key":"ж"}`)
	if text, err := textfile.Decode(content); err != nil || &text[0] != &content[0] {
		t.Errorf("got %q at another address, %v", text, err)
	}
}

func TestNewReader_ReturnsTheErrorOfItsSource(t *testing.T) {
	broken := errors.New("broken")
	for _, text := range []string{"abc", "a longer text"} {
		for name, content := range testkit.Encodings(text) {
			got, err := io.ReadAll(textfile.NewReader(io.MultiReader(bytes.NewReader(content), iotest.ErrReader(broken))))
			if string(got) != text || err != broken {
				t.Errorf("%s: got %q, %v; want %q and the error", name, got, err, text)
			}
		}
	}
}
