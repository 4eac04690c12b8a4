package webshop

import (
	"context"
	"fmt"
	"net/http"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/client"
	"github.com/quorate/quorate/httpapi"
)

var (
	products = quorate.NewTable[int64, Product]("products")
	numbers  = quorate.NewCounters[string]("numbers")
	orders   = quorate.NewTable[int64, Order]("orders")

	byCustomer = quorate.NewIndex(orders, "orders.customer", func(_ int64, o Order) (string, bool) { return o.Customer, true })
	spent      = quorate.NewTotals(orders, "orders.spent", func(_ int64, o Order) (string, int64, bool) { return o.Customer, o.Cents, true })
)

// Service is the shop on Quorate.
var Service = quorate.Define("webshop", products, numbers, orders, byCustomer, spent,
	quorate.Read[Show]("SHOW", "Return a product."),
	quorate.Read[List]("LIST", "List the orders of a customer."),
	quorate.Read[Spent]("SPENT", "Count and sum the orders of a customer."),
	quorate.Write[Place]("PLACE", "Place an order."),
	quorate.Write[Load]("LOAD", "Store products and past orders."))

// QuorateRoutes returns the application on a node.
func QuorateRoutes(db quorate.Executor) http.Handler {
	mux := http.NewServeMux()
	routes := httpapi.NewRoutes(mux, db)
	httpapi.Handle[Show](routes, "GET /products/{id}", nil)
	httpapi.Handle(routes, "GET /orders", func(r *http.Request, list *List) (caller string, err error) {
		list.Customer, err = login(r)
		return list.Customer, err
	}, "Customer")
	httpapi.Handle(routes, "GET /spent", func(r *http.Request, spent *Spent) (caller string, err error) {
		spent.Customer, err = login(r)
		return spent.Customer, err
	}, "Customer")
	httpapi.Handle(routes, "POST /orders", func(r *http.Request, place *Place) (caller string, err error) {
		place.Customer, err = login(r)
		return place.Customer, err
	}, "Customer")
	return mux
}

// Show returns a product.
type Show struct{ ID int64 }

// Read implements quorate.Query.
func (s Show) Read(view *quorate.View) (Product, error) {
	product, found := products.Get(view, s.ID)
	if !found {
		return Product{}, errNoProduct(s.ID)
	}
	return product, nil
}

// List returns a page of a customer's orders, the newest first.
type List struct {
	Customer string
	After    string `default:""`
}

// Read implements quorate.Query.
func (l List) Read(view *quorate.View) (quorate.Page[int64, Order], error) {
	return quorate.PageOf(view, byCustomer.Backward, l.After, PageRows, quorate.Equal(l.Customer))
}

// Spent returns the count and the sum of a customer's orders.
type Spent struct{ Customer string }

// Read implements quorate.Query.
func (s Spent) Read(view *quorate.View) (quorate.Total, error) {
	return spent.Get(view, s.Customer), nil
}

// Apply implements quorate.Command.
func (p Place) Apply(tx *quorate.Tx) (Receipt, error) {
	order := Order{Customer: p.Customer, Address: p.Address, Placed: tx.Now()}
	for _, item := range p.sortedItems() {
		product, found := products.Get(tx, item.Product)
		if !found {
			return Receipt{}, errNoProduct(item.Product)
		}
		if product.Stock < item.Count {
			return Receipt{}, quorate.Errorf(SoldOut, "product %d is sold out", item.Product)
		}
		product.Stock -= item.Count
		products.Put(tx, item.Product, product)
		line := Line{item.Product, item.Count, item.Count * product.Cents}
		order.Lines = append(order.Lines, line)
		order.Cents += line.Cents
	}
	number := numbers.Add(tx, "orders", 1)
	orders.Put(tx, number, order)
	return Receipt{number, order.Cents}, nil
}

// Load stores the next LoadRows orders of the data, and their share of the products. It has no route.
type Load struct{ Data Data }

// Apply implements quorate.Command.
func (l Load) Apply(tx *quorate.Tx) (struct{}, error) {
	for range LoadRows {
		number := numbers.Add(tx, "orders", 1)
		orders.Put(tx, number, l.Data.orderOf(number))
		if number%ordersPerProduct == 0 {
			id := number / ordersPerProduct
			products.Put(tx, id, productOf(id))
		}
	}
	return struct{}{}, nil
}

// LoadQuorate stores the data in an empty cluster. addr is the Redis port of a node.
func LoadQuorate(ctx context.Context, addr string, data Data) error {
	c, err := client.Dial(Service, addr)
	if err != nil {
		return err
	}
	defer c.Close()
	for range data.Orders / LoadRows {
		ctx, cancel := context.WithTimeout(ctx, time.Minute)
		_, err := quorate.Do(ctx, c, Load{data})
		cancel()
		if err != nil {
			return fmt.Errorf("fill Quorate's tables: %w", err)
		}
	}
	return nil
}
