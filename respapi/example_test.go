package respapi_test

import (
	"bufio"
	"context"
	"fmt"
	"net"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/respapi"
)

// tickets counts the tickets of each queue.
var tickets = quorate.NewCounters[string]("tickets")

// NextTicket hands out the next ticket of a queue.
type NextTicket struct{ Queue string }

// Apply implements quorate.Command.
func (n NextTicket) Apply(tx *quorate.Tx) (int64, error) { return tickets.Add(tx, n.Queue, 1), nil }

// Tickets is a small service.
var Tickets = quorate.Define("tickets", tickets, quorate.Write[NextTicket]("NEXT", "Hand out the next ticket of a queue."))

// TicketCommands are the Redis commands of Tickets. A program passes them to cli.Redis, or to
// respapi.New as below.
var TicketCommands = respapi.Table{Commands: []respapi.Command{{
	Name: "TICKET",
	Docs: respapi.NewDocs("TICKET", 2, "write", "generic", "Hands out the next ticket of a queue"),
	Call: func(args [][]byte) (quorate.Call, error) {
		if len(args[0]) == 0 {
			return quorate.Call{}, &respapi.Error{Prefix: "ERR", Text: "the queue has no name"}
		}
		return Tickets.Call(NextTicket{Queue: string(args[0])})
	},
	Reply: func(_ [][]byte, reply quorate.Reply) respapi.Value {
		if reply.Err != nil {
			return respapi.ErrorReply(reply.Err)
		}
		return respapi.Simple(fmt.Sprintf("ticket %d", reply.Value.Int()))
	},
}}}

// A service with its own Redis command.
func ExampleCommand() {
	executor := open(Tickets) // in a program, a node
	server := respapi.New(respapi.Config{Executor: executor, Table: TicketCommands})
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		fmt.Println(err)
		return
	}
	go server.Serve(listener)
	defer server.Shutdown(context.Background())

	conn, err := net.Dial("tcp", listener.Addr().String())
	if err != nil {
		fmt.Println(err)
		return
	}
	defer conn.Close()
	fmt.Fprint(conn, "TICKET visa\r\nTICKET visa\r\nTICKET\r\n")
	replies := bufio.NewScanner(conn)
	for replies.Scan() {
		fmt.Println(replies.Text())
		if replies.Text()[0] == '-' {
			break
		}
	}
	// Output:
	// +ticket 1
	// +ticket 2
	// -ERR wrong number of arguments for 'ticket' command
}

// The Reply of a command, tested without a server.
func ExampleValue() {
	reply := TicketCommands.Commands[0].Reply(nil, quorate.Reply{Value: quorate.Value{}})
	fmt.Println(reply.Text(), reply.IsError(), reply.Equal(respapi.Simple("ticket 0")))

	list := respapi.Array(respapi.Int(7), respapi.Bulk("visa"), respapi.Value{}).List()
	fmt.Println(list[0].Int(), list[1].Text(), list[2].IsNull())
	// Output:
	// ticket 0 false true
	// 7 visa true
}
