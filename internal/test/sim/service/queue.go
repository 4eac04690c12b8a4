package service

import (
	"strconv"

	"github.com/quorate/quorate"
)

var (
	// queuedItems holds the items that are left.
	queuedItems = quorate.NewTable[int, bool]("queue")
	// ItemFates holds all items that were pushed.
	ItemFates = quorate.NewTable[int, ItemFate]("fate")

	// ErrNoItem is the answer to a Dequeue whose wait has run out.
	ErrNoItem = quorate.Errorf("no_item", "the queue is empty")
)

// ItemFate is the revisions at which an item was pushed and taken, and the token of its take. Taken is 0 if it is left.
type ItemFate struct {
	Pushed, Taken uint64
	Token         int
}

// Enqueue adds an item.
type Enqueue struct{ Item int }

// Apply implements quorate.Command.
func (e Enqueue) Apply(tx *quorate.Tx) (bool, error) {
	queuedItems.Put(tx, e.Item, true)
	ItemFates.Put(tx, e.Item, ItemFate{Pushed: tx.Revision()})
	return true, nil
}

// Dequeue takes the first item. Its token is its caller, which a blocked run does not read: so all calls with the same
// Line share one.
type Dequeue struct{ Line int }

// Apply implements quorate.Command.
func (Dequeue) Apply(tx *quorate.Tx) (int, error) {
	for item := range queuedItems.Keys(tx) {
		token, err := strconv.Atoi(tx.Caller())
		fate, _ := ItemFates.Get(tx, item)
		fate.Taken, fate.Token = tx.Revision(), token
		ItemFates.Put(tx, item, fate)
		queuedItems.Delete(tx, item)
		return item, err
	}
	return 0, quorate.Blocked(ErrNoItem)
}
