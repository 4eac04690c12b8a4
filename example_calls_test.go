package quorate_test

import (
	"context"
	"fmt"

	"github.com/quorate/quorate"
)

// A command is complete once a majority has stored it.
func ExampleDo() {
	on := open(Tickets) // in a program, a node or a client

	ticket, err := quorate.Do(context.Background(), on, NextTicket{Queue: "bakery"})
	fmt.Println(ticket, err)
	// Output: 1 <nil>
}

// A query sees all writes that were acknowledged before the call.
func ExampleAsk() {
	on := open(Tickets) // in a program, a node or a client
	ctx := context.Background()

	_, _ = quorate.Do(ctx, on, NextTicket{Queue: "bakery"})
	last, err := quorate.Ask(ctx, on, LastTicket{Queue: "bakery"})
	fmt.Println(last, err)
	// Output: 1 <nil>
}

// Clients in any language can check the code of an error.
func ExampleErrorf() {
	on := open(Tickets) // in a program, a node or a client

	_, err := quorate.Do(context.Background(), on, NextTicket{Queue: "closed"})
	fmt.Println(quorate.CodeOf(err) == "closed", quorate.OutcomeUnknown(err))
	// Output: true false
}

// The name of an operation need not match the name of its Go type.
func ExampleWrite() {
	service := quorate.Define("shop", tickets,
		quorate.Write[NextTicket]("SHOP.NEXT", "Hand out the next ticket of a queue."))
	next := service.Operations()[0]
	fmt.Println(next.Name(), next.Writes(), next.Doc())
	// Output: SHOP.NEXT true Hand out the next ticket of a queue.
}

// Several calls are sent together and run in order.
func ExampleService_Call() {
	on := open(Tickets) // in a program, a node or a client

	var calls []quorate.Call
	for _, queue := range []string{"bakery", "closed", "bakery"} {
		call, err := Tickets.Call(NextTicket{Queue: queue})
		if err != nil {
			panic(err)
		}
		calls = append(calls, call)
	}
	for _, reply := range on.Execute(context.Background(), calls) {
		fmt.Println(reply.Value, reply.Err)
	}
	// Output:
	// 1 <nil>
	//  queue closed hands out no tickets
	// 2 <nil>
}

// Your own API can accept calls as JSON.
func ExampleService_ParseCall() {
	on := open(Tickets) // in a program, a node or a client

	for _, body := range []string{`{"queue":"bakery"}`, `{"queue":7}`} {
		call, err := Tickets.ParseCall("next", []byte(body))
		if err != nil {
			fmt.Println(err)
			continue
		}
		fmt.Println(on.Execute(context.Background(), []quorate.Call{call})[0].Value)
	}
	// Output:
	// 1
	// field "queue" is the number 7, not a string
}

// One-off logic can be a function instead of a command.
func ExampleDB() {
	on := open(Tickets) // in a program, a node

	err := on.Update(context.Background(), func(tx *quorate.Tx) error {
		if last, _ := tickets.Get(tx, "bakery"); last > 0 {
			return quorate.Errorf(quorate.CodeConflict, "the bakery has already handed out tickets")
		}
		tickets.Add(tx, "bakery", 100)
		return nil
	})
	last, _ := quorate.Ask(context.Background(), on, LastTicket{Queue: "bakery"})
	fmt.Println(last, err)
	// Output: 100 <nil>
}

// A command runs inside a transaction with its defaults and Validate. If it fails, the transaction can continue.
func ExampleDoIn() {
	on := open(Tickets) // in a program, a node

	_ = on.Update(context.Background(), func(tx *quorate.Tx) error {
		for _, queue := range []string{"bakery", "closed", "bakery"} {
			fmt.Println(quorate.DoIn(tx, NextTicket{Queue: queue}))
		}
		return nil
	})
	// Output:
	// 1 <nil>
	// 0 queue closed hands out no tickets
	// 2 <nil>
}

// A failed step is undone, and the other steps of the transaction still take effect.
func ExampleTx_Savepoint() {
	on := open(Tickets) // in a program, a node

	_ = on.Update(context.Background(), func(tx *quorate.Tx) error {
		for _, queue := range []string{"bakery", "closed", "butcher"} {
			err := tx.Savepoint(func() error {
				tickets.Add(tx, "all", 1)
				_, err := quorate.DoIn(tx, NextTicket{Queue: queue})
				return err
			})
			fmt.Println(queue, err)
		}
		all, _ := tickets.Get(tx, "all")
		fmt.Println(all)
		return nil
	})
	// Output:
	// bakery <nil>
	// closed queue closed hands out no tickets
	// butcher <nil>
	// 2
}
