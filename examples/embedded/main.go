// Command embedded runs three nodes. Optional arguments replace their peer, HTTP and Redis addresses, three of each.
package main

import (
	"context"
	"fmt"
	"os"
	"os/signal"
	"sync"
	"syscall"

	"github.com/quorate/quorate/backup"
	"github.com/quorate/quorate/kv"
	"github.com/quorate/quorate/node"
	"github.com/quorate/quorate/server"
)

func main() {
	ctx, _ := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	addrs := []string{"127.0.0.1:7302", "127.0.0.1:7312", "127.0.0.1:7322",
		"127.0.0.1:7300", "127.0.0.1:7310", "127.0.0.1:7320", "127.0.0.1:7301", "127.0.0.1:7311", "127.0.0.1:7321"}
	copy(addrs, os.Args[1:])
	var nodes sync.WaitGroup
	for i := range 3 {
		config := server.Config{HTTP: addrs[3+i], RESP: addrs[6+i], Backups: backup.Schedule{Store: backup.Dir("backups")}}
		config.Node = node.Config{Dir: fmt.Sprint("data/", i), Peer: addrs[i], Join: addrs[:3]}
		nodes.Go(func() { fmt.Println("stopped:", server.Run(ctx, kv.Service, config)) })
	}
	nodes.Wait()
}
