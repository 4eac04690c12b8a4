package statemachine

import (
	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/types/args"
)

// Legacy(v0.2.0): this file recognizes the retries of calls whose fingerprints that release or v0.1.0 has made.

// migratedBelow is above the revision of every reply of release v0.1.0. A migrated state continues above it.
const migratedBelow = 1 << 40

// matchLegacy reports whether another release can have given a call this fingerprint, and returns the arguments that it
// covers. That release may have known that an argument is not a map.
func (r *runner) matchLegacy(call *quorate.Call, known fingerprint) (list [][]byte, matches bool) {
	list = bridge.Raw(call).Args
	if r.fingerprintWith(call, list) != known {
		return nil, false
	}
	return list, true
}

// matchesFirstRelease reports whether release v0.1.0 can have given a call this fingerprint. A migrated state has
// such fingerprints for one window, and they cannot be converted: they hash the old form of the arguments.
func (r *runner) matchesFirstRelease(call *quorate.Call, known fingerprint, revision uint64) bool {
	op, ok := bridge.Lookup(r.machine.service, call)
	// Different calls of today can have the same old form, so it must not match a reply of today.
	if !ok || revision >= migratedBelow || r.base.Revision < migratedBelow {
		return false
	}
	for _, omitted := range []args.Omitted{args.LeftOut, args.AsZero, args.AsDefault} {
		list, err := args.ToLegacy(bridge.Operation(op).Signature().Codec, bridge.Raw(call).Args, omitted)
		if err == nil && r.fingerprintWith(call, list) == known {
			return true
		}
	}
	return false
}
