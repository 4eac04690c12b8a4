package cli_test

import (
	"context"
	"encoding/csv"
	"flag"
	"fmt"
	"io"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/cli"
)

var visits = quorate.NewCounters[string]("visits")

type Visit struct{ Page string }

func (v Visit) Apply(tx *quorate.Tx) (int64, error) { return visits.Add(tx, v.Page, 1), nil }

// The main function of a whole program. After "site dev" has started a node, "site visit /about" calls the operation.
func Example() {
	cli.Main(quorate.Define("site", visits, quorate.Write[Visit]("VISIT", "Count a visit.")))
}

// "site load < visits.csv" counts a visit for each line.
func ExampleCommand() {
	flags := new(flag.FlagSet)
	column := flags.Int("column", 1, "column that has the page")
	load := func(ctx context.Context, cluster quorate.Executor, given cli.Invocation) error {
		lines := csv.NewReader(given.In)
		for number := 1; ; number++ {
			fields, err := lines.Read()
			if err == io.EOF {
				return nil
			} else if err != nil {
				return err
			}
			if *column < 1 || *column > len(fields) {
				return quorate.Errorf(quorate.CodeInvalid, "line %d has no column %d", number, *column)
			}
			if _, err := quorate.Do(ctx, cluster, Visit{fields[*column-1]}); err != nil {
				return fmt.Errorf("line %d: %w", number, err)
			}
		}
	}
	service := quorate.Define("site", visits, quorate.Write[Visit]("VISIT", "Count a visit."))
	cli.Main(service, cli.Command("load", "Count the visits in CSV on standard input.", flags, load))
}
