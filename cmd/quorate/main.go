// Command quorate runs and uses a replicated service of keys, values, counters and locks.
package main

import (
	"github.com/quorate/quorate"
	"github.com/quorate/quorate/cli"
	"github.com/quorate/quorate/cli/kvcli"
	"github.com/quorate/quorate/cli/s3cli"
	"github.com/quorate/quorate/kv/redis"
	"github.com/quorate/quorate/lease"
)

var service = quorate.Define(redis.Service.Name(), redis.Service, lease.Service)

func main() { cli.Main(service, cli.Redis(redis.Table()), kvcli.Option(), s3cli.Option()) }
