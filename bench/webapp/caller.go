package main

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"net"
	"net/http"

	"github.com/quorate/quorate/bench/internal/webshop"
)

// request is a request to the application. It is a POST if it has a body.
type request struct {
	path, customer, key, body string
}

// caller sends one request at a time, to each instance in turn. It has no http.Client, whose goroutines would take much of the
// CPU that the systems need.
type caller struct {
	conns []connection
	// next is the index of the connection for the next request.
	next    int
	out, in bytes.Buffer
}

type connection struct {
	net.Conn
	responses *bufio.Reader
}

// dial returns a caller that begins with the instance number first. Its connections are closed when ctx ends, which also
// stops a request that hangs.
func dial(ctx context.Context, addrs []string, first int) (*caller, error) {
	c := &caller{next: first % len(addrs)}
	for _, addr := range addrs {
		conn, err := new(net.Dialer).DialContext(ctx, "tcp", addr)
		if err != nil {
			return nil, err
		}
		context.AfterFunc(ctx, func() { conn.Close() })
		c.conns = append(c.conns, connection{conn, bufio.NewReaderSize(conn, 16<<10)})
	}
	return c, nil
}

// send returns the status and the body of the response. The body is valid until the next request.
func (c *caller) send(r request) (status int, body []byte, err error) {
	conn := c.conns[c.next]
	c.next = (c.next + 1) % len(c.conns)
	c.out.Reset()
	r.write(&c.out)
	if _, err := conn.Write(c.out.Bytes()); err != nil {
		return 0, nil, err
	}
	response, err := http.ReadResponse(conn.responses, nil)
	if err != nil {
		return 0, nil, err
	}
	defer response.Body.Close()
	c.in.Reset()
	_, err = c.in.ReadFrom(response.Body)
	return response.StatusCode, c.in.Bytes(), err
}

// succeed is like send for a request that must have the status 200.
func (c *caller) succeed(r request) ([]byte, error) {
	status, body, err := c.send(r)
	if err == nil && status != http.StatusOK {
		err = fmt.Errorf("%s has the status %d: %s", r.path, status, body)
	}
	return body, err
}

func (r request) write(to *bytes.Buffer) {
	method := http.MethodGet
	if r.body != "" {
		method = http.MethodPost
	}
	fmt.Fprintf(to, "%s %s HTTP/1.1\r\nHost: localhost\r\n", method, r.path)
	if r.customer != "" {
		fmt.Fprintf(to, "%s: %s\r\n", webshop.CustomerHeader, r.customer)
	}
	if r.key != "" {
		fmt.Fprintf(to, "Idempotency-Key: %s\r\n", r.key)
	}
	if r.body != "" {
		fmt.Fprintf(to, "Content-Type: application/json\r\nContent-Length: %d\r\n", len(r.body))
	}
	to.WriteString("\r\n")
	to.WriteString(r.body)
}
