// Package webshop is a small web application, written once with Quorate inside and once on PostgreSQL. Both versions have the same
// routes and replies:
//
//	GET  /products/{id}   a product with its stock
//	GET  /orders?after=   a page of the customer's orders, the newest first
//	GET  /spent           the count and the sum of the customer's orders
//	POST /orders          places an order, once for each Idempotency-Key
//
// A reply has its result in the field value, or an error in the fields error and code.
package webshop

import (
	"cmp"
	"net/http"
	"slices"
	"time"

	"github.com/quorate/quorate"
)

// CustomerHeader names the customer of a request. A proxy in front of the application would set it after a login.
const CustomerHeader = "X-Customer"

// PageRows is the number of orders on a full page.
const PageRows = 20

// itemsMax is the number of items in the largest order.
const itemsMax = 100

// SoldOut is the code of an order for more than the stock of a product.
const SoldOut quorate.Code = "sold_out"

// Product is a row of about 150 bytes.
type Product struct {
	Name        string `json:"name"`
	Description string `json:"description"`
	Cents       int64  `json:"cents"`
	Stock       int64  `json:"stock"`
}

// Item is a part of a request for an order.
type Item struct {
	Product int64 `json:"product"`
	Count   int64 `json:"count"`
}

// Line is an item with its price.
type Line struct {
	Product int64 `json:"product"`
	Count   int64 `json:"count"`
	Cents   int64 `json:"cents"`
}

// Order is an order that was placed. Its lines are sorted by product.
type Order struct {
	Customer string    `json:"customer"`
	Address  string    `json:"address"`
	Placed   time.Time `json:"placed"`
	Cents    int64     `json:"cents"`
	Lines    []Line    `json:"lines"`
}

// Receipt is the reply to a request for an order.
type Receipt struct {
	Number int64 `json:"number"`
	Cents  int64 `json:"cents"`
}

// Place is a request for an order. It takes each item from the stock of its product, and stores the order.
type Place struct {
	// Customer comes from the login.
	Customer string `json:"customer,omitempty"`
	Address  string `json:"address"`
	Items    []Item `json:"items"`
}

// Validate refuses an order without items, and an item without a count.
func (p Place) Validate() error {
	if len(p.Items) == 0 || len(p.Items) > itemsMax {
		return quorate.Errorf(quorate.CodeInvalid, "an order has 1 to %d items", itemsMax)
	}
	for _, item := range p.Items {
		if item.Count < 1 {
			return quorate.Errorf(quorate.CodeInvalid, "the count of product %d must be positive", item.Product)
		}
	}
	return nil
}

// sortedItems returns the items by product. PostgreSQL must lock the products in one order, or two orders could deadlock.
func (p Place) sortedItems() []Item {
	items := slices.Clone(p.Items)
	slices.SortStableFunc(items, func(a, b Item) int { return cmp.Compare(a.Product, b.Product) })
	return items
}

// login returns the customer of a request.
func login(r *http.Request) (string, error) {
	customer := r.Header.Get(CustomerHeader)
	if customer == "" {
		return "", quorate.Errorf(quorate.CodeUnauthenticated, "log in first")
	}
	return customer, nil
}

func errNoProduct(id int64) error {
	return quorate.Errorf(quorate.CodeNotFound, "there is no product %d", id)
}
