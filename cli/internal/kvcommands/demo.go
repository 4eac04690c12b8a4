package kvcommands

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"runtime"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/quorate/quorate/cli/internal/failure"
	"github.com/quorate/quorate/cli/internal/process"
	"github.com/quorate/quorate/cli/internal/screen"
	"github.com/quorate/quorate/cli/internal/settings"
	"github.com/quorate/quorate/internal/demo"
	"github.com/quorate/quorate/internal/sys/platform"
	"github.com/quorate/quorate/internal/sys/ports"
	"github.com/quorate/quorate/respapi"
	"github.com/quorate/quorate/web"
)

// demoFlags is the flags of demo, and what the program adds to them.
type demoFlags struct {
	http, resp string
	logs       settings.LogFlags
	redis      respapi.Table
	// commandLine describes the commands for the dashboard. They end with flags.
	commandLine func(flags string) *web.CommandLine
}

func demoCommand(p *process.Process, redis respapi.Table, commandLine func(flags string) *web.CommandLine) *cobra.Command {
	s := demoFlags{redis: redis, commandLine: commandLine}
	var noBrowser bool
	cmd := &cobra.Command{
		Use:   "demo",
		Short: "Run a three-node demo and inject faults from a web page",
		Long: `Run three nodes in this process, with clients that increment counters and check each reply.
From a page in your browser you can kill, pause, isolate or wipe a node and watch how
the cluster responds. All other commands work with this cluster too.

The data is kept in a temporary directory, which is deleted on exit.`,
		GroupID: process.GroupServer,
		Args:    settings.NoWords,
		RunE: func(cmd *cobra.Command, _ []string) error {
			for _, addr := range []string{s.http, s.resp} {
				if err := settings.CheckAddress(addr, settings.DefaultHTTP); err != nil || ports.LeavesMachine(addr) {
					return failure.Usage("%q is not an address on loopback, such as %s: the demo has no login", addr, settings.DefaultHTTP)
				}
			}
			return runDemo(cmd.Context(), p, &s, !noBrowser && screen.IsTerminal(p.Out))
		},
	}
	cmd.Flags().StringVar(&s.http, "http", settings.DefaultHTTP, "listen address for the page and the HTTP API")
	cmd.Flags().StringVar(&s.resp, "resp", settings.DefaultRESP, "listen address for the Redis protocol")
	cmd.Flags().BoolVar(&noBrowser, "no-browser", false, "do not open the page in a browser")
	s.logs.AddTo(cmd, "error")
	return cmd
}

func runDemo(ctx context.Context, p *process.Process, s *demoFlags, browse bool) error {
	if !signal.Ignored(syscall.SIGHUP) { // nohup ignores it
		var stop context.CancelFunc
		ctx, stop = signal.NotifyContext(ctx, syscall.SIGHUP) // a window that is closed must not leave the data behind
		defer stop()
	}
	log, err := s.logs.Open(p.Log)
	if err != nil {
		return err
	}
	defer log.Close()
	opened, err := ports.Open(ports.Port{Name: ports.HTTP, Addr: s.http}, ports.Port{Name: ports.RESP, Addr: s.resp})
	if err != nil {
		return cmp.Or(settings.ListenFailure(err, "--http and --resp"), failure.New("%v", err))
	}
	defer opened.Close()
	dir, err := os.MkdirTemp("", "quorate-demo-")
	if err != nil {
		return failure.New("%v", err)
	}
	defer platform.Patiently(func() error { return os.RemoveAll(dir) })
	addrs := opened.Addrs()
	cluster, err := demo.Start(ctx, demo.Config{Service: p.Service, Dir: dir, HTTP: addrs[ports.HTTP], Log: log.Logger})
	if ctx.Err() != nil && err != nil {
		return nil
	} else if err != nil {
		return failure.New("%v", err)
	}
	defer cluster.Close()

	flags := p.TypedAddrs(addrs[ports.RESP])
	page := "http://" + addrs[ports.HTTP] + "/"
	fmt.Fprintf(p.Out, "Three nodes run, and six clients count. Try to make them lose an increment:\n\n  %s\n\nIn another terminal: %s top%s\n", page, p.Typed(), flags)
	if browse {
		openBrowser(page)
	}
	if err := cluster.Serve(ctx, demo.Front{Listeners: opened, Redis: s.redis, CommandLine: s.commandLine(flags), Version: p.Version()}); err != nil {
		return failure.New("%v", err)
	}
	return nil
}

// openBrowser shows a page, if the machine has a browser.
func openBrowser(page string) {
	cmd := exec.Command("xdg-open", page)
	switch runtime.GOOS {
	case "darwin":
		cmd = exec.Command("open", page)
	case "windows":
		cmd = exec.Command("rundll32", "url.dll,FileProtocolHandler", page)
	}
	if cmd.Start() == nil {
		_ = cmd.Process.Release() // it may be the browser itself, which runs on
	}
}
