// This program takes a lock with redislock, and obtains a fencing token: see docs/reference/redis-locks.md.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/bsm/redislock"
	"github.com/redis/go-redis/v9"
)

const fence = `if redis.call("get", KEYS[1]) == ARGV[1] then return redis.call("incr", KEYS[2]) end return 0`

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM) // so that a signal releases the lock
	defer stop()
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	client := redis.NewClusterClient(&redis.ClusterOptions{
		Addrs:                      []string{"127.0.0.1:7301", "127.0.0.1:7311", "127.0.0.1:7321"},
		ClusterStateReloadInterval: 100 * time.Millisecond,
		MaxRedirects:               8,
		ReadTimeout:                6 * time.Second,
	})

	wait := redislock.LinearBackoff(100 * time.Millisecond) // without it, Obtain tries once
	lock, err := redislock.Obtain(ctx, client, "{report}lock", 10*time.Second, &redislock.Options{RetryStrategy: wait})
	if err != nil {
		log.Fatal(err)
	}
	defer lock.Release(context.WithoutCancel(ctx))

	token, err := client.Eval(ctx, fence, []string{"{report}lock", "{report}fence"}, lock.Token()).Int()
	if err != nil || token == 0 {
		log.Panic("the lock is lost: ", err)
	}
	fmt.Println("locked with token", token)
}
