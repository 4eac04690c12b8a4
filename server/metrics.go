package server

import (
	"errors"
	"fmt"
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/quorate/quorate/internal/sys/ports"
	"github.com/quorate/quorate/metrics"
)

// metricsOf returns what the metrics of an instance are read from.
func (s *Server) metricsOf(in *instance) metrics.Config {
	return metrics.Config{
		Node: in.node, Version: s.version(), Certificates: s.config.Node.Certificates,
		Connections: map[string]func() int{
			ports.HTTP: func() int { return in.http.Connections() }, // in.http is set before the first scrape
			ports.RESP: in.resp.Connections,
		},
	}
}

// register adds the metrics to Config.Metrics until unregister is called.
//
// The collector describes no metrics, so a registry can neither remove it nor notice a second one, which would
// fail every scrape of the caller. The claim does both in its stead.
func (s *Server) register() (unregister func(), err error) {
	registry := s.config.Metrics
	if registry == nil {
		return func() {}, nil
	}
	err = registry.Register(claim{})
	if _, taken := errors.AsType[prometheus.AlreadyRegisteredError](err); taken {
		return nil, errors.New("another server uses the registry in Config.Metrics: give each server a label with prometheus.WrapRegistererWith")
	}
	if err != nil {
		return nil, fmt.Errorf("register the metrics: %w", err)
	}
	c := new(collector)
	c.server.Store(s)
	unregister = func() {
		c.server.Store(nil)
		registry.Unregister(claim{})
	}
	if err := registry.Register(c); err != nil {
		unregister()
		return nil, fmt.Errorf("register the metrics: %w", err)
	}
	return unregister, nil
}

// claim reserves the names of the metrics in a registry.
type claim struct{}

// Describe implements prometheus.Collector.
func (claim) Describe(out chan<- *prometheus.Desc) {
	out <- prometheus.NewDesc("quorate_server_claim", "Never collected.", nil, nil)
}

// Collect implements prometheus.Collector.
func (claim) Collect(chan<- prometheus.Metric) {}

// collector collects the metrics of the node that a server runs at the moment.
type collector struct {
	server atomic.Pointer[Server] // nil after Run
}

// Describe implements prometheus.Collector.
func (*collector) Describe(chan<- *prometheus.Desc) {}

// Collect implements prometheus.Collector.
func (c *collector) Collect(out chan<- prometheus.Metric) {
	s := c.server.Load()
	if s == nil {
		return
	}
	if in := s.running(); in != nil {
		in.collector.Collect(out)
	}
}
