package lua

import (
	"encoding/binary"
	"math"

	"github.com/yuin/gopher-lua"
)

// msgpackDepthMax bounds nested tables, as in Redis. Deeper ones become nil.
const msgpackDepthMax = 16

// msgpackLibrary returns the members of the table cmsgpack: MessagePack as Redis encodes it.
func msgpackLibrary(l *lua.LState) library {
	return functions(l, map[string]lua.LGFunction{
		"pack": func(l *lua.LState) int {
			if l.GetTop() == 0 {
				argError(l, 0, "MessagePack pack needs input.")
			}
			e := msgpackEncoder{state: l}
			for i := range l.GetTop() {
				e.value(l.Get(i+1), 0)
			}
			return push(l, lua.LString(e.bytes))
		},
		"unpack": func(l *lua.LState) int { return unpackValues(l, textArgument(l, 1), 0, 0) },
		"unpack_one": func(l *lua.LState) int {
			return unpackValues(l, textArgument(l, 1), 1, int(optNumber(l, 2, 0)))
		},
		"unpack_limit": func(l *lua.LState) int {
			return unpackValues(l, textArgument(l, 1), int(numberArgument(l, 2)), int(optNumber(l, 3, 0)))
		},
	})
}

// optNumber is checkNumber with a default.
func optNumber(l *lua.LState, i int, otherwise lua.LNumber) lua.LNumber {
	if l.Get(i) == lua.LNil {
		return otherwise
	}
	return numberArgument(l, i)
}

type msgpackEncoder struct {
	state *lua.LState
	bytes []byte
}

func (e *msgpackEncoder) value(v lua.LValue, depth int) {
	if len(e.bytes) > stringBytesMax {
		tooLong(e.state, len(e.bytes)) // a table may contain another one many times
	}
	switch v := v.(type) {
	case lua.LString:
		e.head(len(v), 32, 0xa0, 0xd9, 0xda)
		e.bytes = append(e.bytes, v...)
	case lua.LNumber:
		e.number(float64(v))
	case lua.LBool:
		e.bytes = append(e.bytes, 0xc2)
		if v {
			e.bytes[len(e.bytes)-1]++
		}
	case *lua.LTable:
		if depth < msgpackDepthMax {
			e.table(v, depth)
			return
		}
		e.bytes = append(e.bytes, 0xc0)
	default:
		e.bytes = append(e.bytes, 0xc0)
	}
}

// head appends a length: together with the type if it is small, or after the type for 8 bits, if there is
// one, or that for 16 bits. The type for 32 bits follows that.
func (e *msgpackEncoder) head(n, small int, short, with8, with16 byte) {
	switch {
	case n < small:
		e.bytes = append(e.bytes, short|byte(n))
	case n <= math.MaxUint8 && with8 != 0:
		e.bytes = append(e.bytes, with8, byte(n))
	case n <= math.MaxUint16:
		e.bytes = binary.BigEndian.AppendUint16(append(e.bytes, with16), uint16(n))
	default:
		e.bytes = binary.BigEndian.AppendUint32(append(e.bytes, with16+1), uint32(n))
	}
}

func (e *msgpackEncoder) number(f float64) {
	switch n := int64(f); {
	case float64(n) == f && f < 1<<63:
		e.integer(n)
	case float64(float32(f)) == f:
		e.bytes = binary.BigEndian.AppendUint32(append(e.bytes, 0xca), math.Float32bits(float32(f)))
	default:
		e.bytes = binary.BigEndian.AppendUint64(append(e.bytes, 0xcb), math.Float64bits(f))
	}
}

// integer appends an integer in the fewest bytes.
func (e *msgpackEncoder) integer(n int64) {
	signed, most := byte(0xd0), ^n // the types of signed integers; their largest absolute value
	if n >= 0 {
		signed, most = 0xcc, n>>1
	}
	switch {
	case -32 <= n && n < 128:
		e.bytes = append(e.bytes, byte(n))
	case most <= math.MaxInt8:
		e.bytes = append(e.bytes, signed, byte(n))
	case most <= math.MaxInt16:
		e.bytes = binary.BigEndian.AppendUint16(append(e.bytes, signed+1), uint16(n))
	case most <= math.MaxInt32:
		e.bytes = binary.BigEndian.AppendUint32(append(e.bytes, signed+2), uint32(n))
	default:
		e.bytes = binary.BigEndian.AppendUint64(append(e.bytes, signed+3), uint64(n))
	}
}

// table appends a table as an array if its keys are 1 to its length, and else as a map.
func (e *msgpackEncoder) table(t *lua.LTable, depth int) {
	longest, count, isArray := 0.0, 0, true
	each(t, func(key, _ lua.LValue) {
		n, ok := key.(lua.LNumber)
		isArray = isArray && ok && n > 0 && float64(n) == math.Floor(float64(n))
		longest, count = max(longest, float64(n)), count+1
	})
	if isArray && longest == float64(count) {
		e.head(count, 16, 0x90, 0, 0xdc)
		for i := range count {
			e.value(t.RawGetInt(i+1), depth+1)
		}
		return
	}
	e.head(count, 16, 0x80, 0, 0xde)
	each(t, func(key, v lua.LValue) {
		e.value(key, depth+1)
		e.value(v, depth+1)
	})
}

// unpackValues pushes up to limit values from an offset on, after the offset of the next one or -1. With
// neither it pushes all values.
func unpackValues(l *lua.LState, data string, limit, offset int) int {
	switch {
	case offset < 0 || limit < 0:
		raise(l, "Invalid request to unpack with offset of %d and limit of %d.", offset, len(data))
	case offset > len(data):
		raise(l, "Start offset %d greater than input length %d.", offset, len(data))
	}
	runOf(l).allocated += indexBytes * len(data) // an element takes a byte at least
	all := limit == 0 && offset == 0
	d := msgpackDecoder{state: l, left: data[offset:]}
	var list []lua.LValue
	for len(d.left) > 0 && (all || len(list) < limit) {
		if len(list) == registryMax/2 {
			raise(l, "too many return values at once; use unpack_one or unpack_limit instead.")
		}
		list = append(list, d.value(0))
	}
	if !all {
		next := len(data) - len(d.left)
		if len(d.left) == 0 {
			next = -1
		}
		l.Push(lua.LNumber(next))
	}
	for _, v := range list {
		l.Push(v)
	}
	if all {
		return len(list)
	}
	return len(list) + 1
}

type msgpackDecoder struct {
	state *lua.LState
	left  string
}

// take returns the next n bytes.
func (d *msgpackDecoder) take(n int) string {
	if n > len(d.left) {
		raise(d.state, "Missing bytes in input.")
	}
	taken := d.left[:n]
	d.left = d.left[n:]
	return taken
}

// uint returns an integer of 1, 2, 4 or 8 bytes.
func (d *msgpackDecoder) uint(bytes int) (n uint64) {
	for _, b := range []byte(d.take(bytes)) {
		n = n<<8 | uint64(b)
	}
	return n
}

func (d *msgpackDecoder) value(depth int) lua.LValue {
	if depth > jsonDepthMax {
		raise(d.state, "Bad data format in input.")
	}
	switch kind := d.take(1)[0]; {
	case kind < 0x80:
		return lua.LNumber(kind)
	case kind < 0x90:
		return d.table(2*int(kind&0xf), true, depth)
	case kind < 0xa0:
		return d.table(int(kind&0xf), false, depth)
	case kind < 0xc0:
		return lua.LString(d.take(int(kind & 0x1f)))
	case kind >= 0xe0:
		return lua.LNumber(int8(kind))
	case kind == 0xc0:
		return lua.LNil
	case kind == 0xc2 || kind == 0xc3:
		return lua.LBool(kind == 0xc3)
	case kind == 0xca:
		return lua.LNumber(math.Float32frombits(uint32(d.uint(4))))
	case kind == 0xcb:
		return lua.LNumber(math.Float64frombits(d.uint(8)))
	case 0xcc <= kind && kind <= 0xcf:
		return lua.LNumber(d.uint(1 << (kind - 0xcc)))
	case 0xd0 <= kind && kind <= 0xd3:
		unused := 64 - 8<<(kind-0xd0)
		return lua.LNumber(int64(d.uint(1<<(kind-0xd0))<<unused) >> unused)
	case 0xd9 <= kind && kind <= 0xdb:
		return lua.LString(d.take(int(d.uint(1 << (kind - 0xd9)))))
	case kind == 0xdc || kind == 0xdd:
		return d.table(int(d.uint(2<<(kind-0xdc))), false, depth)
	case kind == 0xde || kind == 0xdf:
		return d.table(2*int(d.uint(2<<(kind-0xde))), true, depth)
	}
	raise(d.state, "Bad data format in input.")
	return nil
}

// table returns a table of n values, which are keys and values if it is a map.
func (d *msgpackDecoder) table(n int, isMap bool, depth int) lua.LValue {
	t := d.state.NewTable()
	for i := 1; i <= n; i++ {
		v := d.value(depth + 1)
		if !isMap && i > indexMax {
			checkIndex(d.state, lua.LNumber(i))
		}
		if !isMap {
			t.RawSetInt(i, v)
			continue
		}
		i++
		if key, isNumber := v.(lua.LNumber); v == lua.LNil || isNumber && math.IsNaN(float64(key)) {
			raise(d.state, "Bad data format in input.")
		}
		checkIndex(d.state, v)
		t.RawSet(v, d.value(depth+1))
	}
	return t
}
