package cli

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"os/signal"
	"runtime"
	"sync"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/httpapi"
	"github.com/quorate/quorate/internal/demo"
	"github.com/quorate/quorate/internal/ports"
	"github.com/quorate/quorate/respapi"
	"github.com/quorate/quorate/web"
)

// demoInterval is how often the page of the demo changes. An election takes about as long.
const demoInterval = 200 * time.Millisecond

func (p *program) demoCommand() *cobra.Command {
	s := serverFlags{program: p}
	var noBrowser bool
	cmd := &cobra.Command{
		Use:   "demo",
		Short: "Run three nodes, and kill them from a web page while clients count",
		Long: `Run three nodes in this process, with clients that count and check each answer.
A page in your browser kills, pauses, cuts off or wipes a node, and shows what
the cluster does about it. All other commands work with this cluster too.

Its data is in a temporary directory, which is deleted at the end.`,
		GroupID: groupServer,
		Args:    noWords,
		RunE: func(cmd *cobra.Command, _ []string) error {
			for _, addr := range []string{s.http, s.resp.addr} {
				if err := checkAddress(addr, defaultHTTP); err != nil || ports.LeavesMachine(addr) {
					return usage("%q is not an address on loopback, such as %s: the demo has no login", addr, defaultHTTP)
				}
			}
			return runDemo(cmd.Context(), &s, !noBrowser && isTerminal(p.out))
		},
	}
	cmd.Flags().StringVar(&s.http, "http", defaultHTTP, "address of the page and the HTTP API")
	cmd.Flags().StringVar(&s.resp.addr, "resp", defaultRESP, "address of the Redis protocol")
	cmd.Flags().BoolVar(&noBrowser, "no-browser", false, "do not open the page")
	s.logs.addTo(cmd, "error")
	return cmd
}

func runDemo(ctx context.Context, s *serverFlags, browse bool) error {
	p := s.program
	if !signal.Ignored(syscall.SIGHUP) { // nohup ignores it
		var stop context.CancelFunc
		ctx, stop = signal.NotifyContext(ctx, syscall.SIGHUP) // a window that is closed must not leave the data behind
		defer stop()
	}
	log, err := s.logs.open(p.log)
	if err != nil {
		return err
	}
	defer log.close()
	opened, err := ports.Open(ports.Port{Name: ports.HTTP, Addr: s.http}, ports.Port{Name: ports.RESP, Addr: s.resp.addr})
	if err != nil {
		return s.failure(err)
	}
	defer opened.Close()
	dir, err := os.MkdirTemp("", "quorate-demo-")
	if err != nil {
		return failed("%v", err)
	}
	defer removeTemporary(dir)
	cluster, err := demo.Start(ctx, dir, nil, log.Logger)
	if ctx.Err() != nil && err != nil {
		return nil
	} else if err != nil {
		return failed("%v", err)
	}
	defer cluster.Close()

	flags := typedAddrs([]string{opened.Addrs()[ports.RESP]})
	dashboard := web.New(web.Config{Status: cluster.Status, CommandLine: p.commandLine(flags), Interval: demoInterval, Demo: func() any { return cluster.Report() }})
	var watching sync.WaitGroup
	defer watching.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	watching.Go(func() { dashboard.Run(ctx) })

	routes, status := dashboard.Routes(), func(ctx context.Context) any { return cluster.Status(ctx) }
	routes["POST /v1/demo/{action}/{node}"] = actionHandler(cluster)
	running := opened.Serve(map[string]ports.Server{
		ports.HTTP: httpapi.New(httpapi.Config{Executor: cluster, Status: status, MakeLeader: cluster.MakeLeader, Page: dashboard.Page(), Routes: routes, Log: log.Logger}),
		ports.RESP: respapi.New(respapi.Config{Executor: cluster, Table: p.table, Status: status, MakeLeader: cluster.MakeLeader, Version: version(), Log: log.Logger}),
	})
	page := "http://" + opened.Addrs()[ports.HTTP] + "/"
	fmt.Fprintf(p.out, "Three nodes run, and six clients count. Try to make them lose an increment:\n\n  %s\n\nIn another terminal: %s top%s\n", page, p.typed(), flags)
	if browse {
		openBrowser(page)
	}
	select {
	case <-ctx.Done():
	case <-running.Stopped():
	}
	drain, cancelDrain := context.WithTimeout(context.WithoutCancel(ctx), time.Second)
	defer cancelDrain()
	_ = running.Shutdown(drain) // calls may wait for a majority that will not come
	if err := running.Wait(); err != nil {
		return failed("%v", err)
	}
	return nil
}

// actionHandler serves the buttons of the demo.
func actionHandler(cluster *demo.Cluster) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		var answer any = struct{}{}
		err := cluster.Act(r.Context(), r.PathValue("action"), r.PathValue("node"))
		if err != nil {
			answer = problem{Message: err.Error(), Code: cmp.Or(quorate.CodeOf(err), quorate.CodeFailed)}
		}
		w.Header().Set("Content-Type", "application/json")
		w.WriteHeader(httpapi.StatusOf(err))
		_ = json.NewEncoder(w).Encode(answer) // the client is gone
	}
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
