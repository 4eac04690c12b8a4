package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"reflect"
	"time"

	"github.com/quorate/quorate/bench/internal/webshop"
)

// answer is the part of a response that must be the same on both systems. Messages and revisions differ.
type answer struct {
	// step says what was asked.
	step   string
	status int
	Code   string
	Value  any
}

// interview asks one system a fixed series of requests, and keeps the answers.
type interview struct {
	caller  *caller
	data    webshop.Data
	answers []answer
	// err is the first failure. No request is sent after it.
	err error
}

// interviewOrders is the number of orders that an interview places for a customer of the data.
const interviewOrders = 3

// answersOf returns the answers of a system that was just filled. Consecutive requests reach different instances.
func answersOf(c *caller, data webshop.Data) ([]answer, error) {
	v := &interview{caller: c, data: data}
	v.read("at the start", data.Request(data.Orders))

	place := data.Request(0)
	first := requestFor(place, "first")
	receipt := v.ask("an order", first, http.StatusOK)
	for range len(c.conns) {
		if again := v.ask("its retry", first, http.StatusOK); v.err == nil && !reflect.DeepEqual(again, receipt) {
			v.err = fmt.Errorf("an order has the answer %v, and its retry %v", receipt, again)
		}
	}
	spaced, stranger, other := first, first, place
	spaced.body = " " + first.body
	stranger.customer = "a new customer"
	other.Address = "elsewhere"
	v.ask("its retry with other spaces", spaced, http.StatusOK)
	v.ask("its key with other arguments", requestFor(other, first.key), http.StatusUnprocessableEntity)
	v.ask("its key from another customer", stranger, http.StatusOK)
	v.ask("the order without a key", requestFor(place, ""), http.StatusOK)

	v.refuse(place)
	v.ask("an order after the refusals", requestFor(place, "last"), http.StatusOK)
	v.read("after the orders", place)
	return v.answers, v.err
}

// refuse sends requests that must have no effect. An order is refused at its last item, after the others were taken from stock.
func (v *interview) refuse(place webshop.Place) {
	with := func(key string, item webshop.Item) request {
		changed := place
		changed.Items = append([]webshop.Item{item}, place.Items...)
		return requestFor(changed, key)
	}
	last := v.data.Products()
	v.ask("too many of a product", with("many", webshop.Item{Product: last, Count: webshop.Stock + 1}), http.StatusConflict)
	v.ask("an unknown product", with("unknown", webshop.Item{Product: last + 1, Count: 1}), http.StatusNotFound)
	v.ask("an item without a count", with("zero", webshop.Item{Product: last}), http.StatusBadRequest)
	v.ask("a customer in the body", request{"/orders", place.Customer, "forged", `{"customer":"x","address":"y","items":[{"product":1,"count":1}]}`}, http.StatusBadRequest)
	v.ask("no such product", request{path: fmt.Sprint("/products/", last+1)}, http.StatusNotFound)
	v.ask("no login", request{path: "/spent"}, http.StatusUnauthorized)
	v.ask("totals without orders", request{path: "/spent", customer: "nobody"}, http.StatusOK)
	v.ask("a page without orders", request{path: "/orders", customer: "nobody"}, http.StatusOK)
}

// read reads all that an order changes: its products, and the totals and every page of its customer.
func (v *interview) read(when string, place webshop.Place) {
	for _, item := range place.Items {
		v.ask("a product "+when, request{path: fmt.Sprint("/products/", item.Product)}, http.StatusOK)
	}
	v.ask("totals "+when, request{path: "/spent", customer: place.Customer}, http.StatusOK)
	listed := 0
	for path, more := "/orders", true; more && v.err == nil; {
		page, _ := v.ask("a page "+when, request{path: path, customer: place.Customer}, http.StatusOK).(map[string]any)
		path, more = "/orders?after="+url.QueryEscape(fmt.Sprint(page["next"])), page["more"] == true
		rows, _ := page["rows"].([]any)
		listed += len(rows)
		hideNewTimes(rows)
	}
	if v.err == nil && listed < webshop.OrdersEach {
		v.err = fmt.Errorf("the pages %s have only %d orders", when, listed)
	}
}

// hideNewTimes replaces the time of each order that was just placed, which the two systems cannot agree on.
func hideNewTimes(rows []any) {
	for _, row := range rows {
		order, _ := row.(map[string]any)
		placed, err := time.Parse(time.RFC3339, fmt.Sprint(order["placed"]))
		if err == nil && time.Since(placed).Abs() < time.Hour {
			order["placed"] = "now"
		}
	}
}

// ask sends a request that must have a status, and returns its value.
func (v *interview) ask(step string, r request, want int) any {
	if v.err != nil {
		return nil
	}
	status, body, err := v.caller.send(r)
	a := answer{step: step, status: status}
	if err == nil {
		err = json.Unmarshal(body, &a)
	}
	if err == nil && status != want {
		err = fmt.Errorf("got the status %d, want %d: %s", status, want, body)
	}
	if err != nil {
		v.err = fmt.Errorf("%s: %w", step, err)
		return nil
	}
	v.answers = append(v.answers, a)
	return a.Value
}

// compareAnswers returns an error unless the answers are equal, apart from the cursors of pages. It removes the cursors.
func compareAnswers(ours, theirs []answer) error {
	for i := range min(len(ours), len(theirs)) {
		for _, a := range []answer{ours[i], theirs[i]} {
			if page, ok := a.Value.(map[string]any); ok {
				delete(page, "next")
			}
		}
		if !reflect.DeepEqual(ours[i], theirs[i]) {
			return fmt.Errorf("the answers differ: Quorate has %+v, and PostgreSQL %+v", ours[i], theirs[i])
		}
	}
	if len(ours) != len(theirs) {
		return errors.New("the systems have different numbers of answers")
	}
	return nil
}

// countOrders returns the number of orders in the totals of the data's customers.
func countOrders(c *caller, data webshop.Data) (count int64, err error) {
	for customer := range data.Customers() {
		body, err := c.succeed(request{path: "/spent", customer: webshop.Customer(1 + customer)})
		if err != nil {
			return 0, err
		}
		var reply struct{ Value struct{ Count int64 } }
		if err := json.Unmarshal(body, &reply); err != nil {
			return 0, err
		}
		count += reply.Value.Count
	}
	return count, nil
}
