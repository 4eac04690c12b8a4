package integrity

import (
	"bytes"
	"cmp"
	"errors"
	"slices"
	"time"

	"github.com/quorate/quorate/internal/base/backoff"
	"github.com/quorate/quorate/internal/replication/raftgroup/snapshots"
	"github.com/quorate/quorate/internal/state/statemachine"
	"github.com/quorate/quorate/internal/storage"
)

// The store knows whether it is damaged, and so decides what this node serves. The monitor adds the description, keeps it
// in the journal, and acts. Each description belongs to one store, and ends when that is replaced.

// knownDamage is what this node knows of its own damage.
type knownDamage struct {
	// store is the one that state describes, and suspect the one that suspicion describes.
	store, suspect *storage.Store
	// state is damage to the store, suspicion a mismatch without a verdict, and log damage to the log. Each may be nil.
	state, suspicion, log *Damage
	// mismatches counts the entries that did not fit.
	mismatches uint64
	// hint may be nil.
	hint *hint
}

// current returns the worst damage, or nil.
func (k *knownDamage) current() *Damage { return cmp.Or(k.state, k.suspicion, k.log) }

func (m *Monitor) newDamage(kind Kind, cause string) Damage {
	return m.config.Journal.Record().NewDamage(kind, cause, m.now())
}

// Restore marks the state as it was when the node stopped. It is called before any entry is merged.
func (m *Monitor) Restore(store *storage.Store, generation uint64) {
	m.known.store = store
	if r := m.config.Journal.Record(); max(r.Confirmed, r.Received) > generation { // the record has outlasted its data
		m.config.Journal.update(0, func(r *Record) { r.Confirmed, r.Received = 0, 0 })
	}
	damage := m.config.Journal.Record().Damage
	switch {
	case damage == nil:
	case damage.Generation != generation: // the node stopped right after a refill
		m.noteRepair(Repair{Damage: *damage, Method: Refilled})
	case damage.Kind == Suspected:
		m.known.suspicion, m.known.suspect = new(*damage), store
		store.Suspect(errors.New(damage.Cause))
	case damage.Kind == Contents:
		m.known.state = new(*damage)
		store.Condemn(contentsError(damage.Cause))
	default:
		m.known.state = new(*damage)
		store.Distrust(causeError{damage.Cause, storage.ErrDamaged})
	}
}

// causeError has the text of a Damage, and wraps the errors of its kind.
type causeError struct {
	text  string
	wraps error
}

func (e causeError) Error() string { return e.text }
func (e causeError) Unwrap() error { return e.wraps }

func contentsError(cause string) error {
	return causeError{cause, errors.Join(storage.ErrDamaged, statemachine.ErrDiverged)}
}

// retryTimeoutsMax bounds the pause between two attempts at a verdict or a repair, in election timeouts.
const retryTimeoutsMax = 10

// watchDamage acts on damage until the node closes. It also looks without being woken, because a snapshot that is read or
// installed changes the store.
func (m *Monitor) watchDamage() {
	timeout := m.parts.ElectionTimeout
	pauses := backoff.Schedule{Min: timeout / 10, Max: retryTimeoutsMax * timeout}
	timer := time.NewTimer(0)
	defer timer.Stop()
	for failures := 0; ; {
		select {
		case <-timer.C:
		case <-m.woken:
		case <-m.ctx.Done():
			return
		}
		m.observeLog()
		m.observeState()
		m.saveDamage()
		if m.act() {
			failures = 0
			timer.Reset(timeout)
		} else {
			failures++
			timer.Reset(pauses.After(failures))
		}
	}
}

// act takes the next step for the damage that is known. It returns false if it has to be tried again.
func (m *Monitor) act() (done bool) {
	m.mu.Lock()
	known := m.known
	m.mu.Unlock()
	if known.state != nil {
		return m.repair(known)
	}
	done = m.reviewDisputes()
	done = (known.hint == nil || m.followHint(known)) && done
	return (known.suspicion == nil || m.resolveSuspicion(known)) && done
}

// observeState brings the description up to date with the store.
func (m *Monitor) observeState() {
	store := m.parts.Machine.Store()
	m.mu.Lock()
	replaced, repaired, folder := store != m.known.store, m.known.state, m.refills.folder
	if replaced {
		m.known.store, m.known.state, m.refills = store, nil, refillState{}
		if store.Damage() == nil { // otherwise the suspicion is about the new store
			m.known.suspicion = nil
		}
	}
	described := m.known.state != nil
	m.mu.Unlock()
	switch {
	case replaced && repaired != nil:
		m.noteRepair(Repair{Damage: *repaired, Method: Refilled, Folder: folder})
	case replaced && folder != "":
		m.log.Warn("a snapshot has replaced the state of this node while members differ; the old state is kept", "file", folder)
		fallthrough
	case replaced:
		m.config.Journal.Change(func(r *Record) { r.Verifying, r.Damage, r.Contested = nil, nil, false })
	}
	if err := store.Damage(); !described && errors.Is(err, storage.ErrDamaged) && !errors.Is(err, snapshots.ErrSuperseded) {
		m.noteStateDamage(m.newDamage(StateFile, err.Error()))
	}
	if store.Unusable() != nil {
		_ = store.Close() // Pebble would retry a failed compaction forever
	}
}

func (m *Monitor) noteStateDamage(damage Damage) {
	damage.Next = "the node looks for a member from which to refill its state"
	m.mu.Lock()
	m.known.state = cmp.Or(m.known.state, &damage)
	m.mu.Unlock()
	m.log.Error("the state of this node is damaged", "error", damage.Cause)
	m.saveDamage()
	m.Wake()
}

// forgetFileDamage ends damage that a whole verification, which began at a time, has not found again: a compaction has
// deleted the file, or the disk had returned wrong bytes only once.
func (m *Monitor) forgetFileDamage(store *storage.Store, began time.Time) {
	m.mu.Lock()
	damage := m.known.state
	gone := damage != nil && damage.Kind == StateFile && store == m.known.store && store.Unusable() == nil && damage.Found.Before(began)
	if gone {
		m.known.state = nil
		store.Distrust(nil)
	}
	m.mu.Unlock()
	if gone {
		m.noteRepair(Repair{Damage: *damage, Method: Rewritten})
		m.saveDamage()
	}
}

// saveDamage makes the damage of the state outlast a restart.
func (m *Monitor) saveDamage() {
	m.mu.Lock()
	damage := cmp.Or(m.known.state, m.known.suspicion)
	if damage != nil {
		damage = new(*damage)
		damage.Generation = m.parts.Snapshots.Generation()
	}
	isCurrent := m.known.store == m.parts.Machine.Store()
	m.mu.Unlock()
	saved := m.config.Journal.Record().Damage
	changed := (saved == nil) != (damage == nil) || saved != nil && (saved.Kind != damage.Kind || !slices.EqualFunc(saved.Keys, damage.Keys, bytes.Equal))
	if isCurrent && changed {
		m.config.Journal.update(0, func(r *Record) { r.Damage = damage })
	}
}

// setNext says what happens next about the damage of a kind. It logs each change.
func (m *Monitor) setNext(kind Kind, next string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, damage := range []**Damage{&m.known.state, &m.known.suspicion} {
		if d := *damage; d != nil && d.Kind == kind && d.Next != shorten(next) {
			*damage = new(*d)
			(*damage).Next = shorten(next)
			m.log.Warn("the state of this node is damaged or suspect: " + next)
		}
	}
}

// NoteLogDamage is wal.Options.OnDamage. Package raftgroup truncates the log after the damage.
func (m *Monitor) NoteLogDamage(err error) {
	m.log.Error("the log of this node is damaged", "error", err)
	damage := m.newDamage(LogFile, err.Error())
	damage.Next = "the node truncates its log once the state has the damaged entries"
	m.mu.Lock()
	defer m.mu.Unlock()
	m.known.log = cmp.Or(m.known.log, &damage)
}

// observeLog records the repair of the log.
func (m *Monitor) observeLog() {
	m.mu.Lock()
	damage := m.known.log
	m.mu.Unlock()
	if damage == nil || m.parts.WAL.Damage() != nil {
		return
	}
	m.noteRepair(Repair{Damage: *damage, Method: Truncated})
	m.mu.Lock()
	defer m.mu.Unlock()
	m.known.log = nil
}

func (m *Monitor) noteRepair(repair Repair) {
	m.mu.Lock()
	m.repaired = appendNewest(m.repaired, Repair{Damage: repair.Damage, At: time.Now()}, repairsKept)
	m.mu.Unlock()
	repair.At = m.now()
	log := m.log
	if repair.Folder != "" {
		log = log.With("file", repair.Folder)
	}
	log.Warn("damage was repaired: check the disk and the memory of this machine", "method", string(repair.Method), "reason", repair.Damage.Cause)
	m.config.Journal.update(0, func(r *Record) { r.AddRepair(repair) })
}
