// Package orders is a small shop on Quorate and on PostgreSQL: indexed orders, the accounts of pgbench, a queue of jobs and carts
// with nested lines. Every client returns Go structs. Each call is one transaction.
package orders

import (
	"context"
	"fmt"
	"math/rand/v2"
	"time"
)

// The numbers of customers, tellers and branches.
const (
	Customers = 2000
	Tellers   = 1000
	Branches  = 100
)

// LatestMax is the number of orders that Client.Latest returns at most.
const LatestMax = 50

// Order is a row of about 150 bytes.
type Order struct {
	Customer int64     `json:"customer"`
	Status   string    `json:"status"`
	Cents    int64     `json:"cents"`
	Placed   time.Time `json:"placed"`
	Note     string    `json:"note"`
}

var statuses = [...]string{"open", "paid", "sent", "failed"}

// OrderOf returns the order with a number. The orders of a customer are spread over the table, and each status has a quarter.
func OrderOf(number int64) Order {
	const prime = 7919
	return Order{
		Customer: number * prime % Customers,
		Status:   statuses[number%int64(len(statuses))],
		Cents:    100 + number%9973,
		Placed:   time.Unix(1_790_000_000+number, 0).UTC(),
		Note:     fmt.Sprintf("leave parcel %d with the neighbour in flat %d, and ring twice at the side door", number, number%997),
	}
}

// WideOrderOf is like OrderOf, with random letters after the note. The row has just under 2 KiB, from which PostgreSQL would
// compress it.
func WideOrderOf(number int64) Order {
	random := rand.New(rand.NewPCG(uint64(number), 0))
	letters := make([]byte, 1800)
	for i := range letters {
		letters[i] = 'a' + byte(random.IntN(26))
	}
	order := OrderOf(number)
	order.Note += string(letters)
	return order
}

// Line is a line of a cart.
type Line struct {
	Sku   string   `json:"sku"`
	Count int64    `json:"count"`
	Price float64  `json:"price"`
	Tags  []string `json:"tags"`
}

// Client is a client of one system, which many goroutines share. Its methods take the arguments of the operations of Service,
// which say what they do.
type Client interface {
	Load(context.Context, Load) (int64, error)
	Purge(context.Context, Purge) (int64, error)
	Pay(context.Context, Pay) (int64, error)
	Show(context.Context, Show) (Order, error)
	Latest(context.Context, Latest) ([]Order, error)
	Sum(context.Context, Sum) (int64, error)
	Search(context.Context, Search) (int64, error)
	Count(context.Context, Count) (int64, error)
	Push(context.Context, Push) (int64, error)
	Pop(context.Context, Pop) (string, error)
	SaveCart(context.Context, SaveCart) (int64, error)
	Cart(context.Context, Cart) ([]Line, error)
	Archive(context.Context, Archive) (int64, error)
	ArchivedSum(context.Context, ArchivedSum) (int64, error)
	ArchivedCount(context.Context, ArchivedCount) (int64, error)
	Close() error
}
