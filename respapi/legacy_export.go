package respapi

import (
	"errors"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/types/shape"
	"github.com/quorate/quorate/values"
)

// Legacy(v0.2.0): this file keeps the export command of that release from exporting a stream as a hash.

// refuseLegacyStreams stops the export command of v0.2.0 at a stream, which it would silently export as a hash.
// That command declares no shapes, and reads each key with a GET and a TTL in one frame. A GET alone is answered.
func (f *frame) refuseLegacyStreams() {
	for i := 0; i+1 < len(f.calls); i++ {
		get := bridge.Raw(&f.calls[i])
		if get.Shapes != shape.Untold || f.legacy != nil {
			return
		}
		if f.calls[i].Name != "GET" || f.calls[i+1].Name != "TTL" || len(get.Args) == 0 || !isStream(f.replies[i]) {
			continue
		}
		f.replies[i] = quorate.Reply{Revision: f.replies[i].Revision, Err: quorate.Errorf(quorate.CodeFailed,
			"key %.64q holds a stream, which Quorate v0.2.0 cannot export: upgrade this program to Quorate v0.3.0 or later", get.Args[0])}
	}
}

// isStream reports whether a reply to GET of package kv is a stream, or says that a stream is too large to return.
func isStream(reply quorate.Reply) bool {
	if refusal, ok := errors.AsType[*quorate.Error](reply.Err); ok {
		return refusal.Code == quorate.CodeWrongType && refusal.Value.Text() == "stream"
	}
	// The fields of a hash are never lists.
	return reply.Value.Field("entries").Kind() == values.KindList && reply.Value.Field("last_id").Text() != ""
}
