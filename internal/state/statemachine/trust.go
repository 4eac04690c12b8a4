package statemachine

import (
	"encoding/json"
	"fmt"
	"slices"

	"github.com/quorate/quorate/internal/base/chanmutex"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/calls/entry"
	"github.com/quorate/quorate/internal/storage"
	"github.com/quorate/quorate/internal/types/index"
)

// This file keeps the machine's index.Trust in step with its state, and with the note that spares the next process of the same program
// its comparisons (storage/note.go). The note has a JSON array of notedIndex.
//
// The invariant is that the note on disk names no index that another leader has filled since. So the note is deleted before such an
// entry is merged, and the verdicts that remain are saved again later.

// notedIndex says that an index has matched its rows by the function of a program.
type notedIndex struct {
	Table string `json:"table"`
	Name  string `json:"name"`
	// Program identifies the executable, and Declaration is core.Service.DeclarationOf.
	Program     uint64 `json:"program"`
	Declaration uint64 `json:"declaration"`
	// Since is index.Standing.Since.
	Since uint64 `json:"since"`
}

// trustNote is the note of the current store.
type trustNote struct {
	// program is set once, by RequireTrust.
	program uint64
	// lock guards saved. It is held while the note is written, and while an index loses its trust.
	lock chanmutex.Mutex
	// saved is what this process has last written.
	saved []notedIndex
}

// Trust returns the standing of the service's indexes on this node.
func (m *Machine) Trust() *index.Trust { return m.scans.trust }

// RequireTrust makes the machine use only the indexes that a program has compared: those that the note of the state names, and those
// that get the verdict later. The note counts only if nothing was merged before. The service must have indexes.
func (m *Machine) RequireTrust(program uint64) {
	m.note.program = program
	service := bridge.Service(m.service)
	m.Trust().Reset(service.Info().Indexes, 0)
	var noted []notedIndex
	_ = json.Unmarshal(m.state().Note(), &noted) // without a note, all indexes are compared
	for _, x := range noted {
		id := index.ID{Table: x.Table, Name: x.Name}
		if x.Program == program && slices.Contains(service.Info().Indexes, id) && x.Declaration == service.DeclarationOf(id) {
			m.Trust().Settle(id, index.Matches, x.Since)
		}
	}
	_ = m.SaveTrust() // the old note does not outlast this process; a later call tries again
}

// SaveTrust writes the note if it is out of date.
func (m *Machine) SaveTrust() error {
	m.note.lock.Lock()
	defer m.note.lock.Unlock()
	service, standings := bridge.Service(m.service), m.Trust().Standings()
	var noted []notedIndex
	for _, id := range service.Info().Indexes {
		if s := standings[id]; s.Verdict == index.Matches {
			noted = append(noted, notedIndex{id.Table, id.Name, m.note.program, service.DeclarationOf(id), s.Since})
		}
	}
	if slices.Equal(noted, m.note.saved) {
		return nil
	}
	data, _ := json.Marshal(noted) // strings and numbers never fail
	err := m.state().SaveNote(data)
	if err == nil {
		m.note.saved = noted
	}
	return err
}

// reviewWork tells the trust of the tasks that an entry writes, before the entry leads to a revision. own is true if this
// machine has executed the entry. changesMarks reports whether an index gets or loses its mark.
func (m *Machine) reviewWork(writes []byte, own bool, revision uint64) (changesMarks bool, err error) {
	if m.Trust().Standings() == nil {
		return false, nil
	}
	decoder := entry.SkimWrites(writes)
	for w, ok := decoder.Next(); ok; w, ok = decoder.Next() {
		if storage.Space(w.Key[0]) != storage.Data {
			continue
		}
		changesMarks = changesMarks || index.IsMark(w.Key[1:])
		id, isTask := index.TaskOf(w.Key[1:])
		switch {
		case !isTask:
		case !own:
			if err := m.noteForeignWork(id, revision); err != nil {
				return false, err
			}
		case index.BeginsClearing(w.Value):
			m.Trust().NoteWork(id, index.OwnClearing, revision)
		default:
			m.Trust().NoteWork(id, index.OwnWork, revision)
		}
	}
	return changesMarks, nil
}

// noteForeignWork takes the trust from an index that another leader fills or clears.
func (m *Machine) noteForeignWork(id index.ID, revision uint64) error {
	m.note.lock.Lock()
	defer m.note.lock.Unlock()
	m.Trust().NoteWork(id, index.ForeignWork, revision)
	isNoted := slices.ContainsFunc(m.note.saved, func(x notedIndex) bool { return x.Table == id.Table && x.Name == id.Name })
	if !isNoted || m.Trust().Standings()[id].Verdict == index.Matches {
		return nil
	}
	if err := m.store.DeleteNote(); err != nil {
		return fmt.Errorf("delete the note of compared indexes: %w", err)
	}
	m.note.saved = nil
	return nil
}

// TrustAbsent trusts the indexes that have no entries in a merged state. If this node fills them, it need not compare them afterwards.
func (m *Machine) TrustAbsent(view *storage.View) {
	for id, s := range m.Trust().Standings() {
		if s.Verdict != index.Matches && id.IsAbsent(view) && view.Err() == nil { // a closed state looks empty
			m.Trust().Settle(id, index.Matches, view.Meta().Revision)
		}
	}
}

// distrustDuring calls replace, which makes a state with a revision the current one. Nothing is known about its indexes.
func (m *Machine) distrustDuring(revision uint64, replace func()) {
	m.note.lock.Lock()
	defer m.note.lock.Unlock()
	if m.Trust().Standings() != nil {
		m.Trust().Reset(bridge.Service(m.service).Info().Indexes, revision)
	}
	m.note.saved = nil
	replace()
}
