package quorate_test

import (
	"context"
	"fmt"
	"maps"

	"github.com/quorate/quorate"
)

// drawn counts the numbers that each queue has given out.
var drawn = quorate.NewCounters[string]("drawn")

// Draw gives out the next number of a queue.
type Draw struct{ Queue string }

// Apply implements quorate.Command.
func (d Draw) Apply(tx *quorate.Tx) (int64, error) { return drawn.Add(tx, d.Queue, 1), nil }

// Drawn returns how many numbers each queue of an office has given out.
type Drawn struct{ Office string }

// Read implements quorate.Query.
func (d Drawn) Read(view *quorate.View) (map[string]int64, error) {
	return maps.Collect(drawn.Range(view, quorate.Prefix(d.Office+"/"))), nil
}

// Add is atomic, like everything that a command does.
func ExampleCounters() {
	service := quorate.Define("office", drawn,
		quorate.Write[Draw]("DRAW", "Give out the next number of a queue."),
		quorate.Read[Drawn]("DRAWN", "Return how many numbers an office has given out."))
	on := open(service) // in a program, a node or a client
	ctx := context.Background()

	for _, queue := range []string{"rome/visa", "rome/visa", "rome/tax", "oslo/visa"} {
		number, err := quorate.Do(ctx, on, Draw{Queue: queue})
		fmt.Println(queue, number, err)
	}
	all, err := quorate.Ask(ctx, on, Drawn{Office: "rome"})
	fmt.Println(all, err)
	// Output:
	// rome/visa 1 <nil>
	// rome/visa 2 <nil>
	// rome/tax 1 <nil>
	// oslo/visa 1 <nil>
	// map[rome/tax:1 rome/visa:2] <nil>
}
