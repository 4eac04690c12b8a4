package recorded_test

// This file is also the source of the recorded programs, so it uses only the API of v0.7.0, and its types never change.

import (
	"fmt"
	"time"

	"github.com/quorate/quorate"
)

type product struct {
	Shelf   string
	Cents   int64
	Labels  []string
	Codes   []int64
	Added   time.Time
	Maker   maker
	CostKey string `json:"-" quorate:"store"`
}

type maker struct {
	Name  string
	Token []byte `json:"-" quorate:"store"`
}

var (
	products = quorate.NewTable[int64, product]("products")
	byLabel  = quorate.NewMultiIndex(products, "products.labels", func(_ int64, p product) []string { return p.Labels })
	byCode   = quorate.NewUniqueMultiIndex(products, "products.codes", func(_ int64, p product) []int64 { return p.Codes })
	byShelf  = quorate.NewTotals(products, "products.shelves", func(_ int64, p product) (string, int64, bool) {
		return p.Shelf, p.Cents, p.Cents != 0
	})

	catalog = quorate.Define("catalog", products, byLabel, byCode, byShelf, quorate.Write[stock]("STOCK", "Store some products"))
)

// productOf returns the row with an id.
func productOf(id int64) product {
	return product{
		Shelf: fmt.Sprint("shelf-", id%7), Cents: (id%11 - 2) * 150,
		Labels:  []string{"all", fmt.Sprint("lot-", id%5), "größe", "all"}[:id%4+1],
		Codes:   []int64{id, -id - 1},
		Added:   time.Date(2027, 1, 9, 12, 0, int(id), 0, time.UTC),
		Maker:   maker{Name: fmt.Sprint("maker-", id%3), Token: []byte{0xff, 0, byte(id)}},
		CostKey: fmt.Sprint("hidden-", id),
	}
}

// stock stores some products, and returns their number.
type stock struct{ First, Count int64 }

func (s stock) Apply(tx *quorate.Tx) (int64, error) {
	for id := s.First; id < s.First+s.Count; id++ {
		products.Put(tx, id, productOf(id))
	}
	return s.Count, nil
}
