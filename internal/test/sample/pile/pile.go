// Package pile is a service whose operations wait, for tests: named queues of strings.
package pile

import (
	"sync/atomic"
	"time"

	"github.com/quorate/quorate"
)

// ErrEmpty is the error of a blocked Take or Peek.
var ErrEmpty = quorate.Errorf("empty", "the pile is empty")

// Runs counts the runs of Take in this process.
var Runs atomic.Int64

type itemKey struct {
	Pile   string
	Number int64
}

var (
	items   = quorate.NewTable[itemKey, string]("pile.items")
	numbers = quorate.NewCounters[string]("pile.numbers")
)

// Service has the operations PUSH, TAKE and PEEK.
var Service = quorate.Define("pile", items, numbers,
	quorate.Write[Push]("PUSH", "Append items."),
	quorate.Write[Take]("TAKE", "Remove the first item."),
	quorate.Read[Peek]("PEEK", "Return the first item."),
)

// Push appends items, and returns how many.
type Push struct {
	Pile  string
	Items []string
}

// Apply implements quorate.Command.
func (p Push) Apply(tx *quorate.Tx) (int, error) {
	for _, item := range p.Items {
		items.Put(tx, itemKey{p.Pile, numbers.Add(tx, p.Pile, 1)}, item)
	}
	return len(p.Items), nil
}

// Take removes the first item, but not before a time. Without a pile it uses that of its caller. Note has no effect.
type Take struct {
	Pile      string    `default:""`
	Note      string    `default:""`
	NotBefore time.Time `default:"0001-01-01T00:00:00Z"`
}

// Apply implements quorate.Command.
func (t Take) Apply(tx *quorate.Tx) (string, error) {
	Runs.Add(1)
	if t.Pile == "" {
		t.Pile = tx.Caller()
	}
	for key, item := range items.Range(tx, quorate.PrefixFields(itemKey{Pile: t.Pile}, 1)) {
		items.Delete(tx, key) // Blocked undoes it
		if tx.Now().Before(t.NotBefore) {
			return "", quorate.BlockedUntil(t.NotBefore, ErrEmpty)
		}
		return item, nil
	}
	return "", quorate.Blocked(ErrEmpty)
}

// Peek returns the first item.
type Peek struct{ Pile string }

// Read implements quorate.Query.
func (p Peek) Read(view *quorate.View) (string, error) {
	for _, item := range items.Range(view, quorate.PrefixFields(itemKey{Pile: p.Pile}, 1)) {
		return item, nil
	}
	return "", quorate.Blocked(ErrEmpty)
}
