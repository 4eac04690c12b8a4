package textfile

import (
	"bufio"
	"fmt"
	"io"
	"unicode/utf16"
	"unicode/utf8"
)

// NewReader returns the text in r as UTF-8, without its byte order mark. Line ends stay as they are, and
// UTF-8 is not validated. It reads nothing from r before its own first Read.
func NewReader(r io.Reader) io.Reader {
	return &reader{source: bufio.NewReader(r)}
}

type reader struct {
	source   *bufio.Reader
	encoding Encoding // empty before the first Read
	offset   int64    // in source, of the next character of UTF-16 or UTF-32
	decoded  []byte   // not returned yet
	buffer   []byte   // the memory of decoded
	err      error    // is returned after decoded
}

func (r *reader) Read(p []byte) (int, error) {
	if r.encoding == "" {
		r.detect()
	}
	if r.encoding == UTF8 && (r.err == nil || r.source.Buffered() > 0) {
		return r.source.Read(p)
	}
	if len(r.decoded) == 0 && r.encoding != UTF8 {
		r.decode()
	}
	if len(r.decoded) == 0 {
		return 0, r.err
	}
	n := copy(p, r.decoded)
	r.decoded = r.decoded[n:]
	return n, nil
}

func (r *reader) detect() {
	head, err := r.source.Peek(headBytes)
	encoding, mark := Detect(head)
	r.encoding = encoding
	r.err = err
	r.skip(mark)
}

// decode converts the characters that have arrived. It waits for the source only if there is none.
func (r *reader) decode() {
	r.buffer = r.buffer[:0]
	for {
		arrived, _ := r.source.Peek(r.source.Buffered())
		char, size := r.encoding.decodeRune(arrived)
		switch {
		case size > 0 && utf8.ValidRune(char):
			r.buffer = utf8.AppendRune(r.buffer, char)
			r.skip(size)
		case len(r.buffer) > 0:
			r.decoded = r.buffer
			return
		case size > 0:
			r.err = fmt.Errorf("the text is %s, but has an invalid character at byte %d; save it as UTF-8", r.encoding, r.offset)
			return
		case r.err == io.EOF && len(arrived) > 0:
			r.err = fmt.Errorf("the text is %s, but ends inside a character: it is truncated, or text in another encoding was appended", r.encoding)
			return
		case r.err != nil:
			return
		default:
			_, r.err = r.source.Peek(len(arrived) + 1)
		}
	}
}

// skip consumes bytes that are buffered.
func (r *reader) skip(n int) {
	_, _ = r.source.Discard(n)
	r.offset += int64(n)
}

// decodeRune returns the first character of UTF-16 or UTF-32 in b, and its size. The size is 0 if b does not
// hold the whole character. A surrogate without its partner is returned as it is.
func (e Encoding) decodeRune(b []byte) (char rune, size int) {
	size = e.unitBytes()
	if len(b) < size {
		return 0, 0
	}
	char = e.unit(b)
	if size == 4 || !utf16.IsSurrogate(char) {
		return char, size
	}
	if len(b) < 2*size {
		return 0, 0
	}
	pair := utf16.DecodeRune(char, e.unit(b[size:]))
	if pair == utf8.RuneError {
		return char, size
	}
	return pair, 2 * size
}
