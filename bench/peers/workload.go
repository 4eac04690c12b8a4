package main

import (
	"fmt"

	"github.com/quorate/quorate/bench/internal/cluster"
	"github.com/quorate/quorate/bench/internal/fill"
)

const (
	// keyCount is the number of keys. Calls use random ones.
	keyCount = 100_000
	// keyFormat is the format of the keys of redis-benchmark.
	keyFormat = "k:%012d"
	// value is the value of every write.
	value = "12345678"
)

// stored returns the keys that are read.
func stored() fill.Load {
	return fill.Load{Keys: keyCount, KeyFormat: keyFormat, Value: func(int) []byte { return []byte(value) }, KeysPerCall: 1000}
}

// op is the operation of a call.
type op string

const (
	opWrite op = "write" // writes 8 bytes to a random key
	opRead  op = "read"  // linearizable read of a random key
	opPing  op = "PING"  // answered by the server itself: the limit of the sockets
	opHot   op = "increment of one key"
	opMany  op = "increment of 100,000 keys"
	opJob   op = "job" // pushes a row to a queue, and claims the first
)

// api is the way in which calls reach the system.
type api int

const (
	apiClient  api = iota // the Redis protocol, or etcd's client
	apiHTTP               // JSON over HTTP
	apiGo                 // the Go client of Quorate
	apiProcess            // goroutines in the process of the leader
	apiScene              // the same loop for Quorate and etcd: see scene.go
)

// workload is one kind of load to measure.
type workload struct {
	name string
	// group names workloads that run on the same cluster.
	group string
	op    op
	api   api
	// callers is the number of concurrent calls, or pipelines. Each caller has its own connection,
	// except with etcd.
	callers int
	// pipeline is the number of calls that a caller sends at once.
	pipeline int
	// versus names the workloads to compare with if etcd does not support this one. The best
	// figure counts.
	versus []string
	// spread distributes the callers over all nodes. Otherwise they use the leader.
	spread bool

	// The other fields are for scenes.

	// under contains the delays of the cluster, which are the same in a group.
	under cluster.Conditions
	// follower sends the calls to one follower.
	follower bool
	// independent callers pause at random between their calls.
	independent bool
	// valueBytes is the size of the written values. Default: that of value.
	valueBytes int
	// rows is the length of the queue.
	rows int
	// beside contains writers that run at the same time and are not counted, or is nil.
	beside *workload
}

// PING is measured right after the writes and the reads that are compared with it, on the same node.
const pingWrite, pingRead = "PING 256 after write", "PING 256 after read"

// workloads returns the workloads on plain loopback in the order of the report. See also scenes.
func workloads() []workload {
	var all []workload
	add := func(group string, w workload) {
		w.group, w.pipeline = group, max(1, w.pipeline)
		all = append(all, w)
	}
	var writes []string
	for _, n := range []int{1, 64, 256, 1000} {
		name := fmt.Sprintf("write %d", n)
		writes = append(writes, name)
		add("write", workload{name: name, op: opWrite, callers: n})
		if n == 256 {
			add("write", workload{name: pingWrite, op: opPing, callers: n})
		}
	}
	add("write", workload{name: "Go client write 1", op: opWrite, api: apiGo, callers: 1, versus: []string{"write 1"}})
	add("write", workload{name: "Go client write 256", op: opWrite, api: apiGo, callers: 256, versus: []string{"write 256"}})
	for _, n := range []int{16, 64} {
		add("pipelined write", workload{name: fmt.Sprintf("write 64 pipeline %d", n), op: opWrite, callers: 64, pipeline: n, versus: writes})
	}
	for _, n := range []int{1, 64, 256} {
		add("read", workload{name: fmt.Sprintf("read %d", n), op: opRead, callers: n})
	}
	add("read", workload{name: pingRead, op: opPing, callers: 256})
	add("read", workload{name: "read 256 all nodes", op: opRead, callers: 256, spread: true})
	add("read", workload{name: "Go client read 1", op: opRead, api: apiGo, callers: 1, versus: []string{"read 1"}})
	add("read", workload{name: "Go client read 256", op: opRead, api: apiGo, callers: 256, versus: []string{"read 256"}})
	add("increment", workload{name: "increment one key 256", op: opHot, callers: 256})
	add("increment", workload{name: "increment 100,000 keys 256", op: opMany, callers: 256})
	add("HTTP", workload{name: "HTTP write 256", op: opWrite, api: apiHTTP, callers: 256, versus: []string{"write 256"}})
	for _, n := range []int{1, 64, 256, 1024, 4096} {
		add("in process", workload{name: fmt.Sprintf("in process write %d", n), op: opWrite, api: apiProcess, callers: n})
	}
	return all
}

// groups splits workloads by group.
func groups(works []workload) [][]workload {
	var all [][]workload
	for i, w := range works {
		if i == 0 || w.group != works[i-1].group {
			all = append(all, nil)
		}
		all[len(all)-1] = append(all[len(all)-1], w)
	}
	return all
}
