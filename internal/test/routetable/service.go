package routetable

import (
	"errors"
	"strings"

	"github.com/quorate/quorate"
)

// Stock is the table of the service.
var Stock = quorate.NewTable[string, int64]("stock")

// Restock adds to the stock of an item. Some items make it misbehave.
type Restock struct {
	Item   string
	Amount *int64 `default:"1"`
	Note   string `default:""`
	Tags   []string
	Secret string `json:"-" quorate:"store"`
}

// Validate implements quorate.Validator.
func (r Restock) Validate() error {
	if r.Item == "" {
		return errors.New("the item is empty")
	}
	return nil
}

// Apply implements quorate.Command.
func (r Restock) Apply(tx *quorate.Tx) (int64, error) {
	switch r.Item {
	case "blocked":
		return 0, quorate.Blocked(quorate.Errorf("closed", "the shop is closed"))
	case "panic":
		panic("a bug")
	}
	amount, _ := Stock.Get(tx, r.Item)
	Stock.Put(tx, r.Item, amount+*r.Amount)
	return amount + *r.Amount, nil
}

// Inspect returns the stock of an item, with padding.
type Inspect struct {
	Item    string
	Padding int `default:"0"`
}

// Inspection is the result of Inspect.
type Inspection struct {
	Amount                 int64
	Caller, Trace, Padding string
	Secret                 string `json:"-" quorate:"store"`
}

// Read implements quorate.Query.
func (i Inspect) Read(view *quorate.View) (Inspection, error) {
	amount, ok := Stock.Get(view, i.Item)
	if !ok {
		return Inspection{}, quorate.Blocked(quorate.Errorf(quorate.CodeNotFound, "no such item"))
	}
	return Inspection{amount, view.Caller(), quorate.TraceParentOf(view.Context()), strings.Repeat("p", i.Padding), "s"}, nil
}

// Warehouse is the service that the requests call.
var Warehouse = quorate.Define("warehouse", Stock,
	quorate.Write[Restock]("RESTOCK", ""), quorate.Read[Inspect]("INSPECT", ""), quorate.Watch(Stock, "STOCK", ""))
