package main

import "time"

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

// ofPing returns the rate of a workload divided by the rate of PING on the same node.
func (r round) ofPing(work, ping string) (float64, bool) {
	ours, measured := r.figure(work, quorate)
	limit, known := r.figure(ping, quorate)
	return ours.Rate / limit.Rate, measured && known
}

// inSyncs returns the p50 of a workload divided by the sync time of the disk.
func (r round) inSyncs(work string) (float64, bool) {
	ours, measured := r.figure(work, quorate)
	return float64(ours.P50) / float64(r.sync), measured && r.sync > 0
}

// cpuOfRedis returns the CPU time of all nodes for a call, divided by the CPU time of redis-server.
func (r round) cpuOfRedis(work string) (float64, bool) {
	ours, measured := r.figure(work, quorate)
	theirs, known := r.figure(work, redis)
	return ours.cpuPerMillion() / theirs.cpuPerMillion(), measured && known && ours.Known && theirs.Known
}
