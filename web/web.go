// Package web is the dashboard of a node: one page with the state of its cluster, its calls, its locks, its keys or
// tables, and a form for each operation.
//
//	dashboard := web.New(web.Config{Status: n.Status, CheckAdmin: users.CheckAdmin})
//	go dashboard.Run(ctx)
//	api := httpapi.New(httpapi.Config{Executor: n, Users: users, View: n.View, Page: dashboard.Page(), Routes: dashboard.Routes()})
//
// The page consists of static files embedded in the program, and contacts no other host. It uses the HTTP API
// like any client, with the rights of the user who has logged in. This package adds one route to that API: GET
// /v1/events, the state of the cluster as server-sent events.
package web

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/quorate/quorate/internal/base/cadence"
	"github.com/quorate/quorate/internal/base/share"
	"github.com/quorate/quorate/internal/ops/monitor"
	"github.com/quorate/quorate/internal/sys/httpserver"
	"github.com/quorate/quorate/node"
)

// Config configures a Dashboard. Status is required.
type Config struct {
	// Status returns the status of the cluster, as Node.Status does. It is called concurrently, also with a context that has ended.
	Status func(context.Context) node.Status
	// CheckAdmin returns nil if the user of a request is an administrator, as auth.Users.CheckAdmin does. Other users
	// get the status without the errors that may quote rows, and events without details. Without it, all users do.
	CheckAdmin func(context.Context) error
	// CommandLine describes the command line of the program, which the page shows beside each action. Without
	// it, the page shows curl.
	CommandLine *CommandLine
	// Interval is how often Status is called. Default: 1 s.
	Interval time.Duration
	// Demo returns the state of quorate demo, which is sent as JSON with each status. It is nil everywhere else.
	Demo func() any
}

// CommandLine describes how to call the operations of a service from a shell.
type CommandLine struct {
	// Program is the beginning of each command, and Flags its end, such as " --addr a:7301".
	Program string `json:"program"`
	Flags   string `json:"flags"`
	// Commands has the command of each operation, by the name of the operation.
	Commands map[string]Command `json:"commands"`
	// Renamed has the names of the built-in commands whose usual name an operation has taken, by the usual name.
	Renamed map[string]string `json:"renamed,omitempty"`
}

// Command is the command of an operation.
type Command struct {
	Name string `json:"name"`
	// Arguments is nil if the command takes all of them as one JSON object.
	Arguments []Argument `json:"arguments"`
}

// Argument is an argument of a command.
type Argument struct {
	// Field is its name in JSON, and Flag is the name of its flag.
	Field string `json:"field"`
	Flag  string `json:"flag"`
	// Unit follows a number, such as "ms". List is true if the flag is repeated for each element.
	Unit string `json:"unit,omitempty"`
	List bool   `json:"list,omitempty"`
}

// Dashboard watches a cluster and serves its page.
type Dashboard struct {
	config Config
	// current is nil until the first status is there.
	current atomic.Pointer[state]
	first   chan struct{} // closed then
	streams *share.Pool
}

// state is the cluster at one moment.
type state struct {
	monitor.View
	Demo any `json:"demo,omitempty"`
	// redacted is the view for users who are not administrators.
	redacted monitor.View
	// replaced is closed when there is a newer one.
	replaced chan struct{}
}

const (
	// streamsMax bounds the open streams of events, and one address gets three quarters of them. One that is not
	// read holds 100 KiB.
	streamsMax = 128
	// streamMax is after how long a stream ends. The page then asks again, so its user must still be able to log in.
	streamMax = time.Minute
)

// New returns a Dashboard. It has nothing to show until Run is called.
func New(config Config) *Dashboard {
	config.Interval = cmp.Or(config.Interval, time.Second)
	return &Dashboard{config: config, first: make(chan struct{}), streams: share.NewPool(streamsMax)}
}

// Run watches the cluster until ctx ends. It keeps the last 15 minutes.
func (d *Dashboard) Run(ctx context.Context) {
	var full, redacted monitor.Monitor // each has its own events
	for replaced := d.first; ; {
		beat := cadence.After(d.config.Interval)
		status := d.config.Status(ctx)
		if ctx.Err() != nil {
			return // the members were not asked to the end
		}
		now := time.Now()
		next := &state{View: full.Observe(now, status), redacted: redacted.Observe(now, monitor.Redacted(status)), replaced: make(chan struct{})}
		if d.config.Demo != nil {
			next.Demo = d.config.Demo()
		}
		d.current.Store(next)
		close(replaced)
		replaced = next.replaced
		select {
		case <-beat:
		case <-ctx.Done():
			return
		}
	}
}

// Routes returns the routes for httpapi.Config.Routes.
func (d *Dashboard) Routes() map[string]http.Handler {
	return map[string]http.Handler{"GET /v1/events": http.HandlerFunc(d.stream)}
}

// message is one server-sent event. It has only the samples that the client lacks, and its id is the time of the
// newest one.
type message struct {
	state
	CommandLine *CommandLine `json:"command_line,omitempty"` // in the first one
}

// stream serves GET /v1/events.
func (d *Dashboard) stream(w http.ResponseWriter, r *http.Request) {
	caller := share.Host(r.RemoteAddr)
	if !d.streams.Take(caller, 1) {
		w.Header().Set("Content-Type", "application/json")
		w.WriteHeader(http.StatusServiceUnavailable)
		fmt.Fprintln(w, `{"error":"too many dashboards are open","code":"overloaded","outcome":"not_applied"}`)
		return
	}
	defer d.streams.Return(caller, 1)
	ctx, cancel := context.WithTimeout(r.Context(), streamMax)
	defer cancel()
	httpserver.BeginStream(w, "text/event-stream")
	after, _ := strconv.ParseInt(r.Header.Get("Last-Event-ID"), 10, 64) // without one, all samples
	for next, commandLine := d.first, d.config.CommandLine; ; commandLine = nil {
		select {
		case <-next:
		case <-ctx.Done():
		}
		// A removed node closes its port before the next status is due, and would look like a node that has crashed. With a
		// context that has ended, Status waits for no member.
		ends := ctx.Err() != nil
		if ends && (d.current.Load() == nil || !d.config.Status(ctx).Removed) {
			return
		}
		m := message{*d.current.Load(), commandLine}
		if d.config.CheckAdmin == nil || d.config.CheckAdmin(ctx) != nil { // for each message, since rights change
			m.View = m.redacted
		}
		m.Status.Removed = m.Status.Removed || ends
		from, _ := slices.BinarySearchFunc(m.Samples, after+1, func(s monitor.Sample, t int64) int { return cmp.Compare(s.Time, t) })
		if m.Samples = m.Samples[from:]; len(m.Samples) > 0 {
			after = m.Samples[len(m.Samples)-1].Time
		}
		data, err := json.Marshal(m)
		if err == nil {
			_, err = fmt.Fprintf(w, "id: %d\ndata: %s\n\n", after, data)
		}
		if err != nil || http.NewResponseController(w).Flush() != nil || ends {
			return
		}
		next = m.replaced
	}
}
