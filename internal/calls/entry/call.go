package entry

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"strings"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/acl"
	"github.com/quorate/quorate/internal/base/invariant"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/core"
)

// Calls are forwarded to other nodes in this format, with numbers as uvarints:
//
//	┌───────┬───────────────┬───────────┬───────────┬───────────┬───────────┬─────┬───────┬──────┬───────┬───────────┐
//	│ flags │ name          │ id        │ caller    │ address   │ login     │ age │ acked │ port │ trace │ arguments │
//	│ u8    │ u8 len, bytes │ u8 len, … │ u8 len, … │ u8 len, … │ u8 len, … │ ns  │       │      │ 55 B  │ count, …  │
//	└───────┴───────────────┴───────────┴───────────┴───────────┴───────────┴─────┴───────┴──────┴───────┴───────────┘
//
// The fields from id to trace are there only if their flag is set. An address or login of length 0 is that of
// the call before. An argument is its length plus one, then its bytes; 0 is an argument that was left out.
// Acked is a number of the session of the call: the client has the replies to all calls with lower ones.
// Several calls follow their count. The trace is a traceparent. The flags have no bit left for core.Raw.Whole, so
// it is the byte + before the name. No operation has that byte in its name, and an unknown name that begins with it
// gets a second one.
//
// Example: the call "get" with the argument "hits" and no id:
//
//	00 | 03 67 65 74 | 01 05 68 69 74 73
//
// Everything is decoded twice. The first pass allocates nothing, so invalid bytes cost nothing; the
// second one allocates exactly what is needed.

const (
	// callBytesMin is the size of the shortest call: flags, an empty name, and no arguments.
	callBytesMin = 3
	// CallsMax is the maximum number of calls in one frame between nodes, and of its replies.
	CallsMax = 64 << 10
	// nameBytesMax is the maximum length of a name, id or caller: it must fit one byte.
	nameBytesMax = 1<<8 - 1
)

// Every valid id and caller can be encoded.
const _ = uint(nameBytesMax - max(quorate.CallIDBytesMax, core.CallerBytesMax))

// Flags of a call.
const (
	flagID         = 1 << 0
	flagAge        = 1 << 1
	flagAckedBelow = 1 << 2
	flagCaller     = 1 << 3
	flagAddress    = 1 << 4
	flagLogin      = 1 << 5
	flagPort       = 1 << 6
	flagTrace      = 1 << 7 // the last bit
)

// wholePrefix precedes the name of a call with core.Raw.Whole.
//
// Mixed(v0.7.0): that release removes hidden fields from each reply. It takes such a call for an unknown operation, so it refuses
// the call, and hands the leadership to a voter that knows it.
const wholePrefix = "+"

// errTruncated is returned if the bytes end too early.
var errTruncated = errors.New("the data is truncated")

// CallSize returns a close upper bound of the encoded size of a call.
func CallSize(c *quorate.Call) int {
	raw := bridge.Raw(c)
	n := 1 + 1 + len(c.Name) + 1 + len(c.ID) + 1 + len(c.Caller) + 1 + len(raw.Address) + 1 + len(raw.Login) + 3*binary.MaxVarintLen64
	if raw.Database != 0 {
		n += core.NameSuffixMax
	}
	if raw.Whole || strings.HasPrefix(c.Name, wholePrefix) {
		n += len(wholePrefix)
	}
	if raw.Port > 0 {
		n += binary.MaxVarintLen16
	}
	if c.TraceParent != "" {
		n += core.TraceParentBytes
	}
	for _, arg := range raw.Args {
		n += binary.MaxVarintLen32 + len(arg)
	}
	return n
}

// Fitting returns how many of the calls fit into a frame of bytesMax bytes, at least one.
func Fitting(calls []quorate.Call, bytesMax int) int {
	size := 0
	for i := range calls {
		if size += CallSize(&calls[i]); i > 0 && size > bytesMax || i == CallsMax {
			return i
		}
	}
	return len(calls)
}

// AppendCalls appends the number of calls and the encoded calls to dst, without their traces.
func AppendCalls(dst []byte, calls []quorate.Call) []byte { return AppendTraced(dst, calls, false) }

// HasTrace reports whether any call has a trace.
func HasTrace(calls []quorate.Call) bool {
	for i := range calls {
		if calls[i].TraceParent != "" {
			return true
		}
	}
	return false
}

// AppendTraced is AppendCalls with the valid traces, if traced is set.
func AppendTraced(dst []byte, calls []quorate.Call, traced bool) []byte {
	invariant.Must(len(calls) <= CallsMax, "a frame holds at most %d calls", CallsMax)
	dst = binary.AppendUvarint(dst, uint64(len(calls)))
	before := new(core.Raw)
	for i := range calls {
		dst = appendCall(dst, &calls[i], before, traced)
		before = bridge.Raw(&calls[i])
	}
	return dst
}

// appendCall appends a call that comes after another one.
func appendCall(dst []byte, c *quorate.Call, before *core.Raw, traced bool) []byte {
	// A length that does not fit its byte would make everything after it unreadable.
	raw := bridge.Raw(c)
	name := core.QualifiedName(c.Name, raw.Database)
	// A name without room for a second prefix is still far too long for an operation when it has lost its first byte.
	if raw.Whole || strings.HasPrefix(name, wholePrefix) && len(name) < nameBytesMax {
		name = wholePrefix + name
	}
	invariant.Must(max(len(name), len(c.ID), len(c.Caller), len(raw.Address), len(raw.Login)) <= nameBytesMax, "the lengths of all names fit one byte")
	var flags byte
	if c.ID != "" {
		flags |= flagID
	}
	if c.Caller != "" {
		flags |= flagCaller
	}
	if raw.Address != "" {
		flags |= flagAddress
	}
	if raw.Login != "" {
		flags |= flagLogin
	}
	if c.StaleMax > 0 {
		flags |= flagAge
	}
	if raw.AckedBelow > 0 {
		flags |= flagAckedBelow
	}
	if raw.Port > 0 {
		flags |= flagPort
	}
	var trace string
	if traced {
		trace = core.TraceParent(c.TraceParent)
	}
	if trace != "" {
		flags |= flagTrace
	}
	dst = append(dst, flags, byte(len(name)))
	dst = append(dst, name...)
	if c.ID != "" {
		dst = append(dst, byte(len(c.ID)))
		dst = append(dst, c.ID...)
	}
	if c.Caller != "" {
		dst = append(dst, byte(len(c.Caller)))
		dst = append(dst, c.Caller...)
	}
	dst = appendRepeated(dst, raw.Address, before.Address)
	dst = appendRepeated(dst, string(raw.Login), string(before.Login))
	if c.StaleMax > 0 {
		dst = binary.AppendUvarint(dst, uint64(c.StaleMax))
	}
	if raw.AckedBelow > 0 {
		dst = binary.AppendUvarint(dst, raw.AckedBelow)
	}
	if raw.Port > 0 {
		dst = binary.AppendUvarint(dst, uint64(raw.Port))
	}
	dst = append(dst, trace...)
	dst = binary.AppendUvarint(dst, uint64(len(raw.Args)))
	for _, arg := range raw.Args {
		if arg == nil {
			dst = append(dst, 0)
			continue
		}
		dst = binary.AppendUvarint(dst, uint64(len(arg))+1)
		dst = append(dst, arg...)
	}
	return dst
}

// appendRepeated appends a text that the call before often has too.
func appendRepeated(dst []byte, text, before string) []byte {
	switch text {
	case "":
		return dst
	case before:
		return append(dst, 0)
	}
	return append(append(dst, byte(len(text))), text...)
}

// repeated decodes what appendRepeated has encoded.
func (r *reader) repeated(present bool, before string) string {
	if !present {
		return ""
	}
	if n := r.byte(); n > 0 {
		return r.id(int(n))
	}
	return before
}

// ReadCalls decodes what AppendCalls has encoded, and returns the bytes after it. The calls share
// the bytes of data.
func ReadCalls(data []byte) ([]quorate.Call, []byte, error) {
	dry := reader{data: data, dryRun: true}
	if dry.calls(); dry.err != nil {
		return nil, nil, dry.err
	}
	r := reader{data: data, args: make([][]byte, dry.argsCount)}
	r.ids.Grow(dry.idBytes)
	calls := r.calls()
	return calls, data[r.at:], r.err
}

// calls decodes a count and calls.
func (r *reader) calls() []quorate.Call {
	count := r.count(callBytesMin)
	if count > CallsMax {
		r.fail(fmt.Errorf("%d calls are over the limit of %d", count, CallsMax))
		return nil
	}
	var calls []quorate.Call
	if !r.dryRun {
		calls = make([]quorate.Call, count)
	}
	var name string
	for i := range count {
		var c *quorate.Call
		if !r.dryRun {
			c = &calls[i]
		}
		if name = r.call(c, name); r.err != nil {
			return nil
		}
	}
	return calls
}

// call decodes one call into c, which is nil in a dry run. It reuses the name of the previous call,
// because most are the same.
func (r *reader) call(c *quorate.Call, before string) string {
	flags := r.byte()
	name := r.bytes(int(r.byte()))
	var id string
	if flags&flagID != 0 {
		id = r.id(int(r.byte()))
	}
	var caller string
	if flags&flagCaller != 0 {
		caller = r.id(int(r.byte()))
	}
	r.address = r.repeated(flags&flagAddress != 0, r.address)
	r.login = r.repeated(flags&flagLogin != 0, r.login)
	var age uint64
	if flags&flagAge != 0 {
		if age = r.uvarint(); age > math.MaxInt64 {
			r.fail(errors.New("the maximum age of a stale read is over the limit"))
		}
	}
	var settled uint64
	if flags&flagAckedBelow != 0 {
		settled = r.uvarint()
	}
	var port uint64
	if flags&flagPort != 0 {
		if port = r.uvarint(); port > math.MaxUint16 {
			r.fail(errors.New("the port is over the limit"))
		}
	}
	var trace string
	if flags&flagTrace != 0 {
		trace = r.id(core.TraceParentBytes)
	}
	args := r.arguments(r.count(1))
	if r.dryRun {
		return before
	}
	if string(name) != before {
		before = string(name)
	}
	c.ID, c.Caller, c.StaleMax = quorate.CallID(id), caller, time.Duration(age)
	c.TraceParent = trace
	raw := bridge.Raw(c)
	qualified, prefixed := strings.CutPrefix(before, wholePrefix)
	c.Name, raw.Database = core.SplitName(qualified)
	raw.Whole = prefixed && !strings.HasPrefix(qualified, wholePrefix)
	raw.Address, raw.Port, raw.Login, raw.AckedBelow, raw.Args = r.address, uint16(port), acl.Login(r.login), settled, args
	return before
}

// arguments decodes n arguments. The arguments of all calls are in one array.
func (r *reader) arguments(n int) [][]byte {
	first := r.argsCount
	r.argsCount += n
	if r.dryRun {
		for range n {
			r.optional()
		}
		return nil
	}
	args := r.args[first:r.argsCount:r.argsCount]
	for i := range args {
		args[i] = r.optional()
	}
	return args
}

// reader decodes bytes and keeps the first error. Its position is a number because updating a slice
// would cost more.
type reader struct {
	data []byte
	// at is the position of the next byte in data; the end after an error.
	at  int
	err error
	// dryRun marks the first pass, which returns and allocates nothing.
	dryRun bool
	// immutable means that data is the memory of a string.
	immutable bool
	// lastReply is set in the second pass while it reads the last reply of the data.
	lastReply bool
	// argsCount counts the arguments of all calls so far.
	argsCount int
	// idBytes is the length of all ids, callers and addresses. The first pass counts it.
	idBytes int
	// address and login are those of the call before.
	address, login string
	// args is the memory for the arguments of all calls.
	args [][]byte
	// ids is the memory for them.
	ids strings.Builder
}

func (r *reader) fail(err error) {
	if r.err == nil {
		r.err = err
	}
	r.at = len(r.data)
}

// left returns the number of remaining bytes.
func (r *reader) left() int { return len(r.data) - r.at }

func (r *reader) byte() byte {
	if r.at >= len(r.data) {
		r.fail(errTruncated)
		return 0
	}
	r.at++
	return r.data[r.at-1]
}

func (r *reader) uvarint() uint64 {
	if r.at < len(r.data) && r.data[r.at] < 0x80 { // nearly always
		r.at++
		return uint64(r.data[r.at-1])
	}
	n, size := binary.Uvarint(r.data[r.at:])
	if size <= 0 {
		r.fail(errTruncated)
		return 0
	}
	r.at += size
	return n
}

func (r *reader) varint() int64 {
	n, size := binary.Varint(r.data[r.at:])
	if size <= 0 {
		r.fail(errTruncated)
		return 0
	}
	r.at += size
	return n
}

func (r *reader) uint32() uint32 {
	b := r.bytes(4)
	if b == nil {
		return 0
	}
	return binary.LittleEndian.Uint32(b)
}

func (r *reader) uint64() uint64 {
	b := r.bytes(8)
	if b == nil {
		return 0
	}
	return binary.LittleEndian.Uint64(b)
}

// count decodes the number of items of at least size bytes each. It fails if they cannot fit the
// remaining bytes.
func (r *reader) count(size int) int {
	n, left := r.uvarint(), uint64(r.left())
	// A division would take longer than everything else here. The product cannot overflow, because
	// n is at most left.
	if n > left || n*uint64(size) > left {
		r.fail(errTruncated)
		return 0
	}
	return int(n)
}

// bytes returns the next n bytes without a copy.
func (r *reader) bytes(n int) []byte {
	if n < 0 || n > r.left() {
		r.fail(errTruncated)
		return nil
	}
	r.at += n
	return r.data[r.at-n : r.at : r.at]
}

// optional decodes a length plus one, and as many bytes. It returns nil for 0.
func (r *reader) optional() []byte {
	n := r.uvarint()
	if n == 0 {
		return nil
	}
	if n-1 > uint64(r.left()) {
		r.fail(errTruncated)
		return nil
	}
	return r.bytes(int(n - 1))
}

// string returns the next n bytes as a string.
func (r *reader) string(n int) string {
	b := r.bytes(n)
	if r.dryRun {
		return ""
	}
	return string(b)
}

// id returns the next n bytes as a string in the shared memory of all ids.
func (r *reader) id(n int) string {
	b := r.bytes(n)
	if r.dryRun {
		r.idBytes += len(b)
		return ""
	}
	from := r.ids.Len()
	r.ids.Write(b)
	return r.ids.String()[from:]
}

// text decodes a length as uvarint, and as many bytes, as a string.
func (r *reader) text() string { return r.string(r.count(1)) }

// finish returns the first error. It is one if bytes are left.
func (r *reader) finish(last string) error {
	if r.err == nil && r.left() > 0 {
		return fmt.Errorf("%d bytes after the last %s", r.left(), last)
	}
	return r.err
}
