// Command embedded runs three nodes. Its arguments are their peer, HTTP and Redis addresses, three of each.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"os/signal"
	"sync"

	"github.com/quorate/quorate/backup"
	"github.com/quorate/quorate/kv"
	"github.com/quorate/quorate/node"
	"github.com/quorate/quorate/server"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	addrs := os.Args[1:]
	var nodes sync.WaitGroup
	for i := range 3 {
		config := server.Config{HTTP: addrs[3+i], RESP: addrs[6+i]}
		config.Node = node.Config{Dir: fmt.Sprint("data/", i), Peer: addrs[i], Join: addrs[:3]}
		config.Backups = backup.Schedule{Store: backup.Dir("backups")}
		nodes.Go(func() { log.Println("stopped:", server.Run(ctx, kv.Service, config)) })
	}
	nodes.Wait()
}
