package entry

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"

	"github.com/quorate/quorate/internal/core"
)

// A patch describes a large value as a change of one in the state, so that an APPEND of 10 bytes to
// a value of 1 MiB does not put 1 MiB into the log:
//
//	┌────────────┬──────────────────┬──────────┬────────┬────────┬────────┐
//	│ source     │ sum, result      │ head     │ prefix │ suffix │ middle │
//	│ len, key   │ u32s, CRC-32C    │ 16 bytes │        │        │        │
//	└────────────┴──────────────────┴──────────┴────────┴────────┴────────┘
//
// The source is the key of the old value, with its space; it is empty if that is the key of the
// write. The sum is the checksum of the old value, and the result that of the new one, by which a
// watch recognizes it in the state. The new value is the head, then prefix bytes of
// the old value after its own first 16, then the middle, then the last suffix bytes of the old
// value. The head is always in the patch, because services keep there what changes with every
// write, such as a revision.
//
// Example: old and new value have 2000 bytes, the same first 16, and differ only in the last byte,
// which becomes "x". Prefix is 1983 (bf 0f), suffix is 0:
//
//	00 | sum, result | head | bf 0f | 00 | 78

const (
	// PatchedBytesMin is the minimum size of a value that is logged as a patch.
	PatchedBytesMin = core.PatchedBytesMin
	headBytes       = 16
)

// Patch describes a value as a change of another one.
type Patch struct {
	Source         []byte // key with its space; empty for the key of the write
	Sum, Result    uint32
	Head           []byte
	Prefix, Suffix int
	Middle         []byte
}

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

func checksum(value []byte) uint32 { return crc32.Checksum(value, castagnoli) }

// ErrSource is returned if the value that a patch changes is not the one in the state: this state is
// damaged, or the leader's was.
var ErrSource = errors.New("the log changes a value that is not in the state")

// Diff returns a patch that makes value from old, the value of source. It returns nil if that does
// not save at least half of the value.
func Diff(source, old, value []byte) *Patch {
	if len(old) < headBytes || len(value) < PatchedBytesMin {
		return nil
	}
	before, after := old[headBytes:], value[headBytes:]
	prefix := commonPrefix(before, after)
	suffix := commonSuffix(before[prefix:], after[prefix:])
	if prefix+suffix-len(source) < len(value)/2 {
		return nil
	}
	return &Patch{
		Source: source, Sum: checksum(old), Result: checksum(value), Head: value[:headBytes],
		Prefix: prefix, Suffix: suffix, Middle: after[prefix : len(after)-suffix],
	}
}

// compareSteps are the numbers of bytes that are compared at once.
var compareSteps = [...]int{256, 32, 4, 1}

func commonPrefix(a, b []byte) (n int) {
	most := min(len(a), len(b))
	for _, step := range compareSteps {
		for n+step <= most && string(a[n:n+step]) == string(b[n:n+step]) {
			n += step
		}
	}
	return n
}

func commonSuffix(a, b []byte) (n int) {
	most := min(len(a), len(b))
	for _, step := range compareSteps {
		for n+step <= most && string(a[len(a)-n-step:len(a)-n]) == string(b[len(b)-n-step:len(b)-n]) {
			n += step
		}
	}
	return n
}

// Apply returns the new value.
func (p *Patch) Apply(old []byte) ([]byte, error) {
	if checksum(old) != p.Sum || headBytes+p.Prefix > len(old) || p.Suffix > len(old) {
		return nil, ErrSource
	}
	value := append(make([]byte, 0, p.Len()), p.Head...)
	value = append(value, old[headBytes:headBytes+p.Prefix]...)
	value = append(value, p.Middle...)
	return append(value, old[len(old)-p.Suffix:]...), nil
}

// Makes reports whether a value is the new one.
func (p *Patch) Makes(value []byte) bool {
	return len(value) == p.Len() && bytes.HasPrefix(value, p.Head) && bytes.HasPrefix(value[headBytes+p.Prefix:], p.Middle) && checksum(value) == p.Result
}

// Len returns the length of the new value.
func (p *Patch) Len() int { return headBytes + p.Prefix + len(p.Middle) + p.Suffix }

func (p *Patch) append(dst []byte) []byte {
	dst = binary.LittleEndian.AppendUint32(appendBytes(dst, p.Source), p.Sum)
	dst = binary.LittleEndian.AppendUint32(dst, p.Result)
	dst = binary.AppendUvarint(append(dst, p.Head...), uint64(p.Prefix))
	return append(binary.AppendUvarint(dst, uint64(p.Suffix)), p.Middle...)
}

// readPatch decodes the patch for a value of the given length, which is at most BytesMax.
func readPatch(r *reader, length uint64) *Patch {
	p := &Patch{Source: r.bytes(r.count(1)), Sum: r.uint32(), Result: r.uint32(), Head: r.bytes(headBytes)}
	prefix, suffix := r.uvarint(), r.uvarint()
	// If the other parts are too large this wraps around, to more than any length.
	middle := length - headBytes - prefix - suffix
	if r.err != nil || prefix > length || suffix > length || middle > uint64(r.left()) {
		r.fail(fmt.Errorf("a patch for a value of %d bytes uses %d and %d bytes of the old one", length, prefix, suffix))
		return nil
	}
	p.Prefix, p.Suffix = int(prefix), int(suffix)
	p.Middle = r.bytes(int(middle))
	return p
}
