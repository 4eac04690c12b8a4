package server_test

import (
	"context"
	"fmt"
	"log"
	"net/http"
	"os"
	"os/signal"
	"strings"
	"syscall"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/kv"
	"github.com/quorate/quorate/node"
	"github.com/quorate/quorate/server"
)

// audited prints the calls of the APIs.
type audited struct{ quorate.Executor }

func (a audited) Execute(ctx context.Context, calls []quorate.Call) []quorate.Reply {
	replies := a.Executor.Execute(ctx, calls)
	for i, call := range calls {
		fmt.Println(call.Name, replies[i].Value, replies[i].Err)
	}
	return replies
}

// A server with an HTTP API and an interceptor. Its task makes one request, and then stops it.
func Example() {
	dir, err := os.MkdirTemp("", "server")
	if err != nil {
		log.Fatal(err)
	}
	defer os.RemoveAll(dir)
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()

	countOnce := func(ctx context.Context, n *node.Node) error {
		defer stop()
		if err := n.Ready(ctx); err != nil {
			return err
		}
		response, err := http.Post("http://"+n.Self().HTTP+"/v1/inc", "application/json", strings.NewReader(`{"key":"hits"}`))
		if err != nil {
			return err
		}
		return response.Body.Close()
	}
	err = server.Run(ctx, kv.Service, server.Config{
		Node:  node.Config{Dir: dir, Peer: "127.0.0.1:0", Alone: true},
		HTTP:  "127.0.0.1:0",
		Wrap:  func(next quorate.Executor) quorate.Executor { return audited{next} },
		Tasks: []server.Task{countOnce},
	})
	if err != nil {
		log.Fatal(err)
	}
	// Output: INC 1 <nil>
}
