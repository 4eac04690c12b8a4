package quorate_test

import (
	"context"
	"fmt"

	"github.com/quorate/quorate"
)

// The previous release keeps the address in the row of a reader. This release also keeps it in a table of its own.
type reader struct{ Name, Address string }

var (
	readers   = quorate.NewTable[int, reader]("readers")
	addresses = quorate.NewTable[int, string]("addresses")

	copyAddresses = quorate.NewBackfill(readers, "addresses.copy", func(tx *quorate.Tx, id int, row reader) error {
		addresses.Put(tx, id, row.Address)
		return nil
	})
	// The previous release deletes a reader without its address.
	pruneAddresses = quorate.NewBackfill(addresses, "addresses.prune", func(tx *quorate.Tx, id int, _ string) error {
		if _, found := readers.Get(tx, id); !found {
			addresses.Delete(tx, id)
		}
		return nil
	})
)

// Register adds a reader, in both forms.
type Register struct {
	ID            int
	Name, Address string
}

// Apply implements quorate.Command.
func (r Register) Apply(tx *quorate.Tx) (bool, error) {
	readers.Put(tx, r.ID, reader{r.Name, r.Address})
	addresses.Put(tx, r.ID, r.Address)
	return true, nil
}

// AddressOf returns the address of a reader.
type AddressOf struct{ ID int }

// Read implements quorate.Query.
func (q AddressOf) Read(view *quorate.View) (string, error) {
	if copyAddresses.Complete(view) && pruneAddresses.Complete(view) {
		address, _ := addresses.Get(view, q.ID)
		return address, nil
	}
	row, _ := readers.Get(view, q.ID)
	return row.Address, nil
}

// A release splits a table. It writes both forms, and reads the new form while its backfills are complete.
func ExampleNewBackfill() {
	on := open(quorate.Define("library", readers, addresses, copyAddresses, pruneAddresses,
		quorate.Write[Register]("REGISTER", "Add a reader."),
		quorate.Read[AddressOf]("ADDRESS", "Return the address of a reader.")))
	ctx := context.Background()

	fmt.Println(quorate.Do(ctx, on, Register{ID: 7, Name: "Ann", Address: "Via Appia 1"}))
	fmt.Println(quorate.Ask(ctx, on, AddressOf{ID: 7}))
	// Output:
	// true <nil>
	// Via Appia 1 <nil>
}
