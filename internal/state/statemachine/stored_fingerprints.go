package statemachine

import (
	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/types/args"
)

// This file recognizes the retries of calls whose stored fingerprints have another form than hashedArgs.

// migratedBelow is above the revision of every reply of release v0.1.0. A migrated state continues above it.
const migratedBelow = 1 << 40

// matchWholeArgs reports whether a fingerprint covers all arguments of a call, and returns them.
//
// Stored(v0.6.0): the release that made the fingerprint may have known that an argument is not a map, and then kept it.
func (r *runner) matchWholeArgs(call *quorate.Call, known fingerprint) (list [][]byte, matches bool) {
	list = bridge.Raw(call).Args
	if r.fingerprintWith(call, list) != known {
		return nil, false
	}
	return list, true
}

// matchesFirstRelease reports whether release v0.1.0 can have given a call this fingerprint.
//
// Stored(v0.1.0): a migrated state has such fingerprints for one window, and they cannot be converted: they hash the
// old form of the arguments.
func (r *runner) matchesFirstRelease(call *quorate.Call, known fingerprint, revision uint64) bool {
	op, ok := bridge.Lookup(r.machine.service, call)
	// Different calls of today can have the same old form, so it must not match a reply of today.
	if !ok || revision >= migratedBelow || r.base.Revision < migratedBelow {
		return false
	}
	for _, omitted := range []args.Omitted{args.LeftOut, args.AsZero, args.AsDefault} {
		list, err := args.ToV010(bridge.Operation(op).Signature().Codec, bridge.Raw(call).Args, omitted)
		if err == nil && r.fingerprintWith(call, list) == known {
			return true
		}
	}
	return false
}
