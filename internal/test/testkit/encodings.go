package testkit

import (
	"encoding/binary"
	"unicode/utf16"
)

// Encodings returns a text in each encoding that Quorate reads, by the name of the encoding: UTF-8, and with a byte
// order mark UTF-8 and UTF-16 in both byte orders.
func Encodings(text string) map[string][]byte {
	marked := "\ufeff" + text
	return map[string][]byte{
		"UTF-8":             []byte(text),
		"UTF-8 with BOM":    []byte(marked),
		"UTF-16LE with BOM": inUTF16(binary.LittleEndian, marked),
		"UTF-16BE with BOM": inUTF16(binary.BigEndian, marked),
	}
}

// RefusedEncodings returns a text that has an ASCII character in forms that Quorate must refuse, by their names. In the
// damaged forms, the damage is in the middle of the text.
func RefusedEncodings(text string) map[string][]byte {
	chars := []rune(text)
	head, tail := string(chars[:len(chars)/2]), string(chars[len(chars)/2:])
	all := map[string][]byte{
		"Latin-1":                  []byte(head + "\xe9" + tail),
		"Latin-1 after BOM":        []byte("\ufeff" + head + "\xe9" + tail),
		"UTF-8 with NUL":           []byte(head + "\x00" + tail),
		"UTF-8, and then UTF-16LE": append([]byte(head), inUTF16(binary.LittleEndian, " "+tail)...),
	}
	for name, order := range map[string]binary.AppendByteOrder{"LE": binary.LittleEndian, "BE": binary.BigEndian} {
		all["UTF-16"+name] = inUTF16(order, text)
		all["UTF-32"+name] = inUTF32(order, text)
		all["UTF-32"+name+" with BOM"] = inUTF32(order, "\ufeff"+text)
		all["UTF-16"+name+" that ends in a character"] = append(inUTF16(order, "\ufeff"+head), 'a')
		all["UTF-16"+name+" with half a surrogate pair"] = append(order.AppendUint16(inUTF16(order, "\ufeff"+head), 0xd83d), inUTF16(order, tail)...)
	}
	return all
}

func inUTF16(order binary.AppendByteOrder, text string) (content []byte) {
	for _, unit := range utf16.Encode([]rune(text)) {
		content = order.AppendUint16(content, unit)
	}
	return content
}

func inUTF32(order binary.AppendByteOrder, text string) (content []byte) {
	for _, char := range text {
		content = order.AppendUint32(content, uint32(char))
	}
	return content
}
