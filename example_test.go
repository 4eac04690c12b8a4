package quorate_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/quoratetest"
)

// tickets counts the tickets that each queue has handed out.
var tickets = quorate.NewCounters[string]("tickets")

// NextTicket hands out the next ticket of a queue.
type NextTicket struct{ Queue string }

// Apply implements quorate.Command.
func (n NextTicket) Apply(tx *quorate.Tx) (int64, error) {
	if n.Queue == "closed" {
		return 0, quorate.Errorf("closed", "queue %s hands out no tickets", n.Queue)
	}
	return tickets.Add(tx, n.Queue, 1), nil
}

// LastTicket returns the last ticket that a queue handed out, or 0 if there is none.
type LastTicket struct{ Queue string }

// Read implements quorate.Query.
func (l LastTicket) Read(view *quorate.View) (int64, error) {
	last, _ := tickets.Get(view, l.Queue)
	return last, nil
}

// Tickets is a complete service.
var Tickets = quorate.Define("tickets", tickets,
	quorate.Write[NextTicket]("NEXT", "Hand out the next ticket of a queue."),
	quorate.Read[LastTicket]("LAST", "Return the last ticket of a queue."),
)

// A complete service, and how a program calls it.
func Example() {
	on := open(Tickets) // in a program, a node or a client
	ctx := context.Background()

	for range 2 {
		ticket, err := quorate.Do(ctx, on, NextTicket{Queue: "bakery"})
		fmt.Println(ticket, err)
	}
	last, err := quorate.Ask(ctx, on, LastTicket{Queue: "bakery"})
	fmt.Println(last, err)

	_, err = quorate.Do(ctx, on, NextTicket{Queue: "closed"})
	fmt.Println(quorate.CodeOf(err), "-", err)
	// Output:
	// 1 <nil>
	// 2 <nil>
	// 2 <nil>
	// closed - queue closed hands out no tickets
}

// Mistakes are found when the program starts.
func ExampleDefine() {
	defer func() { fmt.Println(recover()) }()
	quorate.Define("tickets", tickets, quorate.Write[NextTicket]("next", "Hand out the next ticket of a queue."))
	// Output: quorate: define service "tickets": operation "next": write "NEXT", in upper case; callers may use either
}

// A service can include the tables and operations of another service.
func ExampleDefine_compose() {
	office := quorate.Define("office", Tickets, titles, quorate.Write[Buy]("BUY", "Add copies of a book."))
	for _, operation := range office.Operations() {
		fmt.Println(operation.Name())
	}
	// Output:
	// NEXT
	// LAST
	// BUY
	// TXN
}

// A call that may have taken effect is safe to retry with the same id.
func ExampleOnce() {
	on := open(Tickets) // in a program, a node or a client
	ctx := context.Background()

	id := quorate.CallID("order-4711/ticket") // kept with the order
	for range 2 {
		ticket, err := quorate.Do(ctx, on, NextTicket{Queue: "bakery"}, quorate.Once(id))
		fmt.Println(ticket, err)
	}
	// Output:
	// 1 <nil>
	// 1 <nil>
}

// A stale read needs no round trip to other nodes.
func ExampleStale() {
	on := open(Tickets) // in a program, a node or a client

	last, err := quorate.Ask(context.Background(), on, LastTicket{Queue: "bakery"}, quorate.Stale(time.Second))
	fmt.Println(last, err)
	// Output: 0 <nil>
}

// open returns a database in memory, where a program has a node or a client. Only examples need
// it: a test calls quoratetest.NewLocal itself.
func open(service *quorate.Service) quorate.DB { return quoratetest.NewLocal(noTest{}, service) }

// noTest is a testing.TB outside of a test.
type noTest struct{ testing.TB }

func (noTest) Helper()                           {}
func (noTest) Cleanup(func())                    {}
func (noTest) Errorf(format string, args ...any) { panic(fmt.Sprintf(format, args...)) }
func (noTest) Fatalf(format string, args ...any) { panic(fmt.Sprintf(format, args...)) }
