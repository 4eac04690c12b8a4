package cli

import (
	"maps"
	"net/http"
	"time"

	"github.com/spf13/cobra"

	"github.com/quorate/quorate/httpapi"
	"github.com/quorate/quorate/metrics"
	"github.com/quorate/quorate/node"
	"github.com/quorate/quorate/respapi"
	"github.com/quorate/quorate/web"
)

// commandLine describes the commands of the operations for the dashboard. They end with flags.
func (p *program) commandLine(flags string) *web.CommandLine {
	line := &web.CommandLine{Program: p.typed(), Flags: flags, Shell: string(p.shell), Commands: make(map[string]web.Command)}
	operations := p.service.Operations()
	for i := range operations {
		op := &operations[i]
		command := web.Command{Name: p.commandOf[op.Name()]}
		given := newArgumentFlags(new(cobra.Command), op, nil)
		if !given.isTransaction() {
			command.Arguments = []web.Argument{}
		}
		for _, f := range given.flags {
			command.Arguments = append(command.Arguments, web.Argument{Field: f.argument.Name, Flag: f.name, Unit: f.argument.Unit, List: f.argument.List})
		}
		line.Commands[op.Name()] = command
	}
	return line
}

// newDashboard returns the dashboard of a node whose Redis port is at an address. Without one there is no command line.
func (s *server) newDashboard(n *node.Node, respAddress string) *web.Dashboard {
	config := web.Config{Status: n.Status}
	if respAddress != "" {
		config.CommandLine = s.program.commandLine(typedAddrs([]string{respAddress}) + s.security.typed(s.program.shell))
	}
	return web.New(config)
}

// observingRoutes returns the routes of the dashboard and the metrics. The servers are set before the first request.
func (s *server) observingRoutes(n *node.Node, dashboard *web.Dashboard, servers *apiServers) map[string]http.Handler {
	config := metrics.Config{
		Node: n, Version: version(), Certificates: make(map[string]func() time.Time),
		Connections: map[string]func() int{
			"http": func() int { return servers.http.Connections() },
			"resp": func() int { return servers.resp.Connections() },
		},
	}
	for use, files := range s.security.certificates {
		config.Certificates[use] = files.Expiry
	}
	routes := map[string]http.Handler{"GET /metrics": metrics.Handler(config)}
	maps.Copy(routes, dashboard.Routes())
	return routes
}

// apiServers is the two API servers of a node.
type apiServers struct {
	http *httpapi.Server
	resp *respapi.Server
}
