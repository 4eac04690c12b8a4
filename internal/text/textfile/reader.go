package textfile

import (
	"bytes"
	"fmt"
	"io"
	"unicode/utf8"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

var (
	errNotUTF8     = fmt.Errorf("the text is not valid UTF-8; %w", ErrEncoding)
	errNUL         = fmt.Errorf("the text has a NUL byte; %w", ErrEncoding)
	errBrokenUTF16 = fmt.Errorf("the UTF-16 text has a broken character, or U+FFFD in its place; %w", ErrEncoding)
)

// NewReader returns the text in r as valid UTF-8 without NUL, and without its byte order mark. Line ends stay as they
// are. Where r stops being such text, the reader fails with ErrEncoding. It reads nothing from r before its own
// first Read.
func NewReader(r io.Reader) io.Reader {
	// Nop leaves invalid UTF-8 for the validator. The library's decoder for UTF-8 would replace it with U+FFFD.
	return transform.NewReader(r, transform.Chain(&lossless{Transformer: unicode.BOMOverride(transform.Nop)}, validator{}))
}

// lossless fails where its decoder may have replaced a character. The decoder writes U+FFFD for half a surrogate pair
// and for an odd last byte of UTF-16, and reports neither, so an import would store a changed value. In UTF-8, which the
// decoder only copies, U+FFFD is a character like any other.
type lossless struct {
	transform.Transformer
	// isUTF16 is valid once begun is true. Both marks of UTF-16 begin with a byte that UTF-8 never has.
	begun, isUTF16 bool
}

// Transform implements transform.Transformer.
func (l *lossless) Transform(dst, src []byte, atEOF bool) (nDst, nSrc int, err error) {
	if !l.begun && len(src) > 0 {
		l.begun, l.isUTF16 = true, src[0] >= 0xfe
	}
	nDst, nSrc, err = l.Transformer.Transform(dst, src, atEOF)
	if l.isUTF16 {
		if at := bytes.Index(dst[:nDst], []byte(string(utf8.RuneError))); at >= 0 {
			return at, nSrc, errBrokenUTF16
		}
	}
	return nDst, nSrc, err
}

// validator copies UTF-8, and fails at a NUL or at an invalid byte.
type validator struct{ transform.NopResetter }

// Transform implements transform.Transformer.
func (validator) Transform(dst, src []byte, atEOF bool) (nDst, nSrc int, err error) {
	n := 0
	for n < len(src) && err == nil {
		char, size := utf8.DecodeRune(src[n:])
		switch invalid := char == utf8.RuneError && size == 1; {
		case char == 0:
			err = errNUL
		case invalid && !atEOF && !utf8.FullRune(src[n:]):
			err = transform.ErrShortSrc
		case invalid:
			err = errNotUTF8
		case n+size > len(dst):
			err = transform.ErrShortDst
		default:
			n += size
		}
	}
	return copy(dst, src[:n]), n, err
}
