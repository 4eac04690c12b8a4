package replica

import (
	"errors"
	"fmt"

	"github.com/quorate/quorate/internal/replication/integrity"
	"github.com/quorate/quorate/internal/replication/raftgroup/snapshots"
	"github.com/quorate/quorate/internal/state/statemachine"
	"github.com/quorate/quorate/internal/storage"
	"github.com/quorate/quorate/internal/storage/wal"
)

// Integrity returns the monitor of a replica with Config.Integrity.
func (r *Replica) Integrity() *integrity.Monitor { return r.integrity }

// Damage returns why the state is damaged or suspect, or nil.
func (r *Replica) Damage() error { return r.machine.Store().Damage() }

// Unusable returns the damage because of which the state merges no entries, or nil.
func (r *Replica) Unusable() error { return r.machine.Store().Unusable() }

// CheckLogEnd returns a wal.ErrCorrupt if the state reflects entries that the log has lost. It is called before Start.
func (r *Replica) CheckLogEnd() error {
	if err := r.snapshots.CheckLogEnd(r.machine.Meta().Index, r.wal.LastIndex()); err != nil {
		return fmt.Errorf("%w: %w", wal.ErrCorrupt, err)
	}
	return nil
}

// stateFailed stops the replica after an error of the disk. The monitor decides about a damaged state.
func (r *Replica) stateFailed(err error) {
	if r.integrity != nil && errors.Is(err, storage.ErrDamaged) {
		r.integrity.Wake()
		return
	}
	r.config.Failed(err)
}

// openLog opens the log. A replica that can repair it accepts damage that its newest snapshot covers. That removes no
// entry from the disk yet: the repair begins after OpenSnapshots has checked the state against the snapshot.
func (r *Replica) openLog(o wal.Options) (*wal.Log, error) {
	log, damage := wal.Open(o)
	if r.integrity == nil || !errors.Is(damage, wal.ErrCorrupt) {
		return log, damage
	}
	var err error
	o.Covered, o.CoveredTerm, err = snapshots.Newest(o.FS, r.config.Dir, o.Group)
	if err != nil || o.Covered == 0 {
		return nil, damage
	}
	return wal.Open(o)
}

// unlessRepairable returns an error of the state during Close, unless it is damage. The log has all that the state has not
// stored, and the monitor decides about the damage after the next start.
func (r *Replica) unlessRepairable(err error) error {
	if r.integrity == nil || !errors.Is(err, storage.ErrDamaged) {
		return err
	}
	r.config.Log.Error("the state of this node is damaged", "error", err)
	return nil
}

func (r *Replica) noteLogDamage(err error) {
	if r.integrity != nil {
		r.integrity.NoteLogDamage(err)
	}
}

func (r *Replica) tolerate(mismatch statemachine.Mismatch) bool {
	return r.integrity != nil && r.integrity.Tolerate(r.machine.Store(), mismatch)
}

func (r *Replica) asideFolder() string {
	if r.integrity == nil {
		return ""
	}
	return r.integrity.AsideFolder()
}
