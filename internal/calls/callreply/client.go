package callreply

import (
	"errors"
	"slices"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/core"
	"github.com/quorate/quorate/internal/types/packed"
)

// The Go client gets results in their exact form, without hidden fields, and runs their marshalers itself. If a marshaler may need
// a hidden field, a client that only shows the result asks the node to run the marshalers: see core.Raw.Whole.

// ForClient returns a reply without its hidden fields, whether or not this release of the service knows them. Each encoded reply
// that leaves for a client passes here. The values must not contain themselves.
func ForClient(reply quorate.Reply) quorate.Reply {
	reply.Value, _ = packed.WithoutHidden(reply.Value)
	if e, ok := errors.AsType[*quorate.Error](reply.Err); ok {
		if visible, had := packed.WithoutHidden(e.Value); had {
			copied := *e
			copied.Value = visible
			reply.Err = &copied
		}
	}
	return reply
}

// AskShown sets core.Raw.Whole of the calls of a client whose results only a node can show. It does not modify calls.
func AskShown(s *quorate.Service, calls []quorate.Call) []quorate.Call {
	for i := range calls {
		if bridge.Raw(&calls[i]).Shows && bridge.Service(s).Hides(core.MarshalsHidden, calls[i].Name, bridge.Call(&calls[i])) {
			calls = slices.Clone(calls) // such a caller makes one call at a time
			bridge.Raw(&calls[i]).Whole = true
		}
	}
	return calls
}

// FromNode is WithTypes for a client, after AskShown.
func FromNode(s *quorate.Service, calls []quorate.Call, replies []quorate.Reply) []quorate.Reply {
	for i := range min(len(calls), len(replies)) {
		if raw := bridge.Raw(&calls[i]); raw.Shows && raw.Whole {
			replies[i].Value = packed.ShownFromWire(replies[i].Value)
		} else {
			WithTypes(s, calls[i:i+1], replies[i:i+1])
		}
	}
	return replies
}
