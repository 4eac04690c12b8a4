package node_test

import (
	"context"
	"fmt"
	"os"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/kv"
	"github.com/quorate/quorate/node"
)

// A node embedded in a program.
func ExampleOpen() {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	dir, err := os.MkdirTemp("", "example")
	if err != nil {
		panic(err)
	}
	defer func() { _ = os.RemoveAll(dir) }() // a temporary directory

	n, err := node.Open(ctx, kv.Service, node.Config{
		Dir:   dir,
		Peer:  "127.0.0.1:0", // such as "10.0.0.1:7302"
		Alone: true,          // or Join: []string{"10.0.0.1:7302", "10.0.0.2:7302", "10.0.0.3:7302"}
	})
	if err != nil {
		panic(err)
	}
	hits, err := quorate.Do(ctx, n, kv.Inc{Key: "hits"})
	fmt.Println(hits, err)

	err = n.Close(ctx)
	fmt.Println(err)
	// Output:
	// 1 <nil>
	// <nil>
}
