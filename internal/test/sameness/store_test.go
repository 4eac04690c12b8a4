package sameness_test

import (
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate"
)

// store is the state of a Local or a cluster. It gives each run of a call the same rows.
type store struct {
	t       *testing.T
	tables  []*table
	db      quorate.DB
	advance func(time.Duration)

	// rows is the state before each run, and listings is how each table then reads.
	rows     rows
	listings []string
}

// reset sets the rows for the next call. The rows in expired are stored too, and then expire.
func (s *store) reset(next, expired rows) {
	s.rows = next
	if len(expired) > 0 {
		s.update(func(tx *quorate.Tx) {
			s.loadAll(tx)
			for at, r := range expired {
				at.table.typed.write(tx, putWithExpiry, at.key, r.value, tx.Now().Add(time.Millisecond))
			}
		})
		s.advance(2 * time.Millisecond)
	}
	s.update(func(tx *quorate.Tx) {
		if len(expired) == 0 {
			s.loadAll(tx)
		}
		s.listings = s.list(tx)
	})
}

// collect returns the rows and marks that a run has left, and undoes its writes.
func (s *store) collect() (listing string, counted [2]int64) {
	s.update(func(tx *quorate.Tx) {
		listings := s.list(tx)
		listing = strings.Join(listings, "")
		for i, t := range s.tables {
			if listings[i] != s.listings[i] {
				s.load(tx, t)
			}
		}
		for counter := range counted {
			counted[counter], _ = marks.Get(tx, int64(counter))
			marks.Delete(tx, int64(counter))
		}
	})
	return listing, counted
}

func (s *store) list(tx *quorate.Tx) (listings []string) {
	for _, t := range s.tables {
		r := runner{reader: tx}
		_ = r.run(t.listing()) // only the action fail returns an error
		listings = append(listings, r.reads.String())
	}
	return listings
}

func (s *store) loadAll(tx *quorate.Tx) {
	for _, t := range s.tables {
		s.load(tx, t)
	}
}

func (s *store) load(tx *quorate.Tx, t *table) {
	for key := range keyCount {
		t.typed.write(tx, remove, key, nil, time.Time{})
	}
	for key := range keyCount {
		if r, ok := s.rows[location{t, key}]; ok {
			t.typed.write(tx, putWithExpiry, key, r.value, expiryTime(r.expiry))
		}
	}
}

func (s *store) update(fn func(tx *quorate.Tx)) {
	err := s.db.Update(s.t.Context(), func(tx *quorate.Tx) error {
		fn(tx)
		return nil
	})
	if err != nil {
		s.t.Fatalf("list or load the rows between two runs: %v", err)
	}
}
