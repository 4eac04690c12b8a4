// Package kvcli adds the commands of the key-value server to the command line of a service that includes kv.Service:
//
//	cli.Main(service, kvcli.Option())
//
// It is a package of its own because it links the importers for Redis and etcd, and the demo. The operations of package kv, such
// as put, are commands without it.
package kvcli

import (
	"github.com/quorate/quorate/cli"
	"github.com/quorate/quorate/cli/internal/kvcommands"
	"github.com/quorate/quorate/cli/internal/process"
)

// Option adds the commands export, import and demo. The program refuses to start if its service does not include kv.Service.
func Option() cli.Option {
	return process.NewOption[cli.Option](func(p *process.Process) { p.KVCommands = kvcommands.All })
}
