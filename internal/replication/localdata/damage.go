package localdata

import (
	"errors"
	"fmt"

	"github.com/quorate/quorate/internal/state/statemachine"
	"github.com/quorate/quorate/internal/storage"
	"github.com/quorate/quorate/internal/storage/wal"
)

// Damage returns why the state is damaged or suspect, or nil.
func (d *Data) Damage() error { return d.Machine.Store().Damage() }

// Unusable returns the damage because of which the state merges no entries, or nil.
func (d *Data) Unusable() error { return d.Machine.Store().Unusable() }

// CheckLogEnd returns a wal.ErrCorrupt if the state reflects entries or a term that the log has lost. It is called before
// raft starts.
func (d *Data) CheckLogEnd() error {
	_, term := d.Snapshots.Last()
	_, servers := d.Snapshots.Configuration() // there are none after Rescue, which has dropped the vote
	if own := d.WAL.Vote().Term; own < term && len(servers) > 0 {
		return fmt.Errorf("%w: its term is %d, but the state has reached term %d: the log was removed, or is older than the state", wal.ErrCorrupt, own, term)
	}
	if err := d.Snapshots.CheckLogEnd(d.Machine.Meta().Index, d.WAL.LastIndex()); err != nil {
		return fmt.Errorf("%w: %w", wal.ErrCorrupt, err)
	}
	return nil
}

// stateFailed stops the node after an error of the disk. The monitor decides about a damaged state.
func (d *Data) stateFailed(err error) {
	if d.config.Integrity != nil && errors.Is(err, storage.ErrDamaged) {
		d.config.Integrity.Wake()
		return
	}
	d.config.Failed(err)
}

// unlessRepairable returns an error of the state during Close, unless it is damage. The log has all that the state has not
// stored, and the monitor decides about the damage after the next start.
func (d *Data) unlessRepairable(err error) error {
	if d.config.Integrity == nil || !errors.Is(err, storage.ErrDamaged) {
		return err
	}
	d.config.Log.Error("the state of this node is damaged", "error", err)
	return nil
}

func (d *Data) noteLogDamage(err error) {
	if d.config.Integrity != nil {
		d.config.Integrity.NoteLogDamage(err)
	}
}

func (d *Data) tolerate(mismatch statemachine.Mismatch) bool {
	return d.config.Integrity != nil && d.config.Integrity.Tolerate(d.Machine.Store(), mismatch)
}

func (d *Data) overwritten(key []byte, index uint64) {
	if d.config.Integrity != nil {
		d.config.Integrity.Overwritten(key, index)
	}
}

func (d *Data) asideFolder() string {
	if d.config.Integrity == nil {
		return ""
	}
	return d.config.Integrity.AsideFolder()
}
