package sqlscript

import (
	"bytes"
	"encoding/hex"
	"fmt"
	"math"
	"reflect"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"
)

// either returns SQL that each database reads in its own way. Neither part has text of a user.
func either(sqlite, postgres string) string {
	return "/* /* */ " + sqlite + " -- */ " + postgres + "\n"
}

// storable returns a text that PostgreSQL can store. A zero byte, and a byte that is not UTF-8, become U+FFFD and their two
// hexadecimal digits, so that different keys stay different.
func storable(text string) string {
	if utf8.ValidString(text) && !strings.Contains(text, "\x00") {
		return text
	}
	var clean strings.Builder
	for len(text) > 0 {
		r, size := utf8.DecodeRuneInString(text)
		if r == 0 || r == utf8.RuneError && size == 1 {
			fmt.Fprintf(&clean, "\uFFFD%02x", text[0])
		} else {
			clean.WriteString(text[:size])
		}
		text = text[size:]
	}
	return clean.String()
}

// lineEnds has the characters that no literal may have: a shell drops a carriage return before a line feed, and on Windows its
// input ends at Ctrl-Z. The dialects share no escape, so the database puts them back with replace.
const lineEnds = "\n\r\x1a"

var escapeLineEnds = strings.NewReplacer("~", "~t", "\n", "~n", "\r", "~r", "\x1a", "~z", "'", "''")

// appendText appends an expression of type text, on one line.
func appendText(dst []byte, text string) []byte {
	text = storable(text)
	if !strings.ContainsAny(text, lineEnds) {
		return append(append(append(dst, '\''), strings.ReplaceAll(text, "'", "''")...), '\'')
	}
	// "char"(10) is a function in SQLite, and a cast in PostgreSQL.
	return fmt.Appendf(dst, `replace(replace(replace(replace('%s','~n',"char"(10)),'~r',"char"(13)),'~z',"char"(26)),'~t','~')`, escapeLineEnds.Replace(text))
}

func appendBytes(dst, content []byte) []byte {
	digits := hex.EncodeToString(content)
	return append(dst, either("x'"+digits+"'", `'\x`+digits+"'")...)
}

// appendUint appends an unsigned integer. SQLite has none from 2^63 on, and keeps their digits as text, which it sorts after all
// numbers. With 20 digits each, they are in order too.
func appendUint(dst []byte, v reflect.Value) []byte {
	if v.Uint() > math.MaxInt64 {
		return fmt.Appendf(dst, "'%020d'", v.Uint())
	}
	return strconv.AppendUint(dst, v.Uint(), 10)
}

func appendFloat(dst []byte, f float64, bits int) []byte {
	switch {
	case math.IsNaN(f):
		return append(dst, either("NULL", "'NaN'")...)
	case math.IsInf(f, 1):
		return append(dst, either("9e999", "'Infinity'")...)
	case math.IsInf(f, -1):
		return append(dst, either("-9e999", "'-Infinity'")...)
	}
	return strconv.AppendFloat(dst, f, 'g', -1, bits)
}

// appendSeconds appends a duration as an exact number of seconds.
func appendSeconds(dst []byte, d time.Duration) []byte {
	whole, fraction := d/time.Second, d%time.Second
	if d < 0 {
		dst, whole, fraction = append(dst, '-'), -whole, -fraction
	}
	dst = strconv.AppendInt(dst, int64(whole), 10)
	if fraction == 0 {
		return dst
	}
	return bytes.TrimRight(fmt.Appendf(dst, ".%09d", int64(fraction)), "0")
}

// timeText returns a time in UTC, as the functions of SQLite write it. The order of these texts is that of their times.
func timeText(t time.Time) string {
	switch t = t.UTC(); {
	case t.Year() < 1:
		return "-infinity"
	case t.Year() > 9999:
		return "infinity"
	}
	return t.Format("2006-01-02 15:04:05.999999999")
}
