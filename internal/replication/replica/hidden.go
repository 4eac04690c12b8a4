package replica

import (
	"slices"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/core"
	"github.com/quorate/quorate/internal/types/args"
	"github.com/quorate/quorate/internal/types/packed"
)

// Mixed(v0.7.0): this file keeps hidden fields right beside nodes of that release, whose leader removes them from each reply.

// markWhole sets core.Raw.Whole of the calls whose results are wrong without their hidden fields. It does not modify calls.
func markWhole(service *quorate.Service, calls []quorate.Call) []quorate.Call {
	cloned := false
	for i := range calls {
		raw := bridge.Raw(&calls[i])
		needed := core.MarshalsHidden // for a server of this node
		if raw.Once {                 // the call was made in Go
			needed = core.ReturnsHidden
		}
		if raw.Remote || !bridge.Service(service).Hides(needed, calls[i].Name, bridge.Call(&calls[i])) {
			continue // a client sets the flag itself
		}
		if !cloned {
			calls, cloned = slices.Clone(calls), true
		}
		bridge.Raw(&calls[i]).Whole = true
	}
	return calls
}

// dropUnneededHidden removes the hidden fields from the results of forwarded calls whose clients do not need them. A follower of
// v0.7.0 would pass them to its client if its release of the service does not know them. It does remove them from errors, but not from
// the errors inside the result of a transaction, of which no type tells.
func dropUnneededHidden(service *quorate.Service, calls []quorate.Call, replies []quorate.Reply) []quorate.Reply {
	for i := range replies {
		raw := bridge.Raw(&calls[i])
		if raw.Whole || raw.Address == "" {
			continue
		}
		if calls[i].Name == args.TxnName || bridge.Service(service).Hides(core.ReturnsHidden, calls[i].Name, bridge.Call(&calls[i])) {
			replies[i].Value, _ = packed.WithoutHidden(replies[i].Value)
		}
	}
	return replies
}
