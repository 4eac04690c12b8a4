// Package jsonwire parses and writes the JSON of arguments and results.
//
// It either preserves text exactly or refuses it. Unlike encoding/json, it returns an error for
// duplicate fields, unpaired surrogates and bytes that are not UTF-8. It does not know which fields
// exist.
package jsonwire

import (
	"bytes"
	"encoding/base64"
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"unicode/utf16"
	"unicode/utf8"
)

// Names returns the names in a valid JSON object, in their order.
func Names(object []byte) (names []string) {
	decoder := json.NewDecoder(bytes.NewReader(object))
	_, err := decoder.Token() // the brace
	for err == nil && decoder.More() {
		var token json.Token
		token, err = decoder.Token()
		if name, ok := token.(string); ok {
			names = append(names, name)
			err = decoder.Decode(new(json.RawMessage))
		}
	}
	return names
}

// Bytes parses a JSON string or {"base64":"…"}. wanted is what the error expects instead.
func Bytes(raw json.RawMessage, wanted string) (string, error) {
	if len(raw) > 0 && raw[0] == '"' {
		return Text(raw)
	}
	fields, err := Object(raw)
	encoded, ok := fields["base64"]
	if err != nil || !ok || len(fields) != 1 || encoded[0] != '"' {
		return "", fmt.Errorf("is %s, not %s", Describe(raw), wanted)
	}
	text, err := Text(encoded)
	if err != nil {
		return "", err
	}
	decoded, err := base64.StdEncoding.Strict().DecodeString(text)
	if err != nil {
		return "", errors.New("is not valid base64")
	}
	return string(decoded), nil
}

// Text parses a JSON string. It refuses an unpaired surrogate, which encoding/json replaces
// silently: two different keys would become one.
func Text(raw json.RawMessage) (string, error) {
	end, escaped := stringEnd(raw, 0)
	switch {
	case byteAt(raw, 0) != '"' || end != len(raw):
		return "", errors.New("is not a JSON string in UTF-8")
	case !escaped:
		return string(raw[1 : end-1]), nil
	}
	text, err := unescape(raw)
	return string(text), err
}

const (
	// shortEscapes may follow a backslash. Each stands for the byte at its position in shortEscaped.
	shortEscapes, shortEscaped = `"\/bfnrt`, "\"\\/\b\f\n\r\t"
	unitEscapeBytes            = len(`\uD800`)
)

// unescape returns the content of a valid JSON string.
func unescape(raw []byte) ([]byte, error) {
	rest := raw[1 : len(raw)-1]
	content := make([]byte, 0, len(rest))
	for {
		at := bytes.IndexByte(rest, '\\')
		if at < 0 {
			return append(content, rest...), nil
		}
		content, rest = append(content, rest[:at]...), rest[at:]
		r := codeUnit(rest)
		if r < 0 {
			content, rest = append(content, shortEscaped[strings.IndexByte(shortEscapes, rest[1])]), rest[2:]
			continue
		}
		rest = rest[unitEscapeBytes:]
		if utf16.IsSurrogate(r) {
			if r = utf16.DecodeRune(r, codeUnit(rest)); r == utf8.RuneError {
				return nil, errors.New("contains an unpaired surrogate, which is not a valid character")
			}
			rest = rest[unitEscapeBytes:]
		}
		content = utf8.AppendRune(content, r)
	}
}

// codeUnit returns the code unit of a \uXXXX escape at the start of text, or -1.
func codeUnit(text []byte) rune {
	if len(text) < unitEscapeBytes || text[0] != '\\' || text[1] != 'u' {
		return -1
	}
	var unit [2]byte
	if _, err := hex.Decode(unit[:], text[2:unitEscapeBytes]); err != nil {
		return -1
	}
	return rune(unit[0])<<8 | rune(unit[1])
}

// IsNumber reports whether a JSON value is a number. It checks only the first byte.
func IsNumber(raw []byte) bool {
	return len(raw) > 0 && (raw[0] == '-' || raw[0] >= '0' && raw[0] <= '9')
}

// Describe names the kind of a JSON value for error messages.
func Describe(raw json.RawMessage) string {
	switch {
	case len(raw) == 0:
		return "nothing"
	case raw[0] == '"':
		return "a string"
	case raw[0] == '{':
		return "an object"
	case raw[0] == '[':
		return "a list"
	case raw[0] == 't' || raw[0] == 'f':
		return "a bool"
	case raw[0] == 'n':
		return "null"
	}
	return "the number " + string(raw[:min(len(raw), 40)])
}

// AppendQuoted appends text as a JSON string. It replaces bytes that are not UTF-8.
func AppendQuoted(dst []byte, text string) []byte {
	dst, _ = AppendIfText(dst, strings.ToValidUTF8(text, "\uFFFD"))
	return dst
}

// AppendIfText appends bytes as a JSON string if they are valid UTF-8, and reports whether they are. It escapes what
// encoding/json does, apart from HTML.
func AppendIfText(dst []byte, text string) (_ []byte, isText bool) {
	began := len(dst)
	dst = append(dst, '"')
	copied := 0 // dst has the text before this offset
	for i := 0; i < len(text); {
		if isPlain[text[i]] {
			i += plainBytes(text[i:])
			continue
		}
		r, size := utf8.DecodeRuneInString(text[i:])
		if r == utf8.RuneError && size == 1 {
			return dst[:began], false
		}
		// JavaScript before 2019 takes the two separators for ends of a line.
		if r < utf8.RuneSelf || r == '\u2028' || r == '\u2029' {
			dst = appendEscape(append(dst, text[copied:i]...), r)
			copied = i + size
		}
		i += size
	}
	dst = append(dst, text[copied:]...)
	return append(dst, '"'), true
}

// plainBytes returns how many bytes at the start of a text are plain: see isPlain.
func plainBytes(text string) int {
	const ones, highBits = 0x0101010101010101, 0x8080808080808080
	rest := text
	for ; len(rest) >= 8; rest = rest[8:] {
		// In each of the four terms, the first byte that it looks for gets its high bit. No byte borrows from the next unless it is one
		// of those, so a word of plain bytes gets none.
		word := binary.LittleEndian.Uint64([]byte(rest[:8]))
		control, quote, backslash := word-ones*' ', (word^ones*'"')-ones, (word^ones*'\\')-ones
		if (word|control|quote|backslash)&highBits != 0 {
			break
		}
	}
	count := len(text) - len(rest)
	for count < len(text) && isPlain[text[count]] {
		count++
	}
	return count
}

func appendEscape(dst []byte, r rune) []byte {
	if at := strings.IndexRune(shortEscaped, r); at >= 0 {
		return append(dst, '\\', shortEscapes[at])
	}
	return hex.AppendEncode(append(dst, `\u`...), []byte{byte(r >> 8), byte(r)})
}
