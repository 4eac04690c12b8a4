package main

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"runtime/debug"
	"strings"

	"github.com/quorate/quorate/bench/internal/cluster"
)

// Names of the systems in the report.
const (
	quorate          = "Quorate"
	quorateInProcess = "Quorate in process"
	etcd             = "etcd"
	dragonboat       = "dragonboat"
	redis            = "redis-server"
)

// system is a system to measure.
type system struct {
	name string
	// about describes the configuration in the report.
	about string
	start starter
	// measure runs a workload, and opens and closes the meter with the measured window.
	measure func(ctx context.Context, c *cluster.Cluster, w workload, p pace, m *meter) (figure, error)
	// fill stores all keys that are read.
	fill func(ctx context.Context, c *cluster.Cluster) error
	// does reports whether the system supports a workload.
	does func(w workload) bool
}

// starter starts a cluster.
type starter func(ctx context.Context, dir string, under cluster.Conditions) (*cluster.Cluster, error)

// plain returns the starter of a system that runs no scenes, and so has no conditions.
func plain(start func(context.Context, string) (*cluster.Cluster, error)) starter {
	return func(ctx context.Context, dir string, _ cluster.Conditions) (*cluster.Cluster, error) {
		return start(ctx, dir)
	}
}

// systems returns the systems that are available, and a line for each of the others.
func systems(ctx context.Context, dir string) (all []system, without []string) {
	for _, find := range []func(context.Context, string) (system, error){
		quorateSystem, etcdSystem, redisSystem, quorateInProcessSystem, dragonboatSystem,
	} {
		s, err := find(ctx, dir)
		if err != nil {
			without = append(without, fmt.Sprintf("%s is missing: %v", s.name, err))
			continue
		}
		all = append(all, s)
	}
	return all, without
}

func quorateSystem(ctx context.Context, dir string) (system, error) {
	s := system{
		name:    quorate,
		about:   "three processes of `quorate serve` with defaults, built from this tree; load from `redis-benchmark`, and for HTTP from a loop that sends prepared requests, with one connection per caller; or from one Go client, whose writes take effect exactly once",
		measure: measureQuorate,
		fill:    fillRESP,
		does:    func(w workload) bool { return w.api != apiProcess },
	}
	binary, err := cluster.Build(ctx, dir)
	if err != nil {
		return s, err
	}
	s.start = func(ctx context.Context, dir string, under cluster.Conditions) (*cluster.Cluster, error) {
		return under.Quorate(ctx, dir, binary)
	}
	return s, hasRedisBenchmark()
}

func measureQuorate(ctx context.Context, c *cluster.Cluster, w workload, p pace, m *meter) (figure, error) {
	switch w.api {
	case apiHTTP:
		return measureHTTP(ctx, c, w, p, m)
	case apiScene:
		return measureScene(ctx, c, w, p, m, openQuorateStore)
	case apiGo:
		return measureClient(ctx, c, w, p, m)
	}
	return measureRESP(ctx, c, w, p, m)
}

func etcdSystem(context.Context, string) (system, error) {
	return system{
		name: etcd,
		about: "three processes with the embedded server " + versionOf("go.etcd.io/etcd/server/v3") + ", defaults except for a quota of 8 GiB and a log of errors only; load from " +
			"its own client, with 16 connections that the callers share, to the leader unless the workload says all nodes; an increment is a compare-and-swap loop",
		start: func(ctx context.Context, dir string, under cluster.Conditions) (*cluster.Cluster, error) {
			return under.Etcd(ctx, dir)
		},
		measure: measureEtcd,
		fill:    fillEtcd,
		does: func(w workload) bool {
			return w.api == apiScene || w.api == apiClient && w.pipeline == 1 && w.op != opPing
		},
	}, nil
}

func redisSystem(context.Context, string) (system, error) {
	s := system{
		name:    redis,
		about:   "**one** process, **not replicated**: " + redisVersion() + ", `appendonly yes`, `appendfsync always`, no snapshots, otherwise defaults; load from `redis-benchmark`",
		start:   plain(cluster.Redis),
		measure: measureRESP,
		fill:    fillRESP,
		does:    func(w workload) bool { return w.api == apiClient && (w.op == opWrite || w.name == pingWrite) },
	}
	if _, err := exec.LookPath("redis-server"); err != nil {
		return s, fmt.Errorf("install redis-server to include it: %w", err)
	}
	return s, hasRedisBenchmark()
}

func quorateInProcessSystem(context.Context, string) (system, error) {
	return system{
		name:    quorateInProcess,
		about:   "three processes with Quorate as a library and its key-value service, with defaults; load from goroutines in the process of the leader, which also use its CPU",
		start:   plain(cluster.QuorateInProcess),
		measure: measureInProcess,
		does:    func(w workload) bool { return w.api == apiProcess },
	}, nil
}

func dragonboatSystem(context.Context, string) (system, error) {
	return system{
		name: dragonboat,
		about: "three processes with the library " + versionOf("github.com/lni/dragonboat/v4") + " and a map in memory, with defaults, and without snapshots and sessions, which is the fastest; load from " +
			"goroutines with `SyncPropose` in the process of the leader, which also use its CPU",
		start:   plain(cluster.Dragonboat),
		measure: measureInProcess,
		does:    func(w workload) bool { return w.api == apiProcess },
	}, nil
}

// hasRedisBenchmark returns an error if redis-benchmark is not installed.
func hasRedisBenchmark() error {
	if _, err := exec.LookPath("redis-benchmark"); err != nil {
		return errors.Join(errors.New("install redis-benchmark to include it"), err)
	}
	return nil
}

// versionOf returns the version of a module in this program.
func versionOf(module string) string {
	if info, ok := debug.ReadBuildInfo(); ok {
		for _, m := range info.Deps {
			if m.Path == module {
				return m.Version
			}
		}
	}
	return "(unknown version)"
}

// redisVersion returns the version of redis-server.
func redisVersion() string {
	out, err := exec.Command("redis-server", "--version").Output()
	if err != nil {
		return "unknown version"
	}
	text, _, _ := strings.Cut(string(out), " sha=")
	return strings.TrimSpace(text)
}
