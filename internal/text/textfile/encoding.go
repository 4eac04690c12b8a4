package textfile

import "bytes"

// Encoding is the name of a way to store Unicode text as bytes.
type Encoding string

// The encodings that Detect recognizes.
const (
	UTF8    Encoding = "UTF-8"
	UTF16LE Encoding = "UTF-16LE"
	UTF16BE Encoding = "UTF-16BE"
	UTF32LE Encoding = "UTF-32LE"
	UTF32BE Encoding = "UTF-32BE"
)

// headBytes is how many bytes Detect looks at.
const headBytes = 4

// Detect returns the encoding of a text that begins with head, and the length of its byte order mark. It
// looks at four bytes. Without a mark, it recognizes a text that begins with an ASCII character by the zero
// bytes of that character, which no text in UTF-8 has.
func Detect(head []byte) (encoding Encoding, mark int) {
	// UTF-32 comes first, because its little-endian form begins as that of UTF-16.
	for _, e := range [...]Encoding{UTF32LE, UTF32BE, UTF16LE, UTF16BE} {
		if len(head) < e.unitBytes() {
			continue
		}
		switch first := e.unit(head); {
		case first == byteOrderMark:
			return e, e.unitBytes()
		case first >= ' ' && first <= '~', first == '\t', first == '\n', first == '\r':
			return e, 0
		}
	}
	if bytes.HasPrefix(head, []byte(string(byteOrderMark))) {
		return UTF8, len(string(byteOrderMark))
	}
	return UTF8, 0
}

const byteOrderMark = '\ufeff'

// unitBytes returns the size of a code unit of UTF-16 or UTF-32.
func (e Encoding) unitBytes() int {
	if e == UTF16LE || e == UTF16BE {
		return 2
	}
	return 4
}

// unit returns the code unit of UTF-16 or UTF-32 at the start of b.
func (e Encoding) unit(b []byte) rune {
	switch e {
	case UTF16LE:
		return rune(b[0]) | rune(b[1])<<8
	case UTF16BE:
		return rune(b[1]) | rune(b[0])<<8
	case UTF32LE:
		return rune(b[0]) | rune(b[1])<<8 | rune(b[2])<<16 | rune(b[3])<<24
	}
	return rune(b[3]) | rune(b[2])<<8 | rune(b[1])<<16 | rune(b[0])<<24
}
