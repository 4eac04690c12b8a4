package sim_test

import (
	"strconv"

	"github.com/quorate/quorate"
)

var (
	// queuedItems holds the items that are left, and itemFates all that were pushed.
	queuedItems = quorate.NewTable[int, bool]("queue")
	itemFates   = quorate.NewTable[int, itemFate]("fate")

	errNoItem = quorate.Errorf("no_item", "the queue is empty")
)

// itemFate is the revisions at which an item was pushed and taken, and the token of its take. Taken is 0 if it is left.
type itemFate struct {
	Pushed, Taken uint64
	Token         int
}

// enqueue adds an item.
type enqueue struct{ Item int }

func (e enqueue) Apply(tx *quorate.Tx) (bool, error) {
	queuedItems.Put(tx, e.Item, true)
	itemFates.Put(tx, e.Item, itemFate{Pushed: tx.Revision()})
	return true, nil
}

// dequeue takes the first item. Its token is its caller, which a blocked run does not read: so all calls with the same
// Line share one.
type dequeue struct{ Line int }

func (dequeue) Apply(tx *quorate.Tx) (int, error) {
	for item := range queuedItems.Keys(tx) {
		token, err := strconv.Atoi(tx.Caller())
		fate, _ := itemFates.Get(tx, item)
		fate.Taken, fate.Token = tx.Revision(), token
		itemFates.Put(tx, item, fate)
		queuedItems.Delete(tx, item)
		return item, err
	}
	return 0, quorate.Blocked(errNoItem)
}
