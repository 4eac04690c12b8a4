package entry

import (
	"encoding/binary"
	"errors"

	"github.com/quorate/quorate"
)

// Legacy(v0.1.0): this file encodes replies for the clients of that release.

// AppendLegacyReplies is AppendReplies for a client of release v0.1.0. There an error has the peer address
// of the leader, as a length (uvarint) and bytes, between its message and its outcome, and the code too_stale is
// too_old.
//
// Example: the error not_found with the message "no" at revision 17, without a leader and a value:
//
//	01 | 11 | 09 6e 6f 74 5f 66 6f 75 6e 64 | 02 6e 6f | 00 | 00 | 00
func AppendLegacyReplies(dst []byte, replies []quorate.Reply, leader func(quorate.Reply) string) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(replies)))
	for _, reply := range replies {
		if reply.Err == nil {
			dst = AppendReply(dst, reply)
			continue
		}
		e, ok := errors.AsType[*quorate.Error](reply.Err)
		if !ok {
			e = &quorate.Error{Code: quorate.CodeInternal, Message: reply.Err.Error(), OutcomeUnknown: true}
		}
		code, outcome := e.Code, byte(notApplied)
		if quorate.OutcomeUnknown(e) {
			outcome = outcomeUnknown
		}
		if code == quorate.CodeTooStale {
			code = "too_old"
		}
		dst = binary.AppendUvarint(append(dst, replyError), reply.Revision)
		dst = appendText(dst, string(code))
		dst = appendText(dst, e.Message)
		dst = appendText(dst, leader(reply))
		dst = appendValue(append(dst, outcome), e.Value, nil)
	}
	return dst
}
