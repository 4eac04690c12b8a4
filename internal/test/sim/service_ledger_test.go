package sim_test

import (
	"maps"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/lease"
)

// ledgerRow is a row of the table that releases change. Each migration changes the meaning of Stored.
type ledgerRow struct {
	Stored, Group int64
	// Repaired is set by the operator, and lets the row pass a faulty function.
	Repaired bool
}

type ledgerTable = quorate.Table[string, ledgerRow]

// ledgerGroups is the number of keys in the index of the ledger.
const ledgerGroups = 3

// putAmount stores an amount in the form of the release that runs it, and may attach the row to a session. An amount of
// 0 deletes the row.
type putAmount struct {
	Key     string
	Amount  int64
	Session lease.ID
}

func (c putAmount) Apply(tx *quorate.Tx) (bool, error) {
	r := releaseOf(&tx.View)
	if c.Amount == 0 {
		r.table.Delete(tx, r.prefix+c.Key)
		return true, nil
	}
	r.table.Put(tx, r.prefix+c.Key, ledgerRow{Stored: c.Amount + r.offset, Group: c.Amount % ledgerGroups})
	if c.Session != 0 {
		return true, lease.Attach(tx, c.Session, r.table, r.prefix+c.Key)
	}
	return true, nil
}

// readAmounts returns the amounts under some keys. Path is "key", "range" or "index".
type readAmounts struct {
	Path string
	Keys []string
}

func (q readAmounts) Read(view *quorate.View) (map[string]int64, error) {
	r, rows := releaseOf(view), make(map[string]ledgerRow)
	switch q.Path {
	case "range":
		maps.Insert(rows, r.table.Range(view))
	case "index":
		for group := range int64(ledgerGroups) {
			maps.Insert(rows, r.index.Range(view, quorate.Equal(group+r.indexShift)))
		}
	}
	amounts := make(map[string]int64)
	for _, key := range q.Keys {
		row, found := rows[r.prefix+key]
		if q.Path == "key" {
			row, found = r.table.Get(view, r.prefix+key)
		}
		if found {
			amounts[key] = row.Stored - r.offset
		}
	}
	return amounts, nil
}
