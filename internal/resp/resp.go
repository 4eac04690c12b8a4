// Package resp reads and writes the Redis protocol, RESP2 and RESP3: calls and replies, for servers
// and clients.
//
// It allocates memory for bytes that have arrived, never for a declared length. So it reads bytes
// twice. The first pass scans them as they arrive, each byte once, and allocates nothing. The
// second pass runs when a whole call or reply is there, and allocates exactly what it needs. The
// package knows no commands, opens no connections and starts no goroutines.
//
// A call is an array of bulk strings. INCRBY hits 5 is
//
//	*3\r\n  $6\r\n INCRBY \r\n  $4\r\n hits \r\n  $1\r\n 5 \r\n
//	│       │      │
//	│       │      └ the bytes of the argument, then \r\n
//	│       └ an argument of 6 bytes
//	└ three arguments, including the name of the command
//
// or a line as a person types it: INCRBY hits 5\r\n. A pipeline is several calls, one after the
// other. A reply is a value:
//
//	        RESP3                   in RESP2            holds
//	+OK\r\n                         the same            simple string
//	-ERR no such thing\r\n          the same            error: prefix and text
//	:5\r\n                          the same            integer
//	$4\r\nhits\r\n                  the same            bulk string
//	*2\r\n:1\r\n:2\r\n              the same            array of 2
//	_\r\n                           $-1\r\n or *-1\r\n  null
//	%1\r\n+a\r\n:1\r\n              *2\r\n…             map of 1 pair
//	~1\r\n:1\r\n                    *1\r\n…             set of 1
//	>1\r\n+a\r\n                    *1\r\n…             push of 1, between replies
//	,0.5\r\n  ,inf\r\n              $3\r\n0.5\r\n       double
//	#t\r\n                          :1\r\n              boolean
//	(12345678901234567890\r\n       $20\r\n…            big number
//	=7\r\ntxt:abc\r\n               $3\r\nabc\r\n       verbatim string
//	!9\r\nERR a\r\nb\r\n            -ERR a  b\r\n       error of any bytes
//	|1\r\n+ttl\r\n:9\r\n:5\r\n      never sent          attribute, before a value
//
// Invalid calls are refused like in Redis 7.0 and with the same errors, with these differences: a
// zero byte is an ordinary byte (Redis waits forever after it); a call over a limit that Redis does not
// have is skipped; the length of an inline call is
// bounded however it is fragmented; the limits also apply to inline calls; and HTTP is refused.
package resp

import (
	"errors"
	"fmt"
)

// Version is a version of the protocol. A connection begins with RESP2.
type Version uint8

// Versions of the protocol.
const (
	RESP2 Version = 2
	RESP3 Version = 3
)

// lineBytesMax bounds a line: an inline call, a count, a length, and replies that are not bulk
// strings. Redis has the same limit.
const lineBytesMax = 64 << 10

// ErrForeign is returned when HTTP arrives, for example from a browser that a web page has tricked
// into sending it. The connection must be closed without a reply, so that the page learns nothing.
var ErrForeign = errors.New("the other side speaks HTTP")

// TooLargeError is the error of a call over a limit. The Reader has skipped the whole call: a server
// sends the error, and the connection goes on.
type TooLargeError struct {
	// Name is the name of the command, cut one byte after 64.
	Name []byte
	// Head has the first few arguments, with the name, as far as they are short and precede the skipped part.
	Head Call
	// Text says which limit it is. It is empty if Limits.Memory has no room, as it may have later.
	Text string
}

// Error returns the text.
func (e *TooLargeError) Error() string { return e.Text }

func tooLarge(format string, args ...any) error {
	return &TooLargeError{Text: fmt.Sprintf(format, args...)}
}

// ProtocolError is the error of bytes that violate the protocol, or a limit of Redis. The bytes after
// them cannot be parsed: a server sends the error and closes the connection.
type ProtocolError struct {
	// Text describes the error, in the words of Redis if it has any.
	Text string
}

// Error returns the message that a server sends after "-ERR ".
func (e *ProtocolError) Error() string { return "Protocol error: " + e.Text }

// TooLarge reports whether a reply is over one of the ReplyLimits. It may be valid otherwise.
func (e *ProtocolError) TooLarge() bool {
	return e.Text == replyTooBig || e.Text == replyBulkTooBig || e.Text == replyValuesTooMany
}

// protocolError returns a ProtocolError.
func protocolError(text string) error { return &ProtocolError{Text: text} }
