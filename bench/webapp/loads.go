package main

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"regexp"
	"sync/atomic"

	"github.com/quorate/quorate/bench/internal/webshop"
)

// callersMax is the highest number of callers of a load.
const callersMax = 64

// load is a kind of request that callers repeat without a pause.
type load struct {
	name    string
	callers int
	next    func(*traffic) request
}

// routes has the kinds of requests, with their share of the mix in percent. The reads come first, so that both systems have
// the same rows for them.
var routes = []struct {
	name  string
	share int
	next  func(*traffic) request
}{
	{"read a row", 50, (*traffic).show},
	{"list 20 rows by an index", 20, (*traffic).list},
	{"read totals", 10, (*traffic).spent},
	{"place an order", 18, (*traffic).place},
	{"retry under a key", 2, (*traffic).retry},
}

// loadsMatching returns the chosen loads: each route and the mix, with many callers and with one.
func loadsMatching(only *regexp.Regexp) (loads []load) {
	add := func(name string, next func(*traffic) request) {
		for _, l := range []load{{fmt.Sprintf("%s, %d callers", name, callersMax), callersMax, next}, {name + ", 1 caller", 1, next}} {
			if only.MatchString(l.name) {
				loads = append(loads, l)
			}
		}
	}
	for _, route := range routes {
		add(route.name, route.next)
	}
	add("the mix", (*traffic).mix)
	return loads
}

// traffic makes the requests for one system. Products and customers are chosen uniformly.
type traffic struct {
	data webshop.Data
	// placed counts the new orders that were requested.
	placed atomic.Int64
	// retried is the number of new orders that retry repeats. They are the first, and were acknowledged before the loads began.
	retried int64
}

func (t *traffic) customer() string { return webshop.Customer(1 + rand.Int64N(t.data.Customers())) }

func (t *traffic) show() request {
	return request{path: fmt.Sprint("/products/", 1+rand.Int64N(t.data.Products()))}
}

func (t *traffic) list() request { return request{path: "/orders", customer: t.customer()} }

func (t *traffic) spent() request { return request{path: "/spent", customer: t.customer()} }

func (t *traffic) place() request { return t.order(t.placed.Add(1)) }

func (t *traffic) retry() request { return t.order(1 + rand.Int64N(t.retried)) }

func (t *traffic) mix() request {
	percent := rand.IntN(100)
	for _, route := range routes {
		if percent -= route.share; percent < 0 {
			return route.next(t)
		}
	}
	panic("the shares of the routes are less than 100 percent")
}

// order returns the request for the n-th new order. Its key looks as random as a UUID.
func (t *traffic) order(n int64) request {
	random := rand.NewPCG(uint64(n), 1)
	return requestFor(t.data.Request(t.data.Orders+n), fmt.Sprintf("%016x%016x", random.Uint64(), random.Uint64()))
}

func requestFor(place webshop.Place, key string) request {
	r := request{path: "/orders", customer: place.Customer, key: key}
	place.Customer = ""
	body, err := json.Marshal(&place)
	if err != nil {
		panic(err) // cannot happen: strings and numbers only
	}
	r.body = string(body)
	return r
}
