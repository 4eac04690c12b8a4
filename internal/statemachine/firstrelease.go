package statemachine

import (
	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal"
	"github.com/quorate/quorate/internal/args"
)

// migratedBelow is above the revision of every reply of release 92da7ba. A migrated state continues above it.
const migratedBelow = 1 << 40

// matchesOlderRelease reports whether an older release can have given a call this fingerprint.
func (r *runner) matchesOlderRelease(call *quorate.Call, known fingerprint, revision uint64) bool {
	op, ok := internal.Lookup(r.machine.service, call)
	if !ok {
		return false
	}
	list, err := args.WithoutEmptyMaps(internal.Signature(op).Codec, internal.Raw(call).Args)
	old := *call
	internal.Raw(&old).Args = list
	return err == nil && r.fingerprint(&old) == known || r.matchesFirstRelease(call, known, revision)
}

// matchesFirstRelease reports whether release 92da7ba can have given a call this fingerprint. A migrated state has
// such fingerprints for one window, and they cannot be converted: they hash the old form of the arguments.
func (r *runner) matchesFirstRelease(call *quorate.Call, known fingerprint, revision uint64) bool {
	op, ok := internal.Lookup(r.machine.service, call)
	// Different calls of today can have the same old form, so it must not match a reply of today.
	if !ok || revision >= migratedBelow || r.base.Revision < migratedBelow {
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
