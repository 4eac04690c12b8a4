// Package metrics exports the metrics of a node to Prometheus.
//
//	http.Handle("GET /metrics", metrics.Handler(metrics.Config{Node: n}))
//
// A program with a registry of its own registers NewCollector there. Nothing is registered globally.
//
// All names begin with quorate_; each has a description, and docs/operate/monitoring.md explains the main ones. Every
// counter is exported from the start, with the value 0. Labels are operations, members, tables and fixed words, and never
// keys or users, so the number of series is bounded. The deploy directory has alerts and a dashboard for them.
package metrics

import (
	"net/http"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promhttp"
	dto "github.com/prometheus/client_model/go"

	"github.com/quorate/quorate/node"
)

// Config selects what is exported. Node is required.
type Config struct {
	Node *node.Node
	// Version is the version of the program.
	Version string
	// Connections returns the open connections of each API server, by its name: "http" or "resp".
	Connections map[string]func() int
	// Certificates returns when each certificate expires, by its use: "api" or "peer". It adds to
	// node.Config.Certificates, which the status shows too.
	Certificates map[string]func() time.Time
}

// Handler serves the metrics of a node, of the Go runtime and of the process. A scrape asks the other members, and
// waits as long as Node.Status for a member that does not respond.
func Handler(config Config) http.Handler {
	registry := prometheus.NewRegistry()
	registry.MustRegister(NewCollector(config), collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	// A compressor would take a megabyte for each client that does not read.
	scrape := promhttp.HandlerFor(&sharedGatherer{Gatherer: registry}, promhttp.HandlerOpts{DisableCompression: true})
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { scrape.ServeHTTP(&statusWriter{ResponseWriter: w}, r) })
}

// statusWriter sets the status 200, which promhttp leaves to the server. A router may have preset another.
type statusWriter struct {
	http.ResponseWriter
	hasStatus bool
}

// WriteHeader implements http.ResponseWriter.
func (w *statusWriter) WriteHeader(status int) {
	w.hasStatus = true
	w.ResponseWriter.WriteHeader(status)
}

// Write implements http.ResponseWriter.
func (w *statusWriter) Write(p []byte) (int, error) {
	if !w.hasStatus {
		w.WriteHeader(http.StatusOK)
	}
	return w.ResponseWriter.Write(p)
}

// gatherInterval is for how long scrapes get the same metrics.
const gatherInterval = 100 * time.Millisecond

// sharedGatherer lets scrapes share their work and memory, so that a thousand at once cost little more than one.
type sharedGatherer struct {
	prometheus.Gatherer

	// mu guards the fields below.
	mu       sync.Mutex
	families []*dto.MetricFamily
	err      error
	gathered time.Time
}

// Gather implements prometheus.Gatherer.
func (g *sharedGatherer) Gather() ([]*dto.MetricFamily, error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if time.Since(g.gathered) >= gatherInterval {
		g.families, g.err = g.Gatherer.Gather()
		g.gathered = time.Now()
	}
	return g.families, g.err
}
