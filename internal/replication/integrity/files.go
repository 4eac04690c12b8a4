package integrity

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/quorate/quorate/internal/storage"
)

// FileProgress is how far a verification of the files has come. Files are numbered in the order of their creation.
type FileProgress struct {
	Began time.Time `json:"began"`
	// Segment is the last verified file of the log, and Table that of the state. LogDone is true once the log is verified.
	Segment uint64 `json:"segment,omitempty"`
	LogDone bool   `json:"log_done,omitempty"`
	Table   uint64 `json:"table,omitempty"`
}

// verifyIfDue continues the verification that the journal has, or begins the next one.
func (m *Monitor) verifyIfDue(running time.Duration) {
	record := m.config.Journal.Record()
	if record.Verifying == nil && !m.isDue(record.Verified.Ended, running) {
		return
	}
	v := verification{monitor: m, pacer: pacer{bytesPerSecond: m.config.BytesPerSecond}, resumable: true}
	if record.Verifying != nil {
		v.progress = *record.Verifying
	}
	if err := v.run(m.ctx); err != nil && err != errUnusable && m.ctx.Err() == nil {
		m.log.Warn("cannot verify the files of this node; retrying", "error", err)
	}
}

// verification is one pass over the files of this node.
type verification struct {
	monitor *Monitor
	pacer   pacer
	// resumable is true if the journal gets the progress.
	resumable bool
	progress  FileProgress
	// smallFilesAt is when the small files were last verified.
	smallFilesAt time.Time
	found        []string
	// distrusted is true if this pass has found damage to the state.
	distrusted bool
}

func (v *verification) run(ctx context.Context) error {
	m := v.monitor
	if v.progress.Began.IsZero() {
		v.progress.Began = m.now()
	}
	smallErr := v.verifySmallFiles() // it must not hide damage in the other files
	if err := v.verifyLog(ctx); err != nil {
		return err
	}
	if err := v.verifyTables(ctx); err != nil {
		return err
	}
	m.config.Journal.update(0, func(r *Record) {
		if v.resumable {
			r.Verifying = nil
		}
		if smallErr == nil {
			r.Verified.Ended = m.now()
		}
		if smallErr == nil && len(v.found) == 0 {
			r.Verified.Began = v.progress.Began
		}
	})
	return smallErr
}

// verifySmallFiles verifies the files whose content the node has in memory, and writes the damaged ones again.
func (v *verification) verifySmallFiles() error {
	m := v.monitor
	v.smallFilesAt = time.Now()
	rewritten, err := m.config.VerifyOwn()
	note := func(name string, verify func() (bool, error)) {
		was, failure := verify()
		if err = errors.Join(err, failure); was {
			rewritten = append(rewritten, name)
		}
	}
	note("wal/vote", m.parts.WAL.VerifyVote)
	if m.parts.WAL.Missing() == "" { // otherwise the directory is being removed, which stops the node
		note("snapshot", m.parts.Snapshots.VerifyNote)
	}
	if store := m.parts.Machine.Store(); store.Err() == nil {
		names, failure := store.VerifyMetadata()
		rewritten = append(rewritten, names...)
		if errors.Is(failure, storage.ErrDamaged) && store.Err() == nil {
			v.distrust(store, failure)
		} else if store.Err() == nil {
			err = errors.Join(err, failure)
		}
	}
	for _, name := range rewritten {
		cause := fmt.Sprintf("the file %s was not what this node had written", name)
		v.found = append(v.found, shorten(cause))
		m.noteRepair(Repair{Damage: m.newDamage(SmallFile, cause), Method: Rewritten})
	}
	return err
}

func (v *verification) verifyLog(ctx context.Context) error {
	if v.progress.LogDone {
		return nil
	}
	log := v.monitor.parts.WAL
	note := func() {
		if damage := log.Damage(); damage != nil && !slices.Contains(v.found, shorten(damage.Error())) {
			v.found = append(v.found, shorten(damage.Error()))
		}
	}
	err := log.Verify(v.progress.Segment, v.pacer.forReads(ctx), func(segment uint64) {
		note()
		v.progress.Segment = segment
		v.advance()
	})
	note()
	v.progress.LogDone = err == nil
	return err
}

var errUnusable = errors.New("the state is unusable")

func (v *verification) verifyTables(ctx context.Context) error {
	m := v.monitor
	store, whole := m.parts.Machine.Store(), v.progress.Table == 0
	err := store.VerifyTables(v.progress.Table, v.pacer.forReads(ctx), func(table uint64) {
		v.progress.Table = table
		v.advance()
	})
	switch {
	case store != m.parts.Machine.Store():
		v.progress.Table = 0 // the files of the new state have other numbers
		return v.verifyTables(ctx)
	case store.Unusable() != nil:
		return errUnusable
	case errors.Is(err, storage.ErrDamaged):
		v.distrust(store, err)
	case err != nil:
		return err
	case whole && !v.distrusted:
		m.forgetFileDamage(store, v.progress.Began)
	}
	return nil
}

func (v *verification) distrust(store *storage.Store, damage error) {
	v.found, v.distrusted = append(v.found, shorten(damage.Error())), true
	store.Distrust(damage)
	v.monitor.Wake()
}

// advance is called after each file. A pass over a large state takes hours, and the small files need not wait for its end.
func (v *verification) advance() {
	m := v.monitor
	if !v.resumable {
		return
	}
	m.config.Journal.update(progressInterval, func(r *Record) { r.Verifying = new(v.progress) })
	if time.Since(v.smallFilesAt) >= m.config.Interval {
		_ = v.verifySmallFiles() // the next pass reports an error that lasts
	}
}
