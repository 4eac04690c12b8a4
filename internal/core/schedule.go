package core

import (
	"bytes"
	"cmp"
	"reflect"
	"time"
)

// A schedule is an index of the times at which rows are due, and a trigger that runs the first rows of that index. It stores nothing
// else. A row takes effect once because the transaction that runs it also removes its entry. So a release without the schedule just
// lacks an index, and the rows that have become due meanwhile run when the schedule returns.
//
// schedule_run.go has one run of the trigger, and schedule_failures.go what the leader remembers between runs.

// Schedule is the part of quorate.Schedule.
type Schedule struct {
	name string
	// due sets the Key of a slot to the time of a row, like the function of an index.
	due func(row, into *Slot) bool
	run func(tx *Handle, row *Slot) error
	// err is what is wrong with the declaration. Define refuses it. Otherwise the fields below are set.
	err     error
	index   *Index
	trigger *Trigger
	backlog *Extension
	// zeroEntries is the prefix of the entries with the zero time.
	zeroEntries []byte
}

// NewSchedule adds a schedule to a table. The table and the functions may be nil.
func NewSchedule(table *Table, name string, due func(row, into *Slot) bool, run func(tx *Handle, row *Slot) error) *Schedule {
	s := &Schedule{name: name, due: due, run: run, err: checkDeclaration(ScheduleKind, table, name, due != nil && run != nil)}
	if s.err != nil {
		return s
	}
	s.index = NewIndex(table, name, reflect.TypeFor[time.Time](), false, s.timeOf)
	s.trigger = &Trigger{Name: name, schedule: s}
	s.backlog = Backlog{Kind: ScheduleKind, Name: name, Count: s.countDue}.Extension()
	s.zeroEntries = s.entriesAt(time.Time{})
	table.schedules = append(table.schedules, s)
	return s
}

func (s *Schedule) addTo(service *Service) error {
	if s.err != nil {
		return s.err
	}
	return cmp.Or(s.trigger.addTo(service), s.index.addTo(service), s.backlog.addTo(service))
}

// timeOf is the function of the index. A row for which due panics would stop the fill of the index, and with it all other rows. So
// that row is due at the zero time instead, and fails alone when it runs.
func (s *Schedule) timeOf(row, into *Slot) (scheduled bool) {
	defer func() {
		if recover() != nil {
			*into.Key.(*time.Time), scheduled = time.Time{}, true
		}
	}()
	return s.due(row, into)
}

// call calls the function for a row, after repeating any panic that timeOf has hidden.
func (s *Schedule) call(tx *Handle, row *Slot, entry []byte) error {
	if bytes.HasPrefix(entry, s.zeroEntries) {
		s.due(row, s.index.results.Get().(*Slot))
	}
	return s.run(tx, row)
}

// entriesAt returns the prefix of the entries with a time.
func (s *Schedule) entriesAt(t time.Time) []byte {
	return s.index.key.Append([]byte(s.index.prefix), reflect.ValueOf(&t).Elem())
}

// isReady reports whether the index has exactly the scheduled rows.
func (s *Schedule) isReady(view *Handle) bool {
	return view.unfinishedChain(s.index.table) == nil && s.index.usable(view)
}

// dueCountMax bounds the rows that countDue counts: a few tenths of a second.
const dueCountMax = 1_000_000

// countDue returns the number of rows that are due, or 0 while the index is not ready.
func (s *Schedule) countDue(view *Handle) (count uint64) {
	end := prefixEnd(s.entriesAt(view.Now()))
	view.use(func() {
		if !s.isReady(view) {
			return
		}
		for range ScanKeys(view.state, []byte(s.index.prefix), end) {
			count++
			if count == dueCountMax {
				return
			}
		}
	})
	return count
}
