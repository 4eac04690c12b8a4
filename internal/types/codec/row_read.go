package codec

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"math"
	"reflect"
	"time"
	"unsafe"

	"github.com/quorate/quorate/internal/types/gotype"
	"github.com/quorate/quorate/values"
)

// read decodes fields into the struct at an address until the bytes end. It leaves unknown fields.
func (f Row) read(r *Reader, to unsafe.Pointer) {
	for i := range f {
		if r.left() == 0 {
			f[i:].makeMaps(to)
			return
		}
		field := &f[i]
		field.read(r, unsafe.Add(to, field.offset))
		if r.err != nil {
			if field.name != "" {
				r.err = fmt.Errorf("field %s: %w", field.name, r.err)
			}
			return
		}
	}
}

// read decodes a value into the variable at an address, which is zero.
func (p *plan) read(r *Reader, to unsafe.Pointer) {
	switch p.class {
	case gotype.Bool:
		*(*bool)(to) = r.flag()
	case gotype.Int, gotype.Duration:
		if !p.storeInt(to, r.varint()) {
			r.fail(errRowRange)
		}
	case gotype.Uint:
		if !p.storeUint(to, r.uvarint()) {
			r.fail(errRowRange)
		}
	case gotype.Float:
		if p.size == 8 {
			*(*float64)(to) = r.float()
		} else if b := r.take(4); len(b) == 4 {
			*(*float32)(to) = math.Float32frombits(binary.LittleEndian.Uint32(b))
		}
	case gotype.String:
		*(*string)(to) = r.string(p.textFollows)
	case gotype.Bytes:
		*(*[]byte)(to) = clone(r.text())
	case gotype.ByteArray:
		copy(p.bytesAt(to), r.take(uint64(p.size)))
	case gotype.Time:
		seconds, nanos := r.varint(), r.uvarint()
		if nanos >= uint64(time.Second) {
			r.fail(errRowRange)
		}
		*(*time.Time)(to) = timeFrom(seconds, nanos)
	case gotype.Value:
		*(*values.Value)(to) = r.value(valueDepthMax)
	case gotype.Struct:
		p.readStruct(r, to)
	case gotype.Pointer:
		p.readPointer(r, to)
	case gotype.Array:
		p.element.readElements(r, to, 0, p.length)
	case gotype.Slice:
		p.readSlice(r, to)
	case gotype.Map:
		p.readMap(r, to)
	case gotype.Adapted:
		p.readAdapted(r, to)
	}
}

func (p *plan) readStruct(r *Reader, to unsafe.Pointer) {
	length := len(r.text())
	end := len(r.bytes)
	r.bytes, r.at = r.bytes[:r.at], r.at-length
	p.fields.read(r, to)
	if r.left() > 0 {
		r.fail(ErrNewer)
	}
	if r.err == nil {
		r.bytes = r.bytes[:end]
	}
}

func (p *plan) readPointer(r *Reader, to unsafe.Pointer) {
	if !r.flag() {
		return
	}
	target := reflect.New(p.element.typ).UnsafePointer()
	p.element.read(r, target)
	*(*unsafe.Pointer)(to) = target
}

// readElements decodes the elements of an array from one index up to another.
func (p *plan) readElements(r *Reader, first unsafe.Pointer, from, end int) {
	for i := from; i < end && r.err == nil; i++ {
		p.read(r, p.index(first, i))
	}
}

// trustedBytesMax is the most memory that is allocated for a list or map only because a row claims its length. More is
// allocated as the elements prove to be there.
const trustedBytesMax = 32 << 10

// trustedCount returns for how many of n elements of a size memory may be allocated before any is read.
func trustedCount(n int, size uintptr) int {
	if uint64(n)*uint64(size) <= trustedBytesMax && n <= trustedBytesMax { // the usual case needs no division
		return n
	}
	return min(n, max(1, int(trustedBytesMax/max(size, 1))))
}

var byteStringsType = reflect.TypeFor[[][]byte]()

func (p *plan) readSlice(r *Reader, to unsafe.Pointer) {
	n := r.count()
	if n == 0 {
		return
	}
	if p.typ == byteStringsType {
		*(*[][]byte)(to) = r.byteStrings(n)
		return
	}
	list := p.at(to)
	for done := 0; done < n && r.err == nil; {
		more := max(trustedCount(n-done, p.element.size), min(n-done, done))
		list.Grow(more)
		list.SetLen(done + more)
		first, end := sliceAt(to)
		p.element.readElements(r, first, done, end)
		done = end
	}
}

// byteStrings reads the n elements of a [][]byte, such as the arguments of a Redis command, with two allocations.
func (r *Reader) byteStrings(n int) [][]byte {
	from := r.at
	for i := 0; i < n && r.err == nil; i++ {
		r.text()
	}
	if r.err != nil {
		return nil
	}
	copied, list := Reader{bytes: clone(r.bytes[from:r.at])}, make([][]byte, n)
	for i := range list {
		if text := copied.text(); len(text) > 0 {
			list[i] = text[:len(text):len(text)]
		}
	}
	return list
}

// readMap decodes a map. An empty one is never read as nil, so that a command can assign to it.
func (p *plan) readMap(r *Reader, to unsafe.Pointer) {
	n, entries := r.count(), p.entries
	made := reflect.MakeMapWithSize(p.typ, trustedCount(n, entries.key.size+p.element.size+1))
	p.at(to).Set(made)
	if n == 0 {
		return
	}
	e := entries.take()
	defer entries.release(e)
	var lastBytes []byte
	for i := 0; i < n && r.err == nil; i++ {
		keyStart := r.at
		entries.key.read(r, e.keyAt)
		if r.err != nil {
			return
		}
		keyBytes := r.bytes[keyStart:r.at]
		if i > 0 && !entries.ascend(e, lastBytes, keyBytes) {
			r.fail(errRowOrder)
			return
		}
		p.element.read(r, e.elementAt)
		made.SetMapIndex(e.key, e.element)

		lastBytes = keyBytes
		e.lastKey.Set(e.key)
		e.key.SetZero()
		e.element.SetZero()
	}
}

// ascend reports whether the key of an entry comes after the last key. It also takes the encodings of both.
func (p *entryPlan) ascend(e *entry, lastBytes, keyBytes []byte) bool {
	if p.byBytes {
		return bytes.Compare(lastBytes, keyBytes) < 0
	}
	return gotype.CompareKeys(e.lastKey, e.key) < 0
}

func (p *plan) readAdapted(r *Reader, to unsafe.Pointer) {
	stored := reflect.New(p.element.typ)
	p.element.read(r, stored.UnsafePointer())
	if r.err != nil {
		return
	}
	if err := p.adapter.From(stored.Elem(), p.at(to)); err != nil {
		r.fail(fmt.Errorf("it %w", err))
	}
}

// makeMaps makes the empty maps in fields that are missing from a row.
func (f Row) makeMaps(to unsafe.Pointer) {
	for i := range f {
		if f[i].hasMaps {
			f[i].makeMaps(unsafe.Add(to, f[i].offset))
		}
	}
}

// makeMaps makes the empty maps in a variable that is zero. A missing adapted value stays zero, without its adapter.
func (p *plan) makeMaps(to unsafe.Pointer) {
	switch p.class {
	case gotype.Map:
		p.at(to).Set(reflect.MakeMap(p.typ))
	case gotype.Struct:
		p.fields.makeMaps(to)
	case gotype.Array:
		for i := range p.length {
			p.element.makeMaps(p.element.index(to, i))
		}
	}
}

// skip skips a value without allocating. It checks only what it needs to find the end.
func (p *plan) skip(r *Reader) {
	switch p.class {
	case gotype.Bool, gotype.Float, gotype.ByteArray:
		r.take(uint64(p.size))
	case gotype.Int, gotype.Duration, gotype.Uint:
		r.uvarint()
	case gotype.String, gotype.Bytes, gotype.Struct:
		r.text()
	case gotype.Time:
		r.uvarint()
		r.uvarint()
	case gotype.Value:
		r.skipValue()
	case gotype.Pointer:
		if r.flag() {
			p.element.skip(r)
		}
	case gotype.Array:
		p.element.skipElements(r, p.length)
	case gotype.Slice:
		p.element.skipElements(r, r.count())
	case gotype.Map:
		for n := r.count(); n > 0 && r.err == nil; n-- {
			p.entries.key.skip(r)
			p.element.skip(r)
		}
	case gotype.Adapted:
		p.element.skip(r)
	}
}

func (p *plan) skipElements(r *Reader, n int) {
	for i := 0; i < n && r.err == nil; i++ {
		p.skip(r)
	}
}
