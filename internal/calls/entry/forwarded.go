package entry

import (
	"encoding/binary"

	"github.com/quorate/quorate"
)

// The replies to calls that a follower has forwarded are lost if the leader dies before they are
// sent. So the log has them too. They are no part of the state; only that follower reads them:
//
//	┌────────┬───────┐
//	│ tag    │ reply │
//	│ varint │       │
//	└────────┴───────┘
//
// The tag is the number that the follower gave the call, less that of the previous call, less 1.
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
// before it, 0 for the first one.
func AppendForwarded(dst []byte, previous, tag uint64, reply quorate.Reply) []byte {
	dst = binary.AppendVarint(dst, int64(tag-previous-1))
	from := len(dst)
	if dst = AppendReply(dst, reply); len(dst)-from > forwardedReplyBytesMax {
		dst = AppendReply(dst[:from], quorate.Reply{Revision: reply.Revision, Err: errNotKept})
	}
	return dst
}

// ReadForwarded decodes Header.Forwarded. It puts the replies to the calls with the tags first,
// first+1 and so on into replies.
func ReadForwarded(data []byte, first uint64, replies []quorate.Reply) error {
	r := reader{data: data}
	for tag := uint64(0); r.left() > 0; {
		tag += uint64(r.varint()) + 1
		from := r.at
		r.dryRun = true
		r.reply()
		r.dryRun = false
		if i := tag - first; i < uint64(len(replies)) && r.err == nil {
			r.at = from
			replies[i] = r.reply()
		}
	}
	return r.err
}
