package cli

import (
	"cmp"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"runtime/pprof"
	"runtime/trace"
	"strconv"
	"time"

	"github.com/quorate/quorate/cli/internal/failure"
	"github.com/quorate/quorate/httpapi"
	"github.com/quorate/quorate/internal/base/backoff"
	"github.com/quorate/quorate/internal/sys/crosssite"
	"github.com/quorate/quorate/internal/sys/httpserver"
	"github.com/quorate/quorate/internal/sys/ports"
)

// profilesMax bounds the requests for profiles that are served at a time. Some profiles stop all goroutines.
const profilesMax = 4

// debugConnectionsMax bounds the connections to the port for profiles, which only a few tools use.
const debugConnectionsMax = 64

// serveDebug serves profiles at an address until stop is called. It does not use net/http/pprof, which would add
// them to http.DefaultServeMux of each program that imports this package. It answers only to the host in its address, to
// some more hosts, and to those that httpapi.CheckHost always accepts.
func serveDebug(addr string, hosts ...string) (stop func(), err error) {
	if addr == "" {
		return func() {}, nil
	}
	listener, err := ports.Listen("tcp", addr)
	if err != nil {
		return nil, failure.New("open the port for profiles: %v; choose another with --debug-addr", err)
	}
	mux := http.NewServeMux()
	mux.HandleFunc("GET /debug/pprof/{name}", sendProfile)
	mux.HandleFunc("GET /debug/pprof/profile", record(pprof.StartCPUProfile, pprof.StopCPUProfile))
	mux.HandleFunc("GET /debug/pprof/trace", record(trace.Start, trace.Stop))
	mux.HandleFunc("GET /", func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprint(w, "/debug/pprof/profile?seconds=30\n/debug/pprof/trace?seconds=1\n")
		for _, profile := range pprof.Profiles() {
			fmt.Fprintf(w, "/debug/pprof/%s\n", profile.Name())
		}
	})
	own, _, _ := net.SplitHostPort(addr) // Listen has accepted the address
	server := httpserver.New(httpserver.Config{
		Handler: httpapi.CheckHost(limitProfiles(mux), append([]string{own}, hosts...)...),
		Log:     slog.Default(), Connections: debugConnectionsMax, ReadHeaderTimeout: 5 * time.Second,
	})
	stopped := make(chan struct{})
	go func() {
		defer close(stopped)
		_ = server.Serve(listener) // the node goes on without it
	}()
	return func() {
		server.Close()
		<-stopped
	}, nil
}

// limitProfiles refuses requests from pages of other sites, and lets the requests beyond profilesMax wait.
func limitProfiles(next http.Handler) http.HandlerFunc {
	slots := make(chan struct{}, profilesMax)
	return func(w http.ResponseWriter, r *http.Request) {
		if crosssite.Is(r) {
			http.Error(w, "cross-site requests are refused", http.StatusForbidden)
			return
		}
		select {
		case slots <- struct{}{}:
			defer func() { <-slots }()
			next.ServeHTTP(w, r)
		case <-r.Context().Done():
		}
	}
}

func sendProfile(w http.ResponseWriter, r *http.Request) {
	profile := pprof.Lookup(r.PathValue("name"))
	if profile == nil {
		http.NotFound(w, r)
		return
	}
	debug, _ := strconv.Atoi(r.FormValue("debug")) // without it, the binary format
	_ = profile.WriteTo(w, debug)                  // the client is gone
}

// record returns a handler that records for the time in the parameter seconds.
func record(start func(io.Writer) error, stop func()) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		length, err := time.ParseDuration(cmp.Or(r.FormValue("seconds"), "30") + "s")
		if err == nil {
			err = start(w)
		}
		if err != nil {
			http.Error(w, err.Error(), http.StatusBadRequest)
			return
		}
		defer stop()
		backoff.Sleep(r.Context(), length)
	}
}
