package resp

import "io"

// depthMax bounds the nesting of values in a reply.
const depthMax = 32

// ReplyLimits bounds one reply. A client uses at most Bytes for an incomplete one, and 56 bytes for
// each value of a complete one.
type ReplyLimits struct {
	Bytes     int // of a reply, including its encoding
	BulkBytes int // of one string
	Values    int // within a reply, at all depths
}

// The texts of a ProtocolError for each of the ReplyLimits.
const (
	replyTooBig        = "too big reply"
	replyBulkTooBig    = "too big bulk length in reply"
	replyValuesTooMany = "too many values in reply"
)

// DefaultReplyLimits returns limits for a client of our own server: 64 of its largest values of 1
// MiB, or sixteen times as many values as the largest call asks for, which are 64 Ki. A million
// values are 56 MiB of memory.
func DefaultReplyLimits() ReplyLimits {
	return ReplyLimits{Bytes: 64 << 20, BulkBytes: 64 << 20, Values: 1 << 20}
}

// frame is an incomplete aggregate.
type frame struct {
	missing   int
	attribute bool // it precedes a value and is not part of it
}

// ReplyReader reads the replies of a server. It is for one goroutine.
type ReplyReader struct {
	buffer buffer
	limits ReplyLimits
	failed error // a ProtocolError, returned from then on

	// The reply that is arriving.
	part    part // partBegin, partLength for any line, partBulk
	header  header
	missing int // bytes of the string, with \r\n
	arrived int // bytes of the reply
	texts   int // bytes of its texts, at most
	values  int // that it says it holds within
	open    [depthMax]frame
	depth   int
}

// NewReplyReader returns a ReplyReader of source.
func NewReplyReader(source io.Reader, limits ReplyLimits) *ReplyReader {
	return &ReplyReader{buffer: newBuffer(source), limits: limits}
}

// Read waits for a reply. Its texts share memory with each other. Attributes are skipped; a push is
// returned like any other Value.
//
// A *ProtocolError is permanent: each later Read returns it again. Other errors are those of the
// source, and Read may be called again. io.EOF is returned only between two replies, and
// io.ErrUnexpectedEOF within one.
func (r *ReplyReader) Read() (Value, error) {
	for r.failed == nil {
		whole, err := r.scan()
		if err != nil {
			r.failed = err
			break
		}
		if whole {
			v, err := r.build()
			r.failed = err
			r.buffer.release()
			return v, err
		}
		if err := r.buffer.fill(); err != nil {
			return Value{}, err
		}
	}
	return Value{}, r.failed
}

// scan scans what has arrived, up to the end of a reply.
func (r *ReplyReader) scan() (whole bool, err error) {
	for {
		piece := r.buffer.unscanned()
		if len(piece) == 0 {
			return false, nil
		}
		n, done := r.step(piece)
		r.buffer.scanned(n)
		r.arrived += n
		if err := r.check(); err != nil {
			return false, err
		}
		if done {
			if whole, err = r.ended(); whole || err != nil {
				return whole, err
			}
		}
	}
}

// step scans a line or a string in a fragment.
func (r *ReplyReader) step(piece []byte) (n int, done bool) {
	switch r.part {
	case partBegin:
		r.arrived, r.texts, r.values, r.depth = 0, 0, 0, 0
		r.part, r.header = partLength, header{}
		return 0, false
	case partBulk:
		n = min(r.missing, len(piece))
		r.missing -= n
		return n, r.missing == 0
	}
	return r.header.read(piece)
}

// check bounds what has arrived.
func (r *ReplyReader) check() error {
	switch {
	case r.part == partLength && r.header.tooLong():
		return protocolError("too long line in reply")
	case r.arrived > r.limits.Bytes:
		return protocolError(replyTooBig)
	}
	return nil
}

// ended checks a complete line or string, and reports whether the reply is complete.
func (r *ReplyReader) ended() (whole bool, err error) {
	if r.part == partBulk {
		return r.endValue(), nil
	}
	if r.header.end != '\n' {
		return false, protocolError("a line of the reply ends without a line feed")
	}
	size := max(0, r.header.size-1) // after the marker
	switch c := r.header.marker(); c {
	case '+', '-', ',', '(':
		r.texts += size
		return r.endValue(), nil
	case ':', '_', '#':
		if !validScalar(c, size, &r.header) {
			return false, protocolError("invalid value after '" + string([]byte{c}) + "' in reply")
		}
		return r.endValue(), nil
	case '$', '=', '!':
		return r.endLength(c)
	case '*', '~', '%', '>', '|':
		return r.endCount(c)
	case 'H': // the status line of HTTP
		return false, protocolError("this address seems to be an HTTP port: a client needs the Redis port of a node")
	default:
		return false, protocolError("unknown type '" + string([]byte{c}) + "' of a reply")
	}
}

// validScalar checks an integer, null or boolean.
func validScalar(marker byte, size int, h *header) bool {
	switch marker {
	case '_':
		return size == 0
	case '#':
		return size == 1 && (h.text[1] == 't' || h.text[1] == 'f')
	}
	_, ok := h.number()
	return ok
}

// endLength checks the declared length of a string.
func (r *ReplyReader) endLength(marker byte) (whole bool, err error) {
	n, ok := r.header.number()
	switch {
	case string(r.header.body()) == "?":
		return false, protocolError("streamed strings ($?) are not supported")
	case !ok, n < -1, n == -1 && marker != '$', marker == '=' && n < formatBytes+1:
		return false, protocolError("invalid bulk length in reply")
	case n == -1:
		return r.endValue(), nil
	case n > int64(r.limits.BulkBytes), n > int64(r.limits.Bytes-r.arrived):
		return false, protocolError(replyBulkTooBig)
	}
	r.texts += int(n)
	r.part, r.missing = partBulk, int(n)+len("\r\n")
	return false, nil
}

// endCount checks the declared count of an aggregate.
func (r *ReplyReader) endCount(marker byte) (whole bool, err error) {
	n, ok := r.header.number()
	switch {
	case string(r.header.body()) == "?":
		return false, protocolError("streamed values (" + string([]byte{marker}) + "?) are not supported")
	case !ok, n < -1, n == -1 && marker != '*':
		return false, protocolError("invalid multibulk length in reply")
	case marker == '>' && r.depth > 0:
		return false, protocolError("push within a reply")
	case n == -1:
		return r.endValue(), nil
	case n > int64(r.limits.Values):
		return false, protocolError(replyValuesTooMany)
	}
	missing := int(n)
	if marker == '%' || marker == '|' {
		missing *= 2
	}
	if r.values += missing; r.values > r.limits.Values {
		return false, protocolError(replyValuesTooMany)
	}
	r.header = header{}
	switch {
	case missing == 0 && marker == '|':
		return false, nil // the value is still to come
	case missing == 0:
		return r.endValue(), nil
	case r.depth == depthMax:
		return false, protocolError("too deep reply")
	}
	r.open[r.depth] = frame{missing: missing, attribute: marker == '|'}
	r.depth++
	return false, nil
}

// endValue counts a complete value and the aggregates that it completes, and reports whether the
// reply is complete.
func (r *ReplyReader) endValue() (whole bool) {
	r.part, r.header = partLength, header{}
	for ; r.depth > 0; r.depth-- {
		last := &r.open[r.depth-1]
		if last.missing--; last.missing > 0 {
			return false
		}
		if last.attribute {
			r.depth--
			return false
		}
	}
	r.part = partBegin
	r.buffer.whole()
	return true
}
