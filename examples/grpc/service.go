package main

import (
	"github.com/quorate/quorate"
)

// position is the key of a text. The rows of one queue are adjacent, in the order of their numbers.
type position struct {
	Queue  string
	Number int64
}

var (
	texts  = quorate.NewTable[position, string]("texts")
	pushed = quorate.NewCounters[string]("pushed")

	service = quorate.Define("queue", texts, pushed,
		quorate.Write[Push]("PUSH", "Append a text to a queue."),
		quorate.Write[Pop]("POP", "Remove the oldest text of a queue."))
)

var errEmpty = quorate.Errorf(quorate.CodeNotFound, "the queue is empty")

// Push appends a text to a queue, and returns its number.
type Push struct{ Queue, Text string }

// Apply implements quorate.Command.
func (p Push) Apply(tx *quorate.Tx) (int64, error) {
	number := pushed.Add(tx, p.Queue, 1)
	texts.Put(tx, position{p.Queue, number}, p.Text)
	return number, nil
}

// Item is a text with its number.
type Item struct {
	Number int64
	Text   string
}

// Pop removes the oldest text of a queue. With quorate.Wait, it runs again when the empty queue changes.
type Pop struct{ Queue string }

// Apply implements quorate.Command.
func (p Pop) Apply(tx *quorate.Tx) (Item, error) {
	for key, text := range texts.Range(tx, quorate.PrefixFields(position{Queue: p.Queue}, 1)) {
		texts.Delete(tx, key)
		return Item{key.Number, text}, nil
	}
	return Item{}, quorate.Blocked(errEmpty)
}
