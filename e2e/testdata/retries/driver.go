package main

import (
	"context"
	"crypto/rand"
	"fmt"
	"io"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/redis/go-redis/v9/logging"
)

// SNIPPET

func main() {
	logging.Disable()
	client := redis.NewClusterClient(&redis.ClusterOptions{Addrs: os.Args[1:], ClusterStateReloadInterval: 100 * time.Millisecond, MaxRedirects: 8})
	client.AddHook(once{})
	var counted, twice, failed atomic.Int64
	var stopped atomic.Bool
	var running sync.WaitGroup
	for range 8 {
		running.Go(func() {
			for !stopped.Load() {
				switch n, err := client.Incr(context.Background(), rand.Text()).Result(); {
				case err != nil:
					failed.Add(1)
				case n != 1:
					twice.Add(1)
				default:
					counted.Add(1)
				}
			}
		})
	}
	fmt.Println("started")
	_, _ = io.ReadAll(os.Stdin)
	stopped.Store(true)
	running.Wait()
	fmt.Println(counted.Load(), twice.Load(), failed.Load())
}
