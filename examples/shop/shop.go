package main

import (
	"fmt"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/outbox"
)

// Line is a quantity of one item. Cents is its total price.
type Line struct {
	Item            string
	Quantity, Cents int64
}

var (
	customers = quorate.NewTable[string, time.Time]("customers") // when each address has signed up
	ids       = quorate.NewCounters[string]("ids")
)

var (
	stock   = quorate.NewCounters[string]("stock")
	inStock = quorate.Check(stock.Table, "stock.left", func(item string, left int64) error {
		if left < 0 {
			return quorate.Errorf("sold_out", "%s is sold out", item)
		}
		return nil
	})
)

// Reservation holds stock until a time.
type Reservation struct {
	Line  Line
	Until time.Time
}

var (
	reservations = quorate.NewTable[int64, Reservation]("reservations")

	expire = quorate.Schedule(reservations, "reservations.expire",
		func(_ int64, r Reservation) (time.Time, bool) { return r.Until, true }, // false would mean never
		func(tx *quorate.Tx, id int64, r Reservation) error {
			reservations.Delete(tx, id)
			stock.Add(tx, r.Line.Item, r.Line.Quantity)
			return nil
		})
)

// OrderKey begins with the customer, so that the orders of a customer are one range.
type OrderKey struct {
	Customer string
	ID       int64
}

// Order is what a customer has bought.
type Order struct {
	Placed time.Time
	Lines  []Line
}

var orders = quorate.NewTable[OrderKey, Order]("orders")

var revenue = quorate.NewMultiTotals(orders, "orders.revenue", func(_ OrderKey, o Order, add func(item string, cents int64)) {
	for _, line := range o.Lines {
		add(line.Item, line.Cents)
	}
})

var purge = quorate.Schedule(orders, "orders.purge",
	func(_ OrderKey, o Order) (time.Time, bool) { return o.Placed.Add(90 * 24 * time.Hour), true },
	func(tx *quorate.Tx, key OrderKey, _ Order) error {
		orders.Delete(tx, key)
		return nil
	})

var (
	erasures = quorate.NewTable[string, time.Time]("erasures") // the customers who still have orders

	erase = quorate.Schedule(erasures, "erasures.run",
		func(_ string, at time.Time) (time.Time, bool) { return at, true },
		func(tx *quorate.Tx, customer string, _ time.Time) error {
			deleted := 0
			for key := range orders.Keys(tx, quorate.PrefixFields(OrderKey{Customer: customer}, 1)) {
				orders.Delete(tx, key)
				if deleted++; deleted == 100 {
					erasures.Put(tx, customer, tx.Now()) // continue soon
					return nil
				}
			}
			erasures.Delete(tx, customer)
			return nil
		})
)

// Erase deletes a customer.
type Erase struct{ Customer string }

// Apply implements quorate.Command.
func (c Erase) Apply(tx *quorate.Tx) (struct{}, error) {
	customers.Delete(tx, c.Customer)
	erasures.Put(tx, c.Customer, tx.Now())
	return struct{}{}, nil
}

// Mail is the body of a message.
type Mail struct{ To, Subject string }

var mail = outbox.New[Mail]("mail")

// SignUp creates a customer. An address that is being erased has to wait, or its new orders would be deleted too.
type SignUp struct{ Customer string }

// Apply implements quorate.Command.
func (c SignUp) Apply(tx *quorate.Tx) (struct{}, error) {
	if _, found := erasures.Get(tx, c.Customer); found {
		return struct{}{}, quorate.Errorf(quorate.CodeConflict, "the old account is still being erased")
	}
	customers.Insert(tx, c.Customer, tx.Now())
	return struct{}{}, nil
}

// Supply adds to the stock of an item.
type Supply struct {
	Item     string
	Quantity uint16
}

// Apply implements quorate.Command.
func (c Supply) Apply(tx *quorate.Tx) (int64, error) {
	return stock.Add(tx, c.Item, int64(c.Quantity)), nil
}

// Reserve holds stock for ten minutes.
type Reserve struct {
	Item     string
	Quantity uint8
}

// centsEach is the price of every item.
const centsEach = 500

// Apply implements quorate.Command.
func (c Reserve) Apply(tx *quorate.Tx) (int64, error) {
	id, quantity := ids.Add(tx, "reservations", 1), int64(c.Quantity)
	stock.Add(tx, c.Item, -quantity)
	reservations.Insert(tx, id, Reservation{Line{c.Item, quantity, quantity * centsEach}, tx.Now().Add(10 * time.Minute)})
	return id, nil
}

// Checkout turns reservations into an order.
type Checkout struct {
	Customer     string
	Reservations []int64
}

// Apply implements quorate.Command.
func (c Checkout) Apply(tx *quorate.Tx) (int64, error) {
	if _, found := customers.Get(tx, c.Customer); !found {
		return 0, quorate.Errorf(quorate.CodeNotFound, "there is no such customer")
	}
	id, order := ids.Add(tx, "orders", 1), Order{Placed: tx.Now()}
	for _, number := range c.Reservations {
		r, found := reservations.Get(tx, number)
		if !found || !r.Until.After(tx.Now()) {
			return 0, quorate.Errorf(quorate.CodeNotFound, "reservation %d has expired", number)
		}
		reservations.Delete(tx, number)
		order.Lines = append(order.Lines, r.Line)
	}
	orders.Insert(tx, OrderKey{c.Customer, id}, order)
	mail.Send(tx, c.Customer, Mail{To: c.Customer, Subject: fmt.Sprintf("Order %d is confirmed", id)})
	return id, nil
}

var service = quorate.Define("shop", customers, ids, stock, inStock, reservations, expire, orders, revenue, purge, erasures, erase, mail,
	quorate.Write[SignUp]("SIGNUP", "Create a customer."),
	quorate.Write[Supply]("SUPPLY", "Add to the stock of an item."),
	quorate.Write[Reserve]("RESERVE", "Hold stock for ten minutes."),
	quorate.Write[Checkout]("CHECKOUT", "Turn reservations into an order."),
	quorate.Write[Erase]("ERASE", "Delete a customer, and then their orders."),
)
