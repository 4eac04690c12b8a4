package kv

import (
	"slices"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/bridge"
)

// DeletePrefix deletes the keys with a prefix, in batches as Flush does: while More is true, the caller repeats it with
// After set to Next.
//
// A user who may not call FLUSH needs the rule +delete_prefix. Keys that the user may not read are skipped, and a key that
// the user may only read fails its batch, also in a dry run.
type DeletePrefix struct {
	Prefix Key  `doc:"literal beginning of the keys; must not be empty"`
	DryRun bool `json:"dry_run" default:"false" doc:"count the keys and delete nothing"`
	After  Key  `default:"" doc:"the value of next from the previous batch"`
}

// PrefixBatch is the result of one DeletePrefix.
type PrefixBatch struct {
	// Keys counts the keys that were deleted, or that a dry run would delete.
	Keys int64
	Next Key
	More bool
}

func deletePrefixOperation() quorate.Operation {
	op := bridge.BuiltInWrite[DeletePrefix]("DELETE_PREFIX", "Delete the keys with a prefix in batches, and count them. A dry run only counts them.")
	bridge.Operation(&op).Info().Yields = true
	return op
}

// Validate returns an error if the prefix is empty, or if an argument is too long for a key.
func (d DeletePrefix) Validate() error {
	if d.Prefix == "" {
		return quorate.Errorf(quorate.CodeInvalid, "the prefix is empty: use flush to delete all keys")
	}
	return checkLength(d.Prefix, d.After)
}

// Apply implements quorate.Command.
func (d DeletePrefix) Apply(tx *quorate.Tx) (PrefixBatch, error) {
	if err := bridge.Refusal(tx, d.Validate()); err != nil {
		return PrefixBatch{}, err
	}
	bridge.Handle(&tx.View).BeginSpan()
	defer bridge.Handle(&tx.View).EndSpan()
	if user := bridge.Handle(&tx.View).At().User; user != nil && !slices.Contains(user.Operations, "+delete_prefix") {
		bridge.Handle(&tx.View).CheckOperation("FLUSH", true) // stored rules such as -@dangerous name only that operation
	}
	done := deleteBatch(tx, keyRange{prefix: d.Prefix, after: d.After}, d.DryRun)
	return PrefixBatch{Keys: done.Deleted, Next: done.Next, More: done.More}, nil
}
