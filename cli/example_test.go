package cli_test

import (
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
