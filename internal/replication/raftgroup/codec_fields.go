package raftgroup

import "encoding/binary"

// encoder builds a body.
type encoder struct{ Body []byte }

// encode begins a body with room for some bytes.
func encode(size int) *encoder {
	e := &encoder{make([]byte, 0, 1+size)}
	return e.U8(CodecVersion)
}

// U8 appends a byte.
func (e *encoder) U8(n byte) *encoder {
	e.Body = append(e.Body, n)
	return e
}

// U64 appends a number of eight bytes.
func (e *encoder) U64(n uint64) *encoder {
	e.Body = binary.LittleEndian.AppendUint64(e.Body, n)
	return e
}

// Uvarint appends a number of variable length.
func (e *encoder) Uvarint(n uint64) *encoder {
	e.Body = binary.AppendUvarint(e.Body, n)
	return e
}

// Bytes appends a length and so many bytes.
func (e *encoder) Bytes(b []byte) *encoder {
	e.Uvarint(uint64(len(b)))
	e.Body = append(e.Body, b...)
	return e
}

// Flags packs bools into a byte, the first one into the lowest bit.
func (e *encoder) Flags(flags ...bool) *encoder {
	var packed byte
	for i, set := range flags {
		if set {
			packed |= 1 << i
		}
	}
	return e.U8(packed)
}

// decoder reads a body. After an error it returns zero values, and end returns the error.
type decoder struct {
	body []byte
	bad  bool
}

// decode begins to read a body.
func decode(body []byte) *decoder {
	d := &decoder{body: body}
	if d.U8() != CodecVersion {
		d.fail()
	}
	return d
}

func (d *decoder) fail() { d.bad, d.body = true, nil }

// End returns an error if the body was malformed or has bytes left.
func (d *decoder) End() error {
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

// U8 reads a byte.
func (d *decoder) U8() byte {
	if b := d.next(1); b != nil {
		return b[0]
	}
	return 0
}

// U64 reads a number of eight bytes.
func (d *decoder) U64() uint64 {
	if b := d.next(8); b != nil {
		return binary.LittleEndian.Uint64(b)
	}
	return 0
}

// Uvarint reads a number of variable length.
func (d *decoder) Uvarint() uint64 {
	n, size := binary.Uvarint(d.body)
	if size <= 0 {
		d.fail()
		return 0
	}
	d.body = d.body[size:]
	return n
}

// Bytes reads a length and so many bytes.
func (d *decoder) Bytes() []byte {
	n := d.Uvarint()
	if n > uint64(len(d.body)) {
		d.fail()
		return nil
	}
	if n == 0 {
		return nil
	}
	return d.next(int(n))
}

// flag reports whether a bit of some flags is set.
func flag(flags byte, bit int) bool { return flags&(1<<bit) != 0 }
