package kvcommands

import (
	"github.com/spf13/cobra"

	"github.com/quorate/quorate/cli/internal/process"
	"github.com/quorate/quorate/respapi"
	"github.com/quorate/quorate/web"
)

// All returns export, import and demo. redis is the Redis commands of the service, and commandLine describes its other
// commands for the dashboard.
func All(p *process.Process, redis respapi.Table, commandLine func(flags string) *web.CommandLine) []*cobra.Command {
	return []*cobra.Command{exportCommand(p), importCommand(p), demoCommand(p, redis, commandLine)}
}
