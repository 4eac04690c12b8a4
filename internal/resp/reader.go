package resp

import (
	"bytes"
	"io"
)

// Call is one call: the name of the command and its arguments. It is never empty.
type Call [][]byte

// part is the next part of a call.
type part uint8

const (
	partBegin  part = iota // the first byte, which selects the form
	partInline             // a line of text
	partCount              // the line *n
	partLength             // the line $n
	partBulk               // an argument and \r\n
)

// counts counts what is complete.
type counts struct {
	calls, arguments, bytes int
	memory                  int // of Limits.Memory
}

// Reader reads the calls of a client. It is for one goroutine.
type Reader struct {
	buffer buffer
	width  width
	limits Limits
	failed error // a ProtocolError or ErrForeign, returned from then on

	// found counts what is complete in the buffer.
	found counts
	// returned is the memory of the calls that Read has returned last.
	returned int

	// The call that is arriving.
	part      part
	header    header
	call      counts // its complete arguments and their bytes
	arguments int64  // declared number
	missing   int    // missing bytes of the argument and \r\n
	arrived   int    // bytes of the call, or of the inline call
	// refused is set while a call over a limit is skipped, and until Read returns it. dropping is true
	// once its name is known: its bytes are released as they arrive.
	refused  *TooLargeError
	dropping bool
}

// NewReader returns a Reader of source.
func NewReader(source io.Reader, limits Limits) *Reader {
	r := &Reader{buffer: newBuffer(source)}
	r.SetLimits(limits)
	return r
}

// SetLimits changes the limits for bytes that are not parsed yet.
func (r *Reader) SetLimits(limits Limits) {
	r.limits = limits
	r.limits.Calls = max(1, limits.Calls)
}

// Idle reports whether Read has returned everything that has arrived.
func (r *Reader) Idle() bool { return r.buffer.empty() && r.refused == nil }

// Shrink frees the memory of a Reader that is Idle. The next read allocates a chunk again.
func (r *Reader) Shrink() {
	if r.Idle() {
		r.buffer.shrink()
		r.width.release()
	}
}

// Read waits for a call and returns it with all others that have arrived, as far as the limits
// allow. The caller owns the calls, which share memory with each other, but they count for
// Limits.Memory only until the next Read.
//
// *ProtocolError and ErrForeign are permanent: each later Read returns them again. After a
// *TooLargeError, Read returns the next calls. All three are returned after the calls before them. Other errors are those of the source, and Read may be
// called again. io.EOF is returned only between two calls, and io.ErrUnexpectedEOF within one.
func (r *Reader) Read() ([]Call, error) {
	r.limits.Memory.Shrink(r.returned)
	r.returned = 0
	r.fitWidth()
	for {
		if r.failed == nil {
			r.failed = r.scan()
		}
		if r.found.calls > 0 {
			calls := r.build()
			r.buffer.release()
			r.returned, r.found = r.found.memory, counts{}
			r.noteReturned(len(calls))
			return calls, nil
		}
		if r.failed != nil {
			return nil, r.failed
		}
		if refused := r.refused; refused != nil && r.part == partBegin {
			r.refused = nil
			return nil, refused
		}
		if err := r.buffer.fill(); err == io.EOF && r.refused != nil {
			return nil, io.ErrUnexpectedEOF
		} else if err != nil {
			return nil, err
		}
	}
}

// scan scans what has arrived, up to the number of calls of a pipeline, or to a call over a limit.
func (r *Reader) scan() error {
	for r.found.calls < r.limits.Calls {
		if r.refused != nil && (r.found.calls > 0 || r.part == partBegin) {
			return nil // the calls before it are returned first, and then its error
		}
		piece := r.buffer.unscanned()
		if len(piece) == 0 {
			return nil
		}
		n, done, err := r.step(piece)
		r.buffer.scanned(n)
		r.arrived += n
		if err != nil {
			return err
		}
		if done {
			if err := r.ended(); err != nil {
				return err
			}
		}
		if r.dropping && r.found.calls == 0 {
			r.buffer.whole()
			r.buffer.release()
		}
	}
	return nil
}

// refuse begins to skip the current call if err is a *TooLargeError, and returns any other error.
func (r *Reader) refuse(err error) error {
	large, ok := err.(*TooLargeError)
	if ok && r.refused == nil {
		r.refused = large
	}
	if ok {
		return nil
	}
	return err
}

// step scans the next part of a call in a fragment. It returns the number of bytes, and whether the
// part is complete.
func (r *Reader) step(piece []byte) (n int, done bool, err error) {
	switch r.part {
	case partBegin:
		r.begin(piece[0])
		return 0, false, nil
	case partInline:
		return r.stepInline(piece)
	case partBulk:
		n = min(r.missing, len(piece))
		r.missing -= n
		return n, r.missing == 0, nil
	}
	n, done = r.header.read(piece)
	switch {
	case !r.header.tooLong():
		return n, done, nil
	case r.part == partCount:
		return n, false, protocolError("too big mbulk count string")
	}
	return n, false, protocolError("too big bulk count string")
}

// begin starts a call with its first byte.
func (r *Reader) begin(first byte) {
	r.call, r.arrived, r.header, r.dropping = counts{}, 0, header{}, false
	r.part = partInline
	if first == '*' {
		r.part = partCount
	}
}

// stepInline searches the end of a line.
func (r *Reader) stepInline(piece []byte) (n int, done bool, err error) {
	n = bytes.IndexByte(piece, '\n')
	switch {
	case n >= 0 && r.arrived+n <= lineBytesMax:
		return n + 1, true, nil
	case n < 0 && r.arrived+len(piece) <= lineBytesMax:
		return len(piece), false, nil
	}
	// It may be an HTTP request with a very long path. Check the same number of bytes however it is
	// fragmented.
	from := r.buffer.from(r.buffer.mark)
	line := from.until('\n')
	if isHTTP(line[:lineBytesMax+1]) {
		return 0, false, ErrForeign
	}
	return 0, false, protocolError("too big inline request")
}

// ended checks a complete part and selects the next one.
func (r *Reader) ended() error {
	switch r.part {
	case partInline:
		return r.endInline()
	case partCount:
		return r.endCount()
	case partLength:
		return r.endLength()
	}
	return r.endBulk()
}

func (r *Reader) endCount() error {
	n, ok := r.header.number()
	if !ok {
		return protocolError("invalid multibulk length")
	}
	if err := r.refuse(r.limits.checkCount(n)); err != nil {
		return err
	}
	r.arguments = n
	if n <= 0 {
		r.endCall()
		return nil
	}
	r.part, r.header = partLength, header{}
	return nil
}

func (r *Reader) endLength() error {
	if c := r.header.marker(); c != '$' {
		return protocolError("expected '$', got '" + string([]byte{c}) + "'")
	}
	n, ok := r.header.number()
	if !ok {
		return protocolError("invalid bulk length")
	}
	most := r.limits.BulkBytes
	if n > int64(most) && r.limits.Large != nil && r.call.arguments > 0 && r.refused == nil {
		most = r.limits.bulkBytes(r.name())
	}
	err := r.limits.checkLength(n, most, r.arrived)
	if err == nil && r.refused == nil && !r.takeMemory(int(n)) {
		err = &TooLargeError{}
	}
	if _, large := err.(*TooLargeError); large && r.call.arguments == 0 {
		return protocolError("invalid bulk length") // no command has such a name
	}
	if err := r.refuse(err); err != nil {
		return err
	}
	if r.refused != nil && r.call.arguments > 0 && !r.dropping {
		r.refused.Name, r.refused.Head, r.dropping = r.name(), r.head(), true
	}
	r.call.bytes += int(n)
	r.part, r.missing = partBulk, int(n)+len("\r\n")
	return nil
}

// takeMemory takes memory for an argument of n bytes, unless the call is small.
func (r *Reader) takeMemory(n int) bool {
	n += argumentBytes
	if r.arrived+n <= callBytesSmall {
		return true
	}
	if !r.limits.Memory.Grow(n) {
		return false
	}
	r.call.memory += n
	return true
}

func (r *Reader) endBulk() error {
	r.call.arguments++
	if r.call.arguments == 1 && r.arguments > int64(r.limits.Arguments) {
		// The limit depends on the name.
		if err := r.refuse(r.limits.checkCountFor(r.arguments, r.name())); err != nil {
			return err
		}
	}
	if int64(r.call.arguments) == r.arguments {
		r.endCall()
		return nil
	}
	r.part, r.header = partLength, header{}
	return nil
}

// name returns the first argument of the call that is arriving, cut one byte after the longest
// name.
func (r *Reader) name() []byte {
	from := r.buffer.from(r.buffer.mark)
	from.number()
	n := min(int(from.number()), nameBytesMax+1)
	return from.appendTo(make([]byte, 0, n), n)
}

// head returns TooLargeError.Head for the call that is arriving.
func (r *Reader) head() (head Call) {
	const argumentsMax, bytesMax = 8, 256 // enough for the options in front of a command
	from := r.buffer.from(r.buffer.mark)
	from.number()
	for range min(r.call.arguments, argumentsMax) {
		n := int(from.number())
		if n > bytesMax {
			break
		}
		head = append(head, from.appendTo(nil, n))
		from.skip(len("\r\n"))
	}
	return head
}

// endInline checks a complete line.
func (r *Reader) endInline() error {
	from := r.buffer.from(r.buffer.mark)
	line := inlineCall(&from)
	if isHTTP(line) {
		return ErrForeign
	}
	var name []byte
	for rest := line; ; {
		size, behind, more := argument(nil, rest)
		if size < 0 {
			return protocolError("unbalanced quotes in request")
		}
		if !more {
			break
		}
		if err := r.limits.checkLength(int64(size), r.limits.BulkBytes, 0); err != nil {
			return err
		}
		if r.call.arguments == 0 && size <= nameBytesMax {
			name = make([]byte, size)
			argument(name, rest)
		}
		r.call.arguments++
		r.call.bytes += size
		rest = behind
	}
	if err := r.refuse(r.limits.checkCountFor(int64(r.call.arguments), name)); err != nil {
		return err
	}
	if r.refused != nil {
		r.refused.Name = name
	}
	r.endCall()
	return nil
}

// inlineCall returns the next line without its end.
func inlineCall(from *cursor) []byte {
	line := from.until('\n')
	return bytes.TrimSuffix(line, []byte{'\r'})
}

// endCall counts a complete call. An empty one, which Redis ignores, and one over a limit are released
// at once, so that any number of them uses no memory.
func (r *Reader) endCall() {
	r.part = partBegin
	r.buffer.whole()
	if r.call.arguments == 0 || r.refused != nil {
		r.limits.Memory.Shrink(r.call.memory)
		if r.found.calls == 0 {
			r.buffer.release()
		}
		return
	}
	r.found.calls++
	r.found.memory += r.call.memory
	r.found.arguments += r.call.arguments
	r.found.bytes += r.call.bytes
}

// build returns the complete calls. It allocates exactly what they need.
func (r *Reader) build() []Call {
	var (
		calls     = make([]Call, 0, r.found.calls)
		arguments = make([][]byte, 0, r.found.arguments)
		arena     = make([]byte, 0, r.found.bytes)
		from      = r.buffer.from(r.buffer.start)
	)
	for len(calls) < r.found.calls {
		first := len(arguments)
		if from.ahead()[0] == '*' {
			arguments, arena = buildCall(&from, arguments, arena)
		} else {
			arguments, arena = buildInline(&from, arguments, arena)
		}
		if len(arguments) > first {
			calls = append(calls, Call(arguments[first:len(arguments):len(arguments)]))
		}
	}
	return calls
}

// buildCall appends the arguments of a call and their bytes.
func buildCall(from *cursor, arguments [][]byte, arena []byte) ([][]byte, []byte) {
	for range from.number() {
		begin := len(arena)
		arena = from.appendTo(arena, int(from.number()))
		from.skip(len("\r\n"))
		arguments = append(arguments, arena[begin:len(arena):len(arena)])
	}
	return arguments, arena
}

// buildInline does the same for an inline call.
func buildInline(from *cursor, arguments [][]byte, arena []byte) ([][]byte, []byte) {
	for rest := inlineCall(from); ; {
		begin := len(arena)
		size, behind, more := argument(arena[begin:cap(arena)], rest)
		if !more {
			return arguments, arena
		}
		arena = arena[:begin+size]
		arguments = append(arguments, arena[begin:len(arena):len(arena)])
		rest = behind
	}
}
