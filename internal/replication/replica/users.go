package replica

import (
	"cmp"
	"context"
	"slices"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/acl"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/core"
	"github.com/quorate/quorate/internal/state/statemachine"
)

// Users returns the users in the state of a replica.
func (r *Replica) Users() *acl.List { return r.data.Machine.Users() }

// withOrigin gives the origin in ctx to the calls that have none.
func withOrigin(ctx context.Context, calls []quorate.Call) []quorate.Call {
	origin := acl.OriginOf(ctx)
	cloned := false
	for i := 0; i < len(calls) && origin.Login != ""; i++ {
		if bridge.Raw(&calls[i]).Login != "" {
			continue
		}
		if !cloned {
			calls = slices.Clone(calls) // the caller may use its slice for other users
			cloned = true
		}
		bridge.SetOrigin(&calls[i], origin)
	}
	return calls
}

// admitFunction returns for whom a function runs, and counts it as a call of that user.
func (r *Replica) admitFunction(ctx context.Context) (statemachine.Actor, error) {
	login := acl.OriginOf(ctx).Login
	actor := statemachine.Actor{Caller: cmp.Or(quorate.CallerOf(ctx), login.Caller()), Origin: acl.OriginOf(ctx), TraceParent: quorate.TraceParentOf(ctx)}
	if len(actor.Caller) > core.CallerBytesMax {
		return actor, quorate.Errorf(quorate.CodeInvalid, "a caller of %d bytes is over the limit of %d", len(actor.Caller), core.CallerBytesMax)
	}
	return actor, r.rates.Admit(r.data.Machine.Users(), login)
}
