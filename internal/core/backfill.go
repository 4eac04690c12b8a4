package core

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/quorate/quorate/internal/types/index"
	"github.com/quorate/quorate/internal/types/schema"
)

// A write of another release restarts a backfill, and the leader does not run the function for that write instead. A deletion has
// no row to pass, and a failure would have to fail a write that the other release has accepted. A backfill that would overwrite
// newer rows refuses a start, but stops no running node: one write could otherwise stop a majority.
//
// Failed rows are in the state, so they survive a failover and every node can name them. A row that ends the process is noted in
// a file instead, because a dying leader commits nothing.

// Backfill is a quorate.Backfill without type parameters. Package index keeps its progress, as for an index.
type Backfill struct {
	name     string
	id       index.ID
	table    *Table
	run      func(tx *Handle, row *Slot) error
	readyKey []byte
}

// NewBackfill returns a backfill over a table. It panics if an argument is missing or the name is not valid.
func NewBackfill(table *Table, name string, run func(tx *Handle, row *Slot) error) *Backfill {
	err := checkName(name)
	if table == nil {
		err = errors.New(zeroTable)
	} else if run == nil {
		err = errors.New("the function is nil")
	}
	if err != nil {
		panic(fmt.Sprintf("quorate: backfill %q: %v", name, err))
	}
	id := index.BackfillID(table.name, name)
	return &Backfill{name: name, id: id, table: table, run: run, readyKey: id.ReadyKey()}
}

// zeroBackfill is the error for the zero Backfill.
const zeroBackfill = "a backfill is the zero Backfill: create it with quorate.NewBackfill"

func (b *Backfill) addTo(s *Service) error {
	if b == nil {
		return errors.New(zeroBackfill)
	}
	if other := s.backfills[b.name]; other != nil && other != b {
		return fmt.Errorf("two backfills are called %q: rename one, or use one variable for both%s", b.name,
			s.owners(other, b, func(in *Service) any { return in.backfills[b.name] }))
	}
	s.backfills[b.name] = b
	return b.table.addTo(s)
}

// IsComplete is quorate.Backfill.Complete. The backfill may be nil.
func (b *Backfill) IsComplete(view *Handle) bool {
	defer view.leave()
	if !view.enter() {
		return false
	}
	if b == nil {
		view.fault(zeroBackfill)
	}
	if s := view.service; s != nil && s.backfills[b.name] != b {
		view.fail(Errorf(CodeInternal, "backfill %q of table %q is not part of service %q: list it in quorate.Define(%[3]q, …)", b.name, b.table.name, s.name))
	}
	_, complete := view.state.Get(b.readyKey)
	return complete
}

// writer says who has made the writes of a transaction, unless that is the code of the handle's service.
type writer struct {
	// bypasses is true for a repair and for the step of a fill, whose writes no command of any release makes. repaired has the
	// tables of a repair.
	bypasses bool
	repaired []string
	// declared is nil unless the transaction is from a follower. It then has its keys for which isDeclaration is true.
	declared map[string]bool
}

func (h *Handle) ownWriter() *writer {
	if h.writer == nil {
		h.writer = new(writer)
	}
	return h.writer
}

// repairTable is called before a write to a table that no code of the service makes.
func (h *Handle) repairTable(t *Table) {
	w := h.ownWriter()
	if !slices.Contains(w.repaired, t.name) {
		w.bypasses, w.repaired = true, append(w.repaired, t.name)
	}
	if !h.at.Optimistic { // otherwise the leader restarts the backfills when it commits the transaction
		h.restartBackfills(nil)
	}
}

// DeclareBackfills calls declare with the keys by which the finished transaction of a follower tells the leader which backfills its
// release has, and which tables it has repaired.
func DeclareBackfills(tx *Handle, declare func(key []byte)) {
	var repaired []string
	if tx.writer != nil {
		repaired = tx.writer.repaired
	}
	for _, table := range repaired {
		declare([]byte(index.RepairedPrefix + table))
	}
	for _, id := range tx.service.info.Backfills {
		declare(declaration(id, len(repaired) > 0))
	}
}

// declaration returns the key that declares a backfill. A repair has another key, which is part of the stored format.
func declaration(id index.ID, repairs bool) []byte {
	if repairs {
		return append(id.DeclaredKey(), 0)
	}
	return id.DeclaredKey()
}

// isDeclaration reports whether a key is from DeclareBackfills, or has index.PredatedPrefix.
func isDeclaration(key []byte) bool {
	return bytes.HasPrefix(key, []byte(index.DeclaredPrefix)) || bytes.HasPrefix(key, []byte(index.RepairedPrefix)) ||
		bytes.HasPrefix(key, []byte(index.PredatedPrefix))
}

// restartBackfills is called on the leader for writes that may lack the form which the backfills of the service produce.
// declared has the keys of DeclareBackfills if they are from a follower, and is nil otherwise.
//
// A release without a backfill restarts it by a write to any table, because the function may use further tables for the new rows.
// A repair restarts it only by a table that the function has used, or an operator could keep it from ever completing.
func (h *Handle) restartBackfills(declared map[string]bool) {
	w := h.ownWriter()
	w.declared = declared
	for key := range declared {
		if table, ok := strings.CutPrefix(key, index.RepairedPrefix); ok {
			w.bypasses, w.repaired = true, append(w.repaired, table)
		}
	}
	for _, id := range h.service.info.Backfills {
		if (h.writerLacks(id) || h.hasRepairedFor(id)) && id.Restart(h.writable) {
			schema.Touch(h.writable, id.VisitedTable())
		}
	}
}

// writerLacks reports whether the writes of a transaction are from a release without a backfill.
func (h *Handle) writerLacks(id index.ID) bool {
	if w := h.writer; w != nil && w.declared != nil {
		return !w.declared[string(declaration(id, len(w.repaired) > 0))]
	}
	return !slices.Contains(h.service.info.Backfills, id)
}

// writerPredates reports whether the writes of a transaction are from a release that lacks a recorded field of a table. own is
// schema.Predated for this release.
func (h *Handle) writerPredates(table string, own []string) bool {
	if w := h.writer; w != nil && w.declared != nil {
		return w.declared[index.PredatedPrefix+table]
	}
	return slices.Contains(own, table)
}

// hasRepairedFor reports whether the transaction has repaired a table on which a backfill may depend.
func (h *Handle) hasRepairedFor(id index.ID) bool {
	if len(h.writer.repaired) == 0 {
		return false
	}
	record := schema.LoadBackfill(h.state, id)
	return !id.IsTraced(h.state) || slices.ContainsFunc(h.writer.repaired, func(table string) bool {
		// The rows of a retired table are read under the name of the table to which they move.
		return record.Uses(table) || h.service.retired[table] != nil
	})
}

// NoteAhead is called on the leader after a transaction that has written some tables. It records the tables in which that has left
// rows that are newer than the source of a backfill. records may lack the changes of the latest transactions. predated is
// schema.Predated for this release.
func NoteAhead(tx *Handle, state index.State, records schema.Backfills, written, predated []string) {
	if tx.writer != nil && tx.writer.bypasses {
		return
	}
	for _, b := range records {
		if !tx.writerLacks(b.ID) {
			continue
		}
		ahead := slices.DeleteFunc(records.NewlyAhead(b, written), func(table string) bool { return tx.writerPredates(table, predated) })
		if len(ahead) > 0 {
			b = schema.LoadBackfill(state, b.ID)
			b.Ahead = schema.Add(b.Ahead, ahead...)
			b.Store(state)
		}
	}
}
