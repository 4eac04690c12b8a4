package main

import (
	"fmt"
	"time"
)

// target is a performance target of Quorate.
type target struct {
	work, text string
	// value returns the measured value of a round, or false if unknown.
	value func(r round) (float64, bool)
	// atLeast or atMost is the limit. If atLeast is 0, atMost applies.
	atLeast, atMost float64
	// unit is printed after the value.
	unit string
}

// met reports whether a value is within the limit.
func (t target) met(v float64) bool {
	if t.atLeast > 0 {
		return v >= t.atLeast
	}
	return v <= t.atMost
}

// targets returns all targets in the order of the workloads.
func targets() []target {
	all := []target{
		times("write 1", etcd, 1.6),
		{
			work: "write 1", text: "p50 at most 3 × fdatasync", atMost: 3, unit: "×",
			value: func(r round) (float64, bool) {
				f, ok := r.figure("write 1", quorate)
				return float64(f.P50) / float64(r.sync), ok && r.sync > 0
			},
		},
		times("write 64", etcd, 4),
		times("write 256", etcd, 5),
		{
			work: "write 256", text: "40,000/s", atLeast: 40_000, unit: "/s",
			value: func(r round) (float64, bool) {
				f, ok := r.figure("write 256", quorate)
				return f.Rate, ok
			},
		},
		ofPing("write 256", pingWrite, 0.75),
		cpuOfRedis("write 256", 2),
		times("write 1000", etcd, 4.5),
		times("Go client write 256", etcd, 8),
	}
	all = append(all,
		times("write 64 pipeline 16", etcd, 20),
		times("write 64 pipeline 16", redis, 0.6),
		times("write 64 pipeline 64", etcd, 30),
		times("write 64 pipeline 64", redis, 0.6),
		cpuOfRedis("write 64 pipeline 64", 2),
		times("read 256", etcd, 2.5),
		ofPing("read 256", pingRead, 0.95),
		times("read 256 all nodes", etcd, 2.5),
		times("Go client read 256", etcd, 5),
		times("increment one key 256", etcd, 1000),
		times("HTTP write 256", etcd, 3),
	)
	for _, step := range []struct {
		callers int
		least   float64
	}{{64, 1.5}, {256, 1.8}, {1024, 2.5}, {4096, 3}} {
		work := fmt.Sprintf("in process write %d", step.callers)
		all = append(all, times(work, dragonboat, step.least), target{
			work: work, text: "nothing refused", atMost: 0,
			value: func(r round) (float64, bool) {
				f, ok := r.figure(work, quorateInProcess)
				return float64(f.Refused), ok
			},
		})
	}
	return all
}

// times returns the target that Quorate is faster than a peer by a factor. See ratio.
func times(work, peer string, least float64) target {
	return target{
		work: work, text: fmt.Sprintf("%g × %s", least, peer), atLeast: least, unit: "×",
		value: func(r round) (float64, bool) { return r.ratio(work, peer) },
	}
}

// ofPing returns the target that a workload reaches a part of the rate of PING on the same node.
func ofPing(work, ping string, least float64) target {
	return target{
		work: work, text: fmt.Sprintf("%g × PING", least), atLeast: least, unit: "×",
		value: func(r round) (float64, bool) {
			ours, measured := r.figure(work, quorate)
			limit, known := r.figure(ping, quorate)
			return ours.Rate / limit.Rate, measured && known
		},
	}
}

// cpuOfRedis returns the target that all nodes together need at most so many times the CPU of redis-server for a call.
func cpuOfRedis(work string, most float64) target {
	return target{
		work: work, text: fmt.Sprintf("CPU of three nodes at most %g × %s", most, redis), atMost: most, unit: "×",
		value: func(r round) (float64, bool) {
			ours, measured := r.figure(work, quorate)
			theirs, known := r.figure(work, redis)
			return ours.cpuPerMillion() / theirs.cpuPerMillion(), measured && known && ours.Known && theirs.Known
		},
	}
}

// round contains the valid figures of one round and its sync time.
type round struct {
	figures map[key]figure
	sync    time.Duration
}

// key identifies a figure.
type key struct{ work, system string }

func (r round) figure(work, system string) (figure, bool) {
	f, ok := r.figures[key{work, system}]
	return f, ok && f.Error == ""
}

// ofFloor returns the round with the figures of the floor in the place of those of Quorate.
func (r round) ofFloor() round {
	figures := make(map[key]figure)
	for k, f := range r.figures {
		switch k.system {
		case quorate, quorateInProcess:
		case floor:
			figures[key{k.work, quorate}] = f
		default:
			figures[k] = f
		}
	}
	return round{figures, r.sync}
}

// ours returns the figure of Quorate for any API.
func (r round) ours(work string) (figure, bool) {
	if f, ok := r.figure(work, quorate); ok {
		return f, true
	}
	return r.figure(work, quorateInProcess)
}

// ratio returns the rate of Quorate divided by that of a peer. If etcd does not support a workload,
// the field versus names those to compare with.
func (r round) ratio(name, peer string) (float64, bool) {
	ours, ok := r.ours(name)
	if !ok {
		return 0, false
	}
	theirs, _ := r.figure(name, peer)
	best := theirs.Rate
	for _, w := range workloads() {
		if w.name != name || peer != etcd {
			continue
		}
		for _, other := range w.versus {
			if f, ok := r.figure(other, peer); ok {
				best = max(best, f.Rate)
			}
		}
	}
	return ours.Rate / best, best > 0
}
