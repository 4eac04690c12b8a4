package testkit

import (
	"encoding/binary"
	"unicode/utf16"
)

// Encodings returns a text as editors and shells save it, by the name of the encoding: UTF-8, UTF-16 and UTF-32,
// in both byte orders, with and without a byte order mark.
func Encodings(text string) map[string][]byte {
	all := make(map[string][]byte)
	for suffix, text := range map[string]string{"": text, " with BOM": "\ufeff" + text} {
		all["UTF-8"+suffix] = []byte(text)
		for name, order := range map[string]binary.AppendByteOrder{"LE": binary.LittleEndian, "BE": binary.BigEndian} {
			var narrow, wide []byte
			for _, unit := range utf16.Encode([]rune(text)) {
				narrow = order.AppendUint16(narrow, unit)
			}
			for _, char := range text {
				wide = order.AppendUint32(wide, uint32(char))
			}
			all["UTF-16"+name+suffix] = narrow
			all["UTF-32"+name+suffix] = wide
		}
	}
	return all
}
