package backup_test

import (
	"context"
	"fmt"
	"log"
	"os"
	"os/signal"
	"time"

	"github.com/quorate/quorate/backup"
	"github.com/quorate/quorate/kv"
	"github.com/quorate/quorate/node"
)

// A node makes a backup every six hours, and archives its log in between. Package server does the same with Config.Backups.
func ExampleScheduler() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	scheduler, err := backup.NewScheduler(backup.Schedule{Store: backup.Dir("/mnt/backups"), Every: 6 * time.Hour})
	if err != nil {
		log.Fatal(err)
	}
	n, err := node.Open(ctx, kv.Service, node.Config{Dir: "data", Peer: "127.0.0.1:7302", Alone: true, Backups: scheduler.Status})
	if err != nil {
		log.Fatal(err)
	}
	defer n.Close(context.Background())
	scheduler.Run(ctx, n)
}

// The state of an hour ago becomes the first node of a new cluster.
func ExampleOpenAt() {
	at := backup.Point{Time: time.Now().Add(-time.Hour)}
	state, err := backup.OpenAt(context.Background(), backup.Dir("/mnt/backups"), kv.Service.Name(), at)
	if err != nil {
		log.Fatal(err)
	}
	defer state.Close()
	info, err := node.Restore(kv.Service, node.Config{Dir: "restored"}, state)
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println("the last write is from", info.LastWrite)
}
