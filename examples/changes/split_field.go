package changes

import (
	"strings"

	"github.com/quorate/quorate"
)

// The four releases of docs/build/split-field.md. In a real program, each would call its type Order and its table orders.

// OrderV1 is the row of release 1.
type OrderV1 struct {
	Cents  int64
	ShipTo string // "1 Main Street, Rome"
}

// OrderV2 is the row of releases 2 and 3.
type OrderV2 struct {
	Cents        int64
	ShipTo       string
	Street, City string
}

func (o OrderV2) split() OrderV2 {
	o.Street, o.City, _ = strings.CutLast(o.ShipTo, ", ")
	return o
}

var (
	ordersV2 = quorate.NewTable[int64, OrderV2]("orders")

	splitAddresses = quorate.NewBackfill(ordersV2, "orders.address", func(tx *quorate.Tx, id int64, o OrderV2) error {
		saveOrder(tx, id, o)
		return nil
	})
)

// saveOrder is the only write to the table.
func saveOrder(tx *quorate.Tx, id int64, o OrderV2) { ordersV2.Replace(tx, id, o.split()) }

func loadOrder(from quorate.Reader, id int64) OrderV2 {
	o, _ := ordersV2.Get(from, id)
	if !splitAddresses.Complete(from) {
		o = o.split()
	}
	return o
}

// Order is the row of release 4.
type Order struct {
	Cents        int64
	Street, City string
}

var (
	orders = quorate.Migrate(ordersV2, func(_ int64, o OrderV2) Order { return Order{o.Cents, o.Street, o.City} })

	shipToIsGone = quorate.RemovedField[Order]("ship_to")
)
