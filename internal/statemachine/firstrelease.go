package statemachine

import (
	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal"
	"github.com/quorate/quorate/internal/args"
)

// matchesFirstRelease reports whether release 92da7ba can have given a call this fingerprint. A migrated state has
// such fingerprints for one window, and they cannot be converted: they hash the old form of the arguments.
func (r *runner) matchesFirstRelease(call *quorate.Call, known fingerprint) bool {
	op, ok := internal.Lookup(r.machine.service, call)
	if !ok {
		return false
	}
	for _, omitted := range []args.Omitted{args.LeftOut, args.AsZero, args.AsDefault} {
		list, err := args.ToFirstRelease(internal.Signature(op).Codec, internal.Raw(call).Args, omitted)
		old := *call
		internal.Raw(&old).Args = list
		if err == nil && r.fingerprint(&old) == known {
			return true
		}
	}
	return false
}
