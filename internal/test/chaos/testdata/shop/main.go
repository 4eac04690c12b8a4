// Command shop is a user's program with every feature of cluster level 2. Tests build it with the library of each
// release, so it may use only the API of v0.3.0.
//
// It stores euros. With MIGRATE in the environment it migrates them to cents, and each row takes that duration. With
// QUICK_ROWS, that many conversions at the start take no time, so that a rehearsal ends quickly.
package main

import (
	"os"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/cli"
	"github.com/quorate/quorate/kv/redis"
	"github.com/quorate/quorate/lease"
)

type (
	euros struct{ Euros uint32 }
	cents struct{ Cents int64 }
)

var (
	oldPrices = quorate.NewTable[int64, euros]("prices")
	prices    = quorate.Migrate(oldPrices, toCents)
	oldCosts  = quorate.NewTable[int64, euros]("old-costs")
	costs     = quorate.NewTable[int64, cents]("costs")
	stock     = quorate.NewCounters[string]("stock")
)

// conversions counts the calls of toCents.
var conversions atomic.Int64

func toCents(_ int64, row euros) cents {
	pause, _ := time.ParseDuration(os.Getenv("MIGRATE"))
	quickRows, _ := strconv.ParseInt(os.Getenv("QUICK_ROWS"), 10, 64)
	if conversions.Add(1) > quickRows {
		time.Sleep(pause)
	}
	return cents{100 * int64(row.Euros)}
}

// fill gives each article its id as the price and as the cost.
type fill struct{ First, Count int64 }

func (f fill) Apply(tx *quorate.Tx) (int64, error) {
	for id := f.First; id < f.First+f.Count; id++ {
		oldPrices.Put(tx, id, euros{uint32(id)})
		oldCosts.Put(tx, id, euros{uint32(id)})
	}
	return f.Count, nil
}

// check counts the articles whose price and cost are right.
type check struct{ First, Count int64 }

func (c check) Read(view *quorate.View) (right int64, err error) {
	for id := c.First; id < c.First+c.Count; id++ {
		price, _ := prices.Get(view, id)
		cost, _ := costs.Get(view, id)
		if price.Cents == 100*id && cost.Cents == 100*id {
			right++
		}
	}
	return right, nil
}

// adjust adds to the stock and returns it. It is blocked while the stock would become negative.
type adjust struct{ By int64 }

func (a adjust) Apply(tx *quorate.Tx) (int64, error) {
	left := stock.Add(tx, "all", a.By)
	if left < 0 {
		return 0, quorate.Blocked(nil)
	}
	return left, nil
}

func main() {
	parts := []quorate.Part{redis.Service, lease.Service, stock, quorate.Write[adjust]("ADJUST", "")}
	if os.Getenv("MIGRATE") == "" {
		parts = append(parts, oldPrices, oldCosts, quorate.Write[fill]("FILL", ""))
	} else {
		move := quorate.Move(oldCosts, costs,
			func(id int64, row euros) (int64, cents) { return id, toCents(id, row) },
			func(id int64) (int64, bool) { return id, true })
		parts = append(parts, prices, costs, move, quorate.Read[check]("CHECK", ""))
	}
	cli.Main(quorate.Define("shop", parts...), cli.Redis(redis.Table()))
}
