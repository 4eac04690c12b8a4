// Package legacy converts between the calls and replies of release v0.1.0 and today's.
//
// Within internal, only files named legacy*.go may import this package. docs/internals/architecture.md says how to find the
// other code for older releases.
package legacy

// Legacy(v0.1.0): the whole package exists for the programs, clients and data of that release.

//lint:file-ignore SA1019 this package serves the deprecated names

import (
	"slices"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/core"
	"github.com/quorate/quorate/internal/types/args"
)

// RawPrefix begins the state keys of the hidden table in which Tx.Set and its relatives store raw
// keys. The state key is RawPrefix and the raw key verbatim, and the value is verbatim too.
//
//   - No name of a table contains a zero byte, so the table overlaps no other.
//   - The prefix does not count toward quorate.KeyBytesMax, so each old key fits.
//   - Backups hold raw keys like rows, and exports as stored_key and stored_row of the table "\u0000raw".
//   - A user needs rights for all keys (~*) to use raw keys. They count toward the bytes of such a user.
//   - In v0.1.0, raw access could also reach the rows of tables and of package kv, under
//     undocumented keys. Now it cannot: a raw key such as "kv\x00a" is only a raw key.
const RawPrefix = core.RawPrefix

// Args returns the arguments of a call in the wire form of v0.1.0 in today's form.
// It does not modify list, and leaves the check of the arguments to bridge.Check.
//
// One thing differs: a last field that is a slice took all remaining arguments, also inside TXN.
// The operations of package kv have the same fields in the same order, and all other arguments have
// the same bytes. A zero argument for a field with a default keeps its old meaning only with Replayed.
func Args(op *quorate.Operation, list [][]byte) ([][]byte, error) {
	converted, err := args.FromLegacy(bridge.Operation(op).Signature().Codec, list)
	return converted, core.ArgsError(err)
}

// Replayed returns a call, whose arguments are in today's form, that runs as it did in the log entry
// of v0.1.0 with the given index. seed is the seed in the header of that entry plus the position
// of the call in it. In the call and in those that it runs:
//
//   - Tx.Rand draws exactly the old numbers, and View.Index returns index.
//   - A default does not replace a zero argument.
//
// The call counts as checked, as each call in a log was. It keeps all this only within the process:
// pass it to Machine.Execute of the same service. The error is for an unknown operation.
func Replayed(s *quorate.Service, call quorate.Call, index, seed uint64) (quorate.Call, error) {
	op, ok := bridge.Lookup(s, &call)
	if !ok {
		return quorate.Call{}, bridge.Service(s).Unknown(call.Name)
	}
	inner := bridge.Call(&call)
	inner.Op, inner.Raw.Checked = bridge.Operation(op).Replayed(index, seed), true
	return call, nil
}

// Calls returns calls in which those from quorate.NewCall have the names of their operations, and deprecated fields have moved
// to their successors. It does not modify its argument. Each public Executor applies Calls and Replies.
func Calls(s *quorate.Service, calls []quorate.Call) []quorate.Call {
	cloned := false
	for i := range calls {
		if c := &calls[i]; c.Read == 0 && c.Settled == 0 && !bridge.Call(c).IsUnresolved() {
			continue
		}
		if !cloned {
			calls, cloned = slices.Clone(calls), true
		}
		c := &calls[i]
		bridge.Service(s).ResolveLegacy(&c.Name, bridge.Call(c))
		c.StaleMax, c.Read = max(c.StaleMax, c.Read), 0
		bridge.Raw(c).AckedBelow, c.Settled = max(bridge.Raw(c).AckedBelow, c.Settled), 0
	}
	return calls
}

// WithOutcome returns an error in which the deprecated field Outcome agrees with OutcomeUnknown. It returns a copy,
// because errors are shared.
func WithOutcome(err error) error {
	e, ok := err.(*quorate.Error)
	if !ok || e == nil || !e.OutcomeUnknown || e.Outcome == quorate.Unknown {
		return err
	}
	filled := bridge.ErrorFields(e)
	filled.Outcome, filled.Original = uint8(quorate.Unknown), e
	return filled.Err()
}

// Replies sets the deprecated fields of replies and of their errors, and returns the replies.
func Replies(replies []quorate.Reply) []quorate.Reply {
	for i := range replies {
		r := &replies[i]
		r.Index = r.Revision
		if r.Err != nil {
			r.Err = WithOutcome(r.Err)
		}
	}
	return replies
}
