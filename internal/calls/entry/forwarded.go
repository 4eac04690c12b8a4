package entry

import (
	"encoding/binary"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/bridge"
)

// The replies to calls that a follower has forwarded are lost if the leader dies before they are
// sent. So the log has them too. They are no part of the state; only that follower reads them:
//
//	┌────────┬───────┐
//	│ tag    │ reply │
//	│ varint │       │
//	└────────┴───────┘
//
// The tag is the number that the follower gave the call, less that of the previous call, less 1. The reply may
// be an echo (echo.go).
//
// Example: the calls 6 and 7 were answered with nothing, at the revisions 17 and 18:
//
//	0a  00 11 00 | 00  00 12 00

const (
	// forwardedReplyBytesMax bounds a reply in the log. Most are numbers.
	forwardedReplyBytesMax = 4 << 10
	// ForwardedBytesMax is the maximum size of one call in Header.Forwarded.
	ForwardedBytesMax = binary.MaxVarintLen64 + forwardedReplyBytesMax
)

var errNotKept = &quorate.Error{Code: quorate.CodeTooLarge, OutcomeUnknown: true,
	Message: "the leader changed, and its reply was too large to be kept in the log"}

// AppendForwarded appends the reply to the call with a tag to dst. Previous is the tag of the call
// before it, 0 for the first one. If echoes is not nil, it shortens the reply by the arguments of the call.
func AppendForwarded(dst []byte, previous, tag uint64, reply quorate.Reply, echoes *EchoEncoder, args [][]byte) []byte {
	dst = binary.AppendVarint(dst, int64(tag-previous-1))
	from := len(dst)
	dst = AppendReply(dst, reply)
	if echoes != nil {
		dst = echoes.Shorten(dst, from, args)
	}
	if len(dst)-from > forwardedReplyBytesMax {
		dst = AppendReply(dst[:from], quorate.Reply{Revision: reply.Revision, Err: errNotKept})
	}
	return dst
}

// ReadForwarded decodes Header.Forwarded. It puts the replies to calls, which have the tags first,
// first+1 and so on, into replies.
func ReadForwarded(data []byte, first uint64, calls []quorate.Call, replies []quorate.Reply) error {
	r := reader{data: data, dryRun: true}
	for tag := uint64(0); r.left() > 0; {
		tag += uint64(r.varint()) + 1
		from := r.at
		if _, isEcho := r.echo(); !isEcho {
			r.reply()
		}
		if i := tag - first; i < uint64(len(replies)) && r.err == nil {
			reply, err := ReadStoredReply(data[from:r.at], bridge.Raw(&calls[i]).Args)
			if err != nil {
				return err
			}
			replies[i] = reply
		}
	}
	return r.err
}
