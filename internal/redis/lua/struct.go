package lua

import (
	"encoding/binary"
	"math"
	"math/bits"
	"strings"

	"github.com/yuin/gopher-lua"
)

// structLibrary returns the members of the table struct, which converts between values and binary formats.
//
//	> < !n    big-endian, little-endian (default); alignment to n bytes at most, 1 by default
//	b h i l   signed integers of 1, 2, 4 and 8 bytes, in upper case unsigned; in and In have n, T has 8
//	f d       numbers of 4 and 8 bytes
//	cn s x    a text of n bytes, one that a zero byte ends, and a byte of padding
func structLibrary(l *lua.LState) library {
	return functions(l, map[string]lua.LGFunction{"pack": structPack, "unpack": structUnpack, "size": structSize})
}

// structFormat reads the options of a format.
type structFormat struct {
	state *lua.LState
	left  string
	big   bool
	align int
	// position is the number of bytes so far.
	position int
}

func newStructFormat(l *lua.LState) *structFormat {
	text, _, _ := strings.Cut(textArgument(l, 1), "\x00")
	return &structFormat{state: l, left: text, align: 1}
}

// next returns the next option with a value, its size, which is 0 for s and c0, and the padding before it.
func (f *structFormat) next() (option byte, size, padding int, ok bool) {
	for len(f.left) > 0 {
		option, f.left = f.left[0], f.left[1:]
		switch option {
		case ' ':
			continue
		case '<', '>':
			f.big = option == '>'
			continue
		case '!':
			if f.align = f.number(8); f.align == 0 || bits.OnesCount(uint(f.align)) != 1 {
				raise(f.state, "alignment %d is not a power of 2", f.align)
			}
			continue
		case 'b', 'B', 'x':
			size = 1
		case 'h', 'H':
			size = 2
		case 'f':
			size = 4
		case 'l', 'L', 'T', 'd':
			size = 8
		case 'i', 'I':
			if size = f.number(4); size > 32 {
				raise(f.state, "integral size %d is larger than limit of %d", size, 32)
			}
		case 'c':
			return option, f.number(1), 0, true
		case 's':
			return option, 0, 0, true
		default:
			argError(f.state, 1, "invalid format option '"+string(rune(option))+"'")
		}
		if to := min(size, f.align); to > 0 {
			padding = (to - f.position&(to-1)) & (to - 1)
		}
		return option, size, padding, true
	}
	return 0, 0, 0, false
}

// number returns the number after an option.
func (f *structFormat) number(otherwise int) int {
	digits := len(f.left) - len(strings.TrimLeft(f.left, "0123456789"))
	if digits == 0 {
		return otherwise
	}
	n := 0
	for _, digit := range []byte(f.left[:digits]) {
		if n = 10*n + int(digit-'0'); n > math.MaxInt32 {
			raise(f.state, "integral size overflow")
		}
	}
	f.left = f.left[digits:]
	return n
}

// order returns little-endian bytes in the order of the format.
func (f *structFormat) order(b []byte) []byte {
	if !f.big {
		return b
	}
	turned := make([]byte, len(b))
	for i := range b {
		turned[len(b)-1-i] = b[i]
	}
	return turned
}

// structPack is struct.pack(format, value, …).
func structPack(l *lua.LState) int {
	var packed []byte
	f, arg := newStructFormat(l), 1
	for option, size, padding, ok := f.next(); ok; option, size, padding, ok = f.next() {
		packed = append(packed, make([]byte, padding)...)
		if option != 'x' {
			arg++
		}
		switch option {
		case 'x':
			packed = append(packed, 0)
		case 'f':
			packed = append(packed, f.order(binary.LittleEndian.AppendUint32(nil, math.Float32bits(float32(numberArgument(l, arg)))))...)
		case 'd':
			packed = append(packed, f.order(binary.LittleEndian.AppendUint64(nil, math.Float64bits(float64(numberArgument(l, arg)))))...)
		case 'c', 's':
			text := textArgument(l, arg)
			if size == 0 {
				size = len(text)
			} else if size > len(text) {
				argError(l, arg+1, "string too short")
			}
			packed = append(packed, text[:size]...)
			if option == 's' {
				packed = append(packed, 0)
			}
		default:
			n := float64(numberArgument(l, arg))
			low := uint64(int64(n))
			switch {
			case n >= 1<<64:
				low = 0
			case n >= 1<<63:
				low = uint64(n)
			}
			number := make([]byte, 32)
			binary.LittleEndian.PutUint64(number, low)
			packed = append(packed, f.order(number[:size])...)
		}
		tooLong(l, len(packed))
		f.position = len(packed)
	}
	return push(l, lua.LString(packed))
}

// structUnpack is struct.unpack(format, text [, position]). It returns the values and the next position.
func structUnpack(l *lua.LState) int {
	f, data := newStructFormat(l), textArgument(l, 2)
	f.position = int(optNumber(l, 3, 1)) - 1
	switch {
	case f.position == -1:
		argError(l, 3, "offset must be 1 or greater")
	case f.left != "" && (f.position < 0 || f.position > len(data)):
		argError(l, 2, "data string too short")
	}
	var list []lua.LValue
	for option, size, padding, ok := f.next(); ok; option, size, padding, ok = f.next() {
		f.position += padding
		if f.position > len(data) {
			argError(l, 2, "data string too short")
		}
		if option == 'c' && size == 0 {
			last, isNumber := lua.LNumber(0), false
			if len(list) > 0 {
				last, isNumber = list[len(list)-1].(lua.LNumber)
			}
			if !isNumber {
				raise(l, "format 'c0' needs a previous size")
			}
			size, list = int(last), list[:len(list)-1]
		}
		if size < 0 || size > len(data) || f.position > len(data)-size {
			argError(l, 2, "data string too short")
		}
		if option == 's' {
			if size = strings.IndexByte(data[f.position:], 0) + 1; size == 0 {
				raise(l, "unfinished string in data")
			}
		}
		if option != 'x' {
			list = append(list, f.value(option, data[f.position:f.position+size]))
		}
		if len(list) > registryMax/2 {
			raise(l, "too many results")
		}
		f.position += size
	}
	for _, v := range list {
		l.Push(v)
	}
	l.Push(lua.LNumber(f.position + 1))
	return len(list) + 1
}

// value returns the value of an option from its bytes.
func (f *structFormat) value(option byte, data string) lua.LValue {
	switch option {
	case 'c':
		return lua.LString(data)
	case 's':
		return lua.LString(data[:len(data)-1])
	}
	number := append(f.order([]byte(data)), make([]byte, 8)...)
	low := binary.LittleEndian.Uint64(number)
	switch {
	case option == 'f':
		return lua.LNumber(math.Float32frombits(uint32(low)))
	case option == 'd':
		return lua.LNumber(math.Float64frombits(low))
	case 'a' <= option && option <= 'z':
		unused := 64 - 8*min(len(data), 8)
		return lua.LNumber(int64(low<<unused) >> unused)
	}
	return lua.LNumber(low)
}

// structSize is struct.size(format).
func structSize(l *lua.LState) int {
	f := newStructFormat(l)
	for option, size, padding, ok := f.next(); ok; option, size, padding, ok = f.next() {
		if size == 0 && option == 's' {
			argError(l, 1, "option 's' has no fixed size")
		} else if size == 0 && option == 'c' {
			argError(l, 1, "option 'c0' has no fixed size")
		}
		f.position += padding + size
	}
	return push(l, lua.LNumber(f.position))
}
