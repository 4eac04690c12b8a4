package raftgroup

import "encoding/binary"

// encoder builds a body.
type encoder struct{ body []byte }

func encode(size int) *encoder {
	e := &encoder{make([]byte, 0, 1+size)}
	return e.u8(CodecVersion)
}

func (e *encoder) u8(n byte) *encoder {
	e.body = append(e.body, n)
	return e
}

func (e *encoder) u64(n uint64) *encoder {
	e.body = binary.LittleEndian.AppendUint64(e.body, n)
	return e
}

func (e *encoder) uvarint(n uint64) *encoder {
	e.body = binary.AppendUvarint(e.body, n)
	return e
}

func (e *encoder) bytes(b []byte) *encoder {
	e.uvarint(uint64(len(b)))
	e.body = append(e.body, b...)
	return e
}

// flags packs bools into a byte, the first one into the lowest bit.
func (e *encoder) flags(flags ...bool) *encoder {
	var packed byte
	for i, set := range flags {
		if set {
			packed |= 1 << i
		}
	}
	return e.u8(packed)
}

// decoder reads a body. After an error it returns zero values, and end returns the error.
type decoder struct {
	body []byte
	bad  bool
}

func decode(body []byte) *decoder {
	d := &decoder{body: body}
	if d.u8() != CodecVersion {
		d.fail()
	}
	return d
}

func (d *decoder) fail() { d.bad, d.body = true, nil }

// end returns an error if the body was malformed or has bytes left.
func (d *decoder) end() error {
	if d.bad || len(d.body) > 0 {
		return errBody
	}
	return nil
}

func (d *decoder) next(n int) []byte {
	if n > len(d.body) {
		d.fail()
		return nil
	}
	b := d.body[:n:n]
	d.body = d.body[n:]
	return b
}

func (d *decoder) u8() byte {
	if b := d.next(1); b != nil {
		return b[0]
	}
	return 0
}

func (d *decoder) u64() uint64 {
	if b := d.next(8); b != nil {
		return binary.LittleEndian.Uint64(b)
	}
	return 0
}

func (d *decoder) uvarint() uint64 {
	n, size := binary.Uvarint(d.body)
	if size <= 0 {
		d.fail()
		return 0
	}
	d.body = d.body[size:]
	return n
}

func (d *decoder) bytes() []byte {
	n := d.uvarint()
	if n > uint64(len(d.body)) {
		d.fail()
		return nil
	}
	if n == 0 {
		return nil
	}
	return d.next(int(n))
}

func flag(flags byte, bit int) bool { return flags&(1<<bit) != 0 }
