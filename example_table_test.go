package quorate_test

import (
	"context"
	"fmt"

	"github.com/quorate/quorate"
)

// title is a library's record of a book. A later release may append fields, and
// existing rows stay readable.
type title struct {
	Name string
	Left int
}

var titles = quorate.NewTable[string, title]("titles")

// Buy adds copies of a book.
type Buy struct {
	ISBN   string
	Name   string
	Copies int
}

// Apply implements quorate.Command.
func (b Buy) Apply(tx *quorate.Tx) (int, error) {
	row, _ := titles.Get(tx, b.ISBN) // the zero value if the book is new
	row.Name = b.Name
	row.Left += b.Copies
	titles.Put(tx, b.ISBN, row)
	return row.Left, nil
}

// Lend lends a book and returns how many are left.
type Lend struct{ ISBN string }

// Apply implements quorate.Command.
func (l Lend) Apply(tx *quorate.Tx) (int, error) {
	row, found := titles.Get(tx, l.ISBN)
	if !found {
		return 0, quorate.Errorf(quorate.CodeNotFound, "there is no book %s", l.ISBN)
	}
	if row.Left == 0 {
		return 0, quorate.Errorf("all_lent", "all copies of %s are on loan", row.Name)
	}
	row.Left--
	titles.Put(tx, l.ISBN, row)
	return row.Left, nil
}

// A command reads a row, changes it and stores it. No other command runs in between.
func ExampleTable() {
	service := quorate.Define("library", titles,
		quorate.Write[Buy]("BUY", "Add copies of a book."),
		quorate.Write[Lend]("LEND", "Lend a book."))
	on := open(service) // in a program, a node or a client
	ctx := context.Background()

	left, err := quorate.Do(ctx, on, Buy{ISBN: "0131103628", Name: "K&R", Copies: 1})
	fmt.Println(left, err)
	for range 2 {
		left, err = quorate.Do(ctx, on, Lend{ISBN: "0131103628"})
		fmt.Println(left, err)
	}
	// Output:
	// 1 <nil>
	// 0 <nil>
	// 0 all copies of K&R are on loan
}
