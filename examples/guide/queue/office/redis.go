package office

import (
	"context"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/examples/guide/queue"
	"github.com/quorate/quorate/kv/redis"
	"github.com/quorate/quorate/server"
)

// RunWithRedis runs a node that answers Redis commands at config.RESP, besides the operations of the queue.
func RunWithRedis(ctx context.Context, config server.Config) error {
	config.Redis = redis.Table()
	return server.Run(ctx, quorate.Define("tickets", queue.Service, redis.Service), config)
}
