package webshop

import (
	"fmt"
	"math/rand/v2"
	"strconv"
	"time"
)

const (
	// LoadRows is the number of rows that are stored together before a measurement.
	LoadRows = 1000
	// OrdersEach is the number of orders with which each customer begins.
	OrdersEach = 50
	// ordersPerProduct is the ratio of the two tables before a measurement.
	ordersPerProduct = 10
	// Stock is the first stock of each product. No measurement sells all of it.
	Stock = 1_000_000_000
	// itemsEach is the number of items in each generated order.
	itemsEach = 3
)

// Data describes the rows with which a measurement begins. Products, customers and orders are numbered from 1.
type Data struct {
	// Orders is a multiple of LoadRows.
	Orders int64
}

// Products returns the number of products.
func (d Data) Products() int64 { return d.Orders / ordersPerProduct }

// Customers returns the number of customers.
func (d Data) Customers() int64 { return d.Orders / OrdersEach }

// Customer returns the name of a customer.
func Customer(number int64) string { return "customer-" + strconv.FormatInt(number, 10) }

func priceOf(product int64) int64 { return 100 + product%9973 }

func productOf(id int64) Product {
	return Product{
		Name:        fmt.Sprint("Garden chair ", id),
		Description: fmt.Sprintf("Folds flat, and stays outside all year. Oiled larch on a steel frame, %d cm high, with a cushion that can be washed.", 70+id%30),
		Cents:       priceOf(id),
		Stock:       Stock,
	}
}

// Request returns the request for an order that a number stands for. Consecutive numbers have different customers, so the
// orders of a customer are spread over the table.
func (d Data) Request(number int64) Place {
	random := rand.New(rand.NewPCG(uint64(number), 0))
	place := Place{
		Customer: Customer(1 + number%d.Customers()),
		Address:  fmt.Sprintf("%d Harbour Street, 4711 Northfield", 1+number%997),
		Items:    make([]Item, itemsEach),
	}
	for i := range place.Items {
		place.Items[i] = Item{Product: 1 + random.Int64N(d.Products()), Count: 1 + random.Int64N(4)}
	}
	return place
}

func (d Data) orderOf(number int64) Order {
	place := d.Request(number)
	order := Order{Customer: place.Customer, Address: place.Address, Placed: time.Unix(1_700_000_000+number, 0).UTC()}
	for _, item := range place.sortedItems() {
		line := Line{item.Product, item.Count, item.Count * priceOf(item.Product)}
		order.Lines = append(order.Lines, line)
		order.Cents += line.Cents
	}
	return order
}
