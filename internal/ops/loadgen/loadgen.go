// Package loadgen loads a cluster with calls and measures how fast it answers. The command bench
// runs it.
//
// There are two kinds of load, and a figure means nothing without its kind:
//
//   - In an open loop, calls are due by a schedule that waits for no reply, like the calls of
//     independent users. Latency counts from the time a call was due: if the cluster stalls for a
//     second at 1,000 calls a second, a thousand calls are late, and all of them show it.
//   - In a closed loop, a client makes a call as soon as its previous one was answered. This finds
//     the maximum throughput. The same stall delays only one call of each client.
//
// Every call that was due while the run was measured is counted once: as answered, as failed, or as
// waiting when the run ended. Waiting calls are in the latencies with the time they have waited, so
// a run cannot look good by ending early. Failed calls are not in the latencies.
package loadgen

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/quorate/quorate"
)

// The protocols of Config.Proto.
const (
	HTTP = "http"
	RESP = "resp"
	Go   = "go" // package client
)

// Config is a load, as the flags of bench describe it. Errors name those flags.
type Config struct {
	Service *quorate.Service
	Proto   string
	Addrs   []string // of nodes, each at a port for Proto
	// Dial connects to an address. Run requires it.
	Dial func(ctx context.Context, addr string) (net.Conn, error)
	// Sleep waits until the next call is due. nil is a precise timer of the operating system, which
	// does not follow virtual time.
	Sleep func(time.Duration)
	// Login returns the user and password for a new connection. Default: none.
	Login   func() (user, password string)
	Timeout time.Duration // of a call
	Stale   time.Duration // maximum age of the state that queries read; 0 is the newest state

	// Calls are the calls to make, each a name and its arguments. Placeholder is a random number.
	Calls []string
	// Mix is used without Calls: put, get and inc, with weights as in put=50. Over RESP they are
	// sent as SET, GET and INCR if Redis is set.
	Mix   []string
	Redis bool
	// Clean says that the caller deletes the keys of Mix after the run, with DeleteKeys.
	Clean bool
	// KeySpace is how many random numbers there are.
	KeySpace, ValueSize, Seed uint64

	Clients uint64
	// Pipeline is how many calls a client makes at once.
	Pipeline uint64
	// Rate is calls a second of all clients together. 0 is a closed loop.
	Rate             uint64
	Warmup, Duration time.Duration
	// SLO are objectives for the Report, such as p99<10ms.
	SLO []string
	// Progress, if not nil, is a terminal that shows how the run goes.
	Progress io.Writer
}

const (
	// clientsMax bounds the clients: each takes 20 KiB with its connection and buffers.
	clientsMax = 10_000
	// pipelineMax is the longest pipeline that a node executes as one.
	pipelineMax = 1024
	rateMax     = 100_000_000
	keySpaceMax = 1_000_000_000_000
	// valueSizeMax leaves 1 KiB for the rest of the call.
	valueSizeMax = quorate.ArgsBytesMax - 1<<10
	// pendingBytesMax bounds the values that all clients send at once.
	pendingBytesMax = 1 << 30
	// randomSeedMax bounds a seed that was not given, so that it is easy to type again.
	randomSeedMax = 1_000_000
)

// Load is a Config that was found valid.
type Load struct {
	Config
	mix        mix
	objectives []objective
	// reached are the addresses at which a node answers, and missing the others.
	reached, missing []string
	// cluster is the id of the cluster at the reached addresses, if they name one.
	cluster string
}

// New returns the load that c describes, or which flag is wrong.
func New(c Config) (*Load, error) {
	l := &Load{Config: c}
	l.Seed = cmp.Or(l.Seed, 1+rand.Uint64N(randomSeedMax))
	if l.Login == nil {
		l.Login = func() (string, string) { return "", "" }
	}
	for _, flag := range []struct {
		name            string
		value, min, max uint64
	}{
		{"clients", l.Clients, 1, clientsMax},
		{"pipeline", l.Pipeline, 1, pipelineMax},
		{"rate", l.Rate, 0, rateMax},
		{"key-space", l.KeySpace, 1, keySpaceMax},
		{"value-size", l.ValueSize, 1, valueSizeMax},
	} {
		if flag.value < flag.min || flag.value > flag.max {
			return nil, fmt.Errorf("--%s is %d: must be from %d to %d", flag.name, flag.value, flag.min, flag.max)
		}
	}
	if l.Duration <= 0 {
		return nil, fmt.Errorf("--duration is %v: must be positive", l.Duration)
	}
	if l.Warmup < 0 {
		return nil, fmt.Errorf("--warmup is %v: must not be negative", l.Warmup)
	}
	var err error
	if l.objectives, err = parseObjectives(l.SLO); err != nil {
		return nil, fmt.Errorf("--slo: %w", err)
	}
	if err := l.parseMix(); err != nil {
		return nil, err
	}
	if pending := l.Clients * l.Pipeline * l.mix.callBytes(); pending > pendingBytesMax {
		return nil, fmt.Errorf("%d clients with pipelines of %d calls send %d MiB at once: the limit is %d MiB",
			l.Clients, l.Pipeline, pending>>20, pendingBytesMax>>20)
	}
	return l, nil
}

// Run runs the load, once. If ctx ends first, the report covers the time until then.
//
// An error that is not a *quorate.Error means that no node was reached.
func (l *Load) Run(ctx context.Context) (*Report, error) {
	open, stop, err := l.connect(ctx)
	if err != nil {
		return nil, err
	}
	defer stop()
	sleep := l.Sleep
	if sleep == nil {
		timer := newTimer()
		defer timer.Close()
		sleep = timer.Sleep
	}
	result, err := l.run(ctx, open, sleep)
	if err != nil {
		return nil, quorate.Errorf(quorate.CodeUnavailable, "open the connections: %v", err)
	}
	return l.report(result), nil
}

// connect finds the nodes, and returns how to open a client, and how to close what they share.
func (l *Load) connect(ctx context.Context) (open opener, stop func(), err error) {
	var p protocol = respProtocol{l}
	if l.Proto == HTTP {
		p = newHTTPProtocol(l)
	}
	if err := l.reach(ctx, p); err != nil {
		return nil, nil, err
	}
	if l.Proto == Go {
		return l.openClients()
	}
	return func(ctx context.Context, i int) (worker, error) { return l.openRaw(ctx, p, i) }, func() {}, nil
}

// reach finds the addresses at which a node answers. They must belong to one cluster.
func (l *Load) reach(ctx context.Context, p protocol) error {
	ctx, cancel := context.WithTimeout(ctx, l.Timeout)
	defer cancel()
	addrs := slices.Compact(slices.Sorted(slices.Values(l.Addrs)))
	clusters, errs := make([]string, len(addrs)), make([]error, len(addrs))
	var probing sync.WaitGroup
	for i, addr := range addrs {
		probing.Go(func() { clusters[i], errs[i] = p.probe(ctx, addr) })
	}
	probing.Wait()
	known := -1
	for i, addr := range addrs {
		if errs[i] != nil {
			l.missing = append(l.missing, addr)
			continue
		}
		l.reached = append(l.reached, addr)
		switch {
		case clusters[i] == "":
		case known < 0:
			known = i
			l.cluster = clusters[i]
		case clusters[i] != clusters[known]:
			return quorate.Errorf(quorate.CodeFailed, "the addresses belong to two clusters: %s is in cluster %s, and %s in cluster %s; remove one cluster's addresses",
				addrs[known], clusters[known], addr, clusters[i])
		}
	}
	if len(l.reached) == 0 {
		return errors.Join(errs...)
	}
	return nil
}
