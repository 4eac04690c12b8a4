package demo

import (
	"cmp"
	"context"
	"encoding/json"
	"net/http"
	"sync"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/httpapi"
	"github.com/quorate/quorate/internal/sys/httpserver"
	"github.com/quorate/quorate/internal/sys/ports"
	"github.com/quorate/quorate/respapi"
	"github.com/quorate/quorate/web"
)

// pageInterval is how often the page changes. An election takes about as long.
const pageInterval = 200 * time.Millisecond

// forwarded is the routes that the server of a node answers. Routes that change members or users are left out,
// because the page could not undo that.
var forwarded = []string{"/metrics", "/v1/upgrade/status", "/v1/backup", "/v1/tables", "/v1/tables/{name}"}

// Front configures the ports of the demo. They belong to no node, so that they outlive each fault.
type Front struct {
	Listeners   ports.Listeners
	Redis       respapi.Table
	CommandLine *web.CommandLine
	Version     string
}

// Serve serves the page and both APIs through the nodes that run, until ctx ends.
func (c *Cluster) Serve(ctx context.Context, front Front) error {
	dashboard := web.New(web.Config{
		Status: c.Status, CommandLine: front.CommandLine, Interval: pageInterval, Demo: func() any { return c.Report() },
		CheckAdmin: func(context.Context) error { return nil }, // the demo has no users
	})
	var watching sync.WaitGroup
	defer watching.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	watching.Go(func() { dashboard.Run(ctx) })

	routes := dashboard.Routes()
	routes["POST /v1/demo/{action}/{node}"] = http.HandlerFunc(c.serveAction)
	for _, path := range forwarded {
		routes["GET "+path] = http.HandlerFunc(c.forward)
	}
	status := func(ctx context.Context) any { return c.Status(ctx) }
	members := func(ctx context.Context) any { return c.Status(ctx).Members }
	log := c.config.Log
	apis := front.Listeners.Serve(map[string]ports.Server{
		ports.HTTP: httpapi.New(httpapi.Config{Executor: c, Status: status, Members: members, MakeLeader: c.MakeLeader, Page: dashboard.Page(), Routes: routes, Log: log}),
		ports.RESP: respapi.New(respapi.Config{Executor: c, Table: front.Redis, Status: status, MakeLeader: c.MakeLeader, Version: front.Version, Log: log}),
	})
	select {
	case <-ctx.Done():
	case <-apis.Stopped():
	}
	drain, cancelDrain := context.WithTimeout(context.WithoutCancel(ctx), time.Second)
	defer cancelDrain()
	_ = apis.Shutdown(drain) // calls may wait for a majority that will not come
	return apis.Wait()
}

// forward passes a request to the server of a node that runs.
func (c *Cluster) forward(w http.ResponseWriter, r *http.Request) {
	l := c.best()
	if l == nil {
		httpapi.WriteError(w, r, httpserver.Refusal{Err: errNoNode})
		return
	}
	l.server.ServeHTTP(w, r)
}

// serveAction serves the buttons of the page.
func (c *Cluster) serveAction(w http.ResponseWriter, r *http.Request) {
	answer := make(map[string]string)
	err := c.Act(r.Context(), r.PathValue("action"), r.PathValue("node"))
	if err != nil {
		answer["error"] = err.Error()
		answer["code"] = string(cmp.Or(quorate.CodeOf(err), quorate.CodeFailed))
	}
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(httpapi.StatusOf(err))
	_ = json.NewEncoder(w).Encode(answer) // the client is gone
}
