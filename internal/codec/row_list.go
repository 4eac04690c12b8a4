package codec

import (
	"encoding/binary"

	"github.com/quorate/quorate/values"
)

// These functions let a row that is one Value be searched and changed without decoding all of it. Such a row is a
// head, followed by the elements of a list or the bytes of a text.

// HeadBytesMax is the maximum size of a head.
const HeadBytesMax = 2 + binary.MaxVarintLen64

// AppendHead appends the head of a row that is a list of n elements, or a text of n bytes.
func AppendHead(dst []byte, kind values.Kind, n int) []byte {
	return binary.AppendUvarint(append(dst, RowVersion, byte(kind)), uint64(n))
}

// CutHead is the reverse of AppendHead. The kind is None if the row is damaged; otherwise n is at most len(rest).
func CutHead(row []byte) (kind values.Kind, n int, rest []byte) {
	r := Reader{bytes: row}
	r.version()
	kind, n = values.Kind(r.byte()), r.count()
	if r.err != nil {
		return values.KindNone, 0, nil
	}
	return kind, n, r.bytes
}

// AppendElements appends values as elements of a list.
func AppendElements(dst []byte, list ...values.Value) []byte {
	for i := range list {
		dst = appendValue(dst, &list[i], valueDepthMax-1)
	}
	return dst
}

// AppendEnds appends where in b each group of width elements ends. It returns false if one is damaged or incomplete.
func AppendEnds(ends []int32, b []byte, width int) (_ []int32, ok bool) {
	for at := 0; at < len(b); {
		for range width {
			var kind values.Kind
			var next byte
			if at+1 < len(b) {
				kind, next = values.Kind(b[at]), b[at+1]
			}
			// The usual elements are measured without a call.
			switch {
			case kind == values.KindBytes && next < 0x80:
				at += 2 + int(next)
			case kind == values.KindFloat:
				at += 1 + 8
			case kind == values.KindBool && next <= 1, kind == values.KindInt && next < 0x80:
				at += 2
			default:
				at += elementBytes(b[at:])
			}
			if at > len(b) {
				return nil, false
			}
		}
		ends = append(ends, int32(at))
	}
	return ends, true
}

// elementBytes returns the size of the first element of b, which is more than len(b) if it is damaged.
func elementBytes(b []byte) int {
	if len(b) > 0 && values.Kind(b[0]) == values.KindInt {
		if _, size := binary.Uvarint(b[1:]); size > 0 {
			return 1 + size
		}
	}
	r := Reader{bytes: b}
	r.value(valueDepthMax - 1)
	if r.err != nil {
		return len(b) + 1
	}
	return len(b) - len(r.bytes)
}

// CutElement decodes the first of some elements that AppendEnds has accepted. A text shares the memory of b.
func CutElement(b []byte) (element values.Value, rest []byte) {
	r := Reader{bytes: b}
	element = r.value(valueDepthMax - 1)
	return element, r.bytes
}

// DecodeElements appends all elements of b to a list, as CutElement returns them.
func DecodeElements(list []values.Value, b []byte) []values.Value {
	for r := (Reader{bytes: b}); len(r.bytes) > 0; {
		list = append(list, r.value(valueDepthMax-1))
	}
	return list
}
