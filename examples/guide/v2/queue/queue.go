// Package queue is the service of docs/tutorial.md after the migration of docs/build/migrations.md.
package queue

import (
	"fmt"
	"time"

	"github.com/quorate/quorate"
)

// Ticket is the key of a row. Rows are sorted by queue, then by number.
type Ticket struct {
	Queue  string
	Number int64
}

// personV1 is the row as the previous release stored it.
type personV1 struct {
	Ticket int64
	Name   string
	Since  time.Time
}

// Person is a row: someone waiting in a queue.
type Person struct {
	Ticket int64
	Name   string
	Since  time.Time
	Label  string
}

func label(queue string, number int64) string { return fmt.Sprintf("%s-%d", queue, number) }

var (
	next      = quorate.NewCounters[string]("next")
	waitingV1 = quorate.NewTable[Ticket, personV1]("waiting")
	waiting   = quorate.Migrate(waitingV1, func(t Ticket, old personV1) Person {
		return Person{old.Ticket, old.Name, old.Since, label(t.Queue, t.Number)}
	})
)

// Take adds a person to a queue and returns the number of their ticket.
type Take struct {
	Queue string `doc:"name of the queue"`
	Name  string `doc:"name of the person" default:""`
}

// Apply implements quorate.Command.
func (t Take) Apply(tx *quorate.Tx) (int64, error) {
	number := next.Add(tx, t.Queue, 1)
	waiting.Put(tx, Ticket{t.Queue, number}, Person{number, t.Name, tx.Now(), label(t.Queue, number)})
	return number, nil
}

// Empty is the error code of Next if the queue is empty.
const Empty quorate.Code = "empty"

// Next removes the first person from a queue and returns them.
type Next struct{ Queue string }

// Apply implements quorate.Command.
func (n Next) Apply(tx *quorate.Tx) (Person, error) {
	for ticket, person := range waiting.Range(tx, quorate.PrefixFields(Ticket{Queue: n.Queue}, 1)) {
		waiting.Delete(tx, ticket)
		return person, nil
	}
	return Person{}, quorate.Errorf(Empty, "queue %q is empty", n.Queue)
}

// Line returns the people in a queue, one page at a time.
type Line struct {
	Queue string
	After int64 `doc:"last ticket of the previous page" default:"0"`
	Limit *int  `doc:"maximum length of the page" default:"10"`
}

// Validate implements quorate.Validator.
func (l Line) Validate() error {
	if *l.Limit < 1 || *l.Limit > 1000 {
		return quorate.Errorf(quorate.CodeInvalid, "limit is %d, not between 1 and 1000", *l.Limit)
	}
	return nil
}

// Read implements quorate.Query.
func (l Line) Read(view *quorate.View) (page []Person, err error) {
	after := Ticket{l.Queue, l.After}
	for _, person := range waiting.Range(view, quorate.PrefixFields(after, 1), quorate.After(after)) {
		if len(page) == *l.Limit {
			break
		}
		page = append(page, person)
	}
	return page, nil
}

// Service lists the tables and the operations.
var Service = quorate.Define("tickets", next, waiting,
	quorate.Write[Take]("TAKE", "Take the next ticket of a queue."),
	quorate.Write[Next]("NEXT", "Call the next person in a queue."),
	quorate.Read[Line]("LINE", "Return the people in a queue, one page at a time."),
)
