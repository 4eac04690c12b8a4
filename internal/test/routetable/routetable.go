// Package routetable has the requests that must get the same answers from the built-in routes, from declared routes, and through
// other routers. The tests of package httpapi and of examples/routers send them.
package routetable

import "strings"

// Row is a row of the table. The rows run in order, on one state.
type Row struct {
	// Request is the method, the target and the body, separated by spaces. Each of Headers is "Name: value".
	Request string
	Headers []string
	Status  int
	// Covers names the constants that the row tests. It tests its headers too.
	Covers string
	// Unsized sends the body without its length.
	Unsized bool
}

// Rows returns the table.
func Rows() []Row {
	const restock, inspect = `POST /restock {"item":"a"}`, `POST /inspect {"item":"a"}`
	h := func(headers ...string) []string { return headers }
	padded := func(bytes int) string { return restock + strings.Repeat(" ", bytes) }
	return []Row{
		{Request: restock, Status: 200, Covers: "timeoutDefault"},
		{Request: inspect, Status: 200},
		{Request: `POST /restock {"item":"a","amount":0,"note":"","tags":[]}`, Status: 200},
		{Request: `POST /restock {"item":"a","amount":null}`, Status: 200},
		{Request: `POST /inspect {"item":"b"}`, Status: 404},
		{Request: `POST /restock {"item":"blocked"}`, Status: 409},
		{Request: `POST /restock {"item":"panic"}`, Status: 500},

		{Request: `POST /restock {"item":""}`, Status: 400},
		{Request: `POST /restock`, Status: 400},
		{Request: `POST /restock {}`, Status: 400},
		{Request: `POST /restock []`, Status: 400},
		{Request: `POST /restock {"item":`, Status: 400},
		{Request: `POST /restock {"item":1}`, Status: 400},
		{Request: `POST /restock {"Item":"a"}`, Status: 400},
		{Request: `POST /restock {"item":"a","item":"b"}`, Status: 400},
		{Request: `POST /restock {"item":"a","secret":"s"}`, Status: 400},
		{Request: `POST /restock {"item":"a","tags":["x",2]}`, Status: 400},
		{Request: "POST /restock {\"item\":\"\xff\"}", Status: 400},
		{Request: `POST /restock?item=b {"item":"a"}`, Status: 400},
		{Request: `POST /restock?%zz {"item":"a"}`, Status: 400},

		{Request: restock, Headers: h("Idempotency-Key: 1"), Status: 200, Covers: "idHeader"},
		{Request: restock, Headers: h("Idempotency-Key: 1"), Status: 200},
		{Request: restock, Headers: h(`Idempotency-Key: "1"`), Status: 200},
		{Request: `POST /restock {"item":"b"}`, Headers: h("Idempotency-Key: 1"), Status: 422},
		{Request: `POST /restock {"item":""}`, Headers: h("Idempotency-Key: 1"), Status: 400},
		{Request: `POST /restock {"article":"a"}`, Headers: h("Idempotency-Key: 1"), Status: 200},
		{Request: `POST /restock {"item":"a","more":1}`, Headers: h("Idempotency-Key: 1"), Status: 400},
		{Request: `POST /restock {"item":"a","more":1}`, Headers: h("Idempotency-Key: 2"), Status: 400},
		{Request: `POST /restock {`, Headers: h("Idempotency-Key: 1"), Status: 400},
		{Request: restock, Headers: h("Idempotency-Key: "), Status: 400},
		{Request: restock, Headers: h("Idempotency-Key: 3", "Idempotency-Key: 3"), Status: 400},
		{Request: restock, Headers: h("Idempotency-Key: " + strings.Repeat("k", 97)), Status: 400},
		{Request: restock, Headers: h(`Idempotency-Key: "` + strings.Repeat("k", 96) + `"`), Status: 200},
		{Request: inspect, Headers: h("Idempotency-Key: 1"), Status: 200},

		{Request: restock, Headers: h("Quorate-Timeout: 60s"), Status: 200, Covers: "timeoutHeader"},
		{Request: restock, Headers: h("Quorate-Timeout: 900"), Status: 200},
		{Request: restock, Headers: h("Quorate-Timeout: 61s"), Status: 400, Covers: "timeoutMax"},
		{Request: restock, Headers: h("Quorate-Timeout: 0"), Status: 400, Covers: "timeoutMin"},
		{Request: `POST /restock {"item":"blocked"}`, Headers: h("Quorate-Wait: 3m"), Status: 409, Covers: "waitHeader"},
		{Request: `POST /inspect {"item":"c"}`, Headers: h("Quorate-Wait: 2000", "Quorate-Timeout: 2s"), Status: 404},
		{Request: restock, Headers: h("Quorate-Wait: 21m"), Status: 400},
		{Request: restock, Headers: h("Quorate-Wait: soon"), Status: 400},
		{Request: `POST /inspect?stale=1h {"item":"a"}`, Status: 200, Covers: "staleParameter"},
		{Request: `POST /inspect?stale=0 {"item":"a"}`, Status: 400},
		{Request: `POST /restock?stale=1h {"item":"a"}`, Status: 400},
		{Request: inspect, Headers: h("Traceparent: 00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01"), Status: 200},
		{Request: inspect, Headers: h("Traceparent: nonsense"), Status: 200},
		{Request: restock, Headers: h("Quorate-Cluster: other"), Status: 421, Covers: "ClusterHeader"},

		{Request: restock, Headers: h("Content-Encoding: gzip"), Status: 400},
		{Request: `POST /restock {"item":"é"}`, Headers: h("Content-Type: text/plain; charset=latin1"), Status: 400},
		{Request: "POST /restock \ufeff" + `{"item":"a"}`, Status: 200},
		{Request: padded(100 << 10), Status: 200, Covers: "bodyBytesSmall"},
		{Request: padded(100 << 10), Headers: h("Expect: 100-continue"), Unsized: true, Status: 200},
		{Request: padded(9 << 20), Status: 413, Covers: "bodyBytesMax discardBytesMax"},
		{Request: padded(9 << 20), Unsized: true, Status: 413},
		{Request: padded(9 << 20), Headers: h("Idempotency-Key: 1"), Status: 413},
		{Request: `POST /restock {"item":"a","note":"` + strings.Repeat("n", 1<<20) + `"}`, Status: 413},
		{Request: `POST /inspect {"item":"a","padding":200000}`, Status: 200},

		{Request: restock, Headers: h("Sec-Fetch-Site: cross-site", "Content-Type: application/json"), Status: 403},
		{Request: restock, Headers: h("Origin: https://other.example", "Content-Type: application/json"), Status: 403},
		{Request: restock, Headers: h("Sec-Fetch-Site: same-origin", "Content-Type: text/plain"), Status: 400},
		{Request: restock, Headers: h("Sec-Fetch-Site: same-origin", "Content-Type: application/json"), Status: 200},

		{Request: "GET /stock?follow=false", Status: 200},
		{Request: "GET /stock?follow=false&prefix=z", Status: 200},
		{Request: "GET /stock?follow=false&after=now", Status: 200},
		{Request: "GET /stock?follow=false", Headers: h("Accept: text/event-stream"), Status: 200},
		{Request: "GET /stock?follow=false", Headers: h("Last-Event-ID: x"), Status: 400, Covers: "lastEventID"},
		{Request: "GET /stock?after=x", Status: 400},
		{Request: "GET /stock?other=1", Status: 400},
		{Request: "GET /stock?follow=false", Headers: h("Sec-Fetch-Site: cross-site"), Status: 403},
	}
}
