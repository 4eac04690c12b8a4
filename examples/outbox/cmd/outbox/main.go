// Command outbox accepts messages through the usual APIs and on its own TCP port, and delivers each message at
// least once. To deliver a message, the leader prints it.
package main

import (
	"bufio"
	"context"
	"fmt"
	"log"
	"net"
	"strings"
	"sync"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/cli"
	"github.com/quorate/quorate/node"
	"github.com/quorate/quorate/outbox"
	"github.com/quorate/quorate/server"
)

// Send puts a message into the outbox, and returns its id.
type Send struct{ To, Body string }

var messages = outbox.New[string]("outbox")

// Apply implements quorate.Command.
func (s Send) Apply(tx *quorate.Tx) (string, error) { return messages.Send(tx, s.To, s.Body), nil }

var service = quorate.Define("outbox", messages, quorate.Write[Send]("SEND", "Send a message."))

func main() {
	cli.Main(service,
		cli.Task(relay),
		cli.Listener(server.Listener{Name: "lines", Addr: "127.0.0.1:7310", Serve: serveLines}))
}

// relay prints each message, on the leader.
func relay(ctx context.Context, n *node.Node) error {
	return messages.Deliver(ctx, n, func(_ context.Context, m outbox.Message[string]) error {
		_, err := fmt.Printf("delivered %s to %s: %s\n", m.ID, m.Key, m.Body)
		return err
	})
}

// retry calls run until ctx is done, with a pause after each error. Returning the error would stop the node, although
// the cause may be temporary, such as a full queue or too many open files.
func retry(ctx context.Context, run func() error) error {
	for {
		err := run()
		select {
		case <-ctx.Done():
			return nil
		case <-time.After(time.Second):
			log.Println("retrying:", err)
		}
	}
}

// serveLines serves connections until ctx is done, which closes the listener, and then waits for their handlers.
func serveLines(ctx context.Context, listener net.Listener, n *node.Node) error {
	var conns sync.WaitGroup
	defer conns.Wait()
	return retry(ctx, func() error {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return err
			}
			conns.Go(func() { answer(ctx, conn, n) })
		}
	})
}

// answer sends a message for each line "TO BODY", and replies with its id. When ctx is done, it stops reading, but
// still replies to the lines that it has already read.
func answer(ctx context.Context, conn net.Conn, n *node.Node) {
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.SetReadDeadline(time.Now()) })()
	lines := bufio.NewReader(conn)
	for {
		line, err := lines.ReadSlice('\n') // up to 4 KiB
		if err != nil {
			return
		}
		if strings.HasSuffix(string(line), " HTTP/1.1\r\n") { // a web page could put messages into the body of a request
			fmt.Fprintln(conn, "error: this is not an HTTP port")
			return
		}
		to, body, _ := strings.Cut(strings.TrimSpace(string(line)), " ")
		reply, err := quorate.Do(context.WithoutCancel(ctx), n, Send{To: to, Body: body})
		if err != nil {
			reply = "error: " + err.Error()
		}
		fmt.Fprintln(conn, reply)
	}
}
