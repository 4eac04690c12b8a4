package node

import (
	"github.com/quorate/quorate/internal/core"
	"github.com/quorate/quorate/internal/stats"
)

// Stats returns the node's counters since it started. It is for package metrics.
func (n *Node) Stats() stats.Snapshot {
	s, port := n.replica.Measure(), n.peers.Port.Stats()
	s.PeerConnections, s.PeerRefusals = port.Connections, port.Refusals
	return s
}

// Calls counts the calls that clients have made through a node since it started.
type Calls struct {
	Reads  uint64 `json:"reads"`
	Writes uint64 `json:"writes"`
	// Failed counts the calls that the cluster could not serve. An error such as not_found counts as served.
	Failed uint64 `json:"failed"`
	// Durations counts calls by duration, in the buckets of the metric quorate_call_duration_seconds.
	Durations []uint64 `json:"durations"`
}

// callsOf returns the calls in counters, without those that other nodes have forwarded.
func callsOf(counters *stats.Counters) (c Calls) {
	for _, api := range []stats.API{stats.Go, stats.HTTP, stats.RESP} {
		reads, writes := counters.Reads[api].Read(), counters.Writes[api].Read()
		c.Reads, c.Writes = c.Reads+reads.Count(), c.Writes+writes.Count()
		if c.Durations == nil {
			c.Durations = make([]uint64, len(reads.Counts))
		}
		for i := range c.Durations {
			c.Durations[i] += reads.Counts[i] + writes.Counts[i]
		}
		for _, calls := range counters.Calls {
			c.Failed += calls[api][stats.NotApplied].Load() + calls[api][stats.Unknown].Load()
		}
	}
	return c
}

// Usage says how much a member stores, and how many clients wait on it.
type Usage struct {
	// StateBytes and LogBytes estimate the sizes of the data. FreeBytes is the free space on its disk; negative if it is unknown.
	StateBytes int64 `json:"state_bytes"`
	LogBytes   int64 `json:"log_bytes"`
	FreeBytes  int64 `json:"free_bytes"`
	// DiskBytes is the size of that disk; 0 if it is unknown.
	DiskBytes int64 `json:"disk_bytes,omitempty"`
	// FreeInodes is the number of files that the disk can still hold, and Inodes the total; both are 0 if that is unknown.
	FreeInodes int64 `json:"free_inodes,omitempty"`
	Inodes     int64 `json:"inodes,omitempty"`
	// DiskFull is true if only the reserve is free, so that the state of the member cannot grow.
	DiskFull bool `json:"disk_full,omitempty"`
	// Blocked counts the calls that wait for a change, such as BLPOP or a queued lock. They all wait on the leader.
	Blocked int `json:"blocked,omitempty"`
	// Watchers counts the watches that wait for the next change.
	Watchers int `json:"watchers,omitempty"`
	// Runaways counts the calls that were abandoned at their time limit, and are still running.
	Runaways int64 `json:"runaways,omitempty"`
	// RepliesPercent is how much of the room for cached replies is used, by their number or by their size.
	RepliesPercent int `json:"replies_percent,omitempty"`
}

// guardFunc has an unexported name, so that a Node can embed it.
type guardFunc = core.GuardFunc
