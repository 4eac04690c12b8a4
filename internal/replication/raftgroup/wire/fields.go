package wire

import "encoding/binary"

// Encoder builds a body.
type Encoder struct{ Body []byte }

// Encode begins a body with room for some bytes.
func Encode(size int) *Encoder {
	e := &Encoder{make([]byte, 0, 1+size)}
	return e.U8(Version)
}

// U8 appends a byte.
func (e *Encoder) U8(n byte) *Encoder {
	e.Body = append(e.Body, n)
	return e
}

// U64 appends a number of eight bytes.
func (e *Encoder) U64(n uint64) *Encoder {
	e.Body = binary.LittleEndian.AppendUint64(e.Body, n)
	return e
}

// Uvarint appends a number of variable length.
func (e *Encoder) Uvarint(n uint64) *Encoder {
	e.Body = binary.AppendUvarint(e.Body, n)
	return e
}

// Bytes appends a length and so many bytes.
func (e *Encoder) Bytes(b []byte) *Encoder {
	e.Uvarint(uint64(len(b)))
	e.Body = append(e.Body, b...)
	return e
}

// Flags packs bools into a byte, the first one into the lowest bit.
func (e *Encoder) Flags(flags ...bool) *Encoder {
	var packed byte
	for i, set := range flags {
		if set {
			packed |= 1 << i
		}
	}
	return e.U8(packed)
}

// Decoder reads a body. After an error it returns zero values, and End returns the error.
type Decoder struct {
	body []byte
	bad  bool
}

// Decode begins to read a body.
func Decode(body []byte) *Decoder {
	d := &Decoder{body: body}
	if d.U8() != Version {
		d.fail()
	}
	return d
}

func (d *Decoder) fail() { d.bad, d.body = true, nil }

// End returns an error if the body was malformed or has bytes left.
func (d *Decoder) End() error {
	if d.bad || len(d.body) > 0 {
		return ErrBody
	}
	return nil
}

func (d *Decoder) next(n int) []byte {
	if n > len(d.body) {
		d.fail()
		return nil
	}
	b := d.body[:n:n]
	d.body = d.body[n:]
	return b
}

// U8 reads a byte.
func (d *Decoder) U8() byte {
	if b := d.next(1); b != nil {
		return b[0]
	}
	return 0
}

// U64 reads a number of eight bytes.
func (d *Decoder) U64() uint64 {
	if b := d.next(8); b != nil {
		return binary.LittleEndian.Uint64(b)
	}
	return 0
}

// Uvarint reads a number of variable length.
func (d *Decoder) Uvarint() uint64 {
	n, size := binary.Uvarint(d.body)
	if size <= 0 {
		d.fail()
		return 0
	}
	d.body = d.body[size:]
	return n
}

// Bytes reads a length and so many bytes.
func (d *Decoder) Bytes() []byte {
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

// Flag reports whether a bit of some flags is set.
func Flag(flags byte, bit int) bool { return flags&(1<<bit) != 0 }
