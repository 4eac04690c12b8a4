package transport

import (
	"strconv"

	"github.com/quorate/quorate/internal/base/invariant"
)

// Class separates traffic that must not wait for each other. Each class has its own connection, so
// a heartbeat never waits for a snapshot. The numbers are part of the protocol; they are never
// reused.
type Class uint8

// Connection classes.
const (
	// Log carries appends, which must stay in order between two nodes. A new connection is served
	// only after the older one of the same node has ended. So always use the same Member for a node
	// here, or its connections replace each other again and again.
	Log Class = 1
	// Control carries small and urgent frames: heartbeats, votes, read index rounds.
	Control Class = 2
	// Calls carries the calls that a node forwards for its clients.
	Calls Class = 3
	// Bulk carries streams. Each has its own connection.
	Bulk Class = 4
	// Probe asks which node has an address. It needs no common cluster.
	Probe Class = 5
)

// Longest body of one frame, by class.
const (
	// LogBytesMax fits the largest log entry, which package raftgroup checks. At 1 Gbit/s it takes
	// 0.2 s.
	LogBytesMax = 25 << 20
	// controlBytesMax is 0.5 ms at 1 Gbit/s: no urgent frame waits longer for another one.
	controlBytesMax = 64 << 10
	// callsBytesMax fits three calls of the largest size (8 MiB), a scan of as much, or the largest
	// transaction of a function.
	callsBytesMax = 25 << 20
	// chunkBytesMax bounds the header and each chunk of a stream: 8 ms at 1 Gbit/s.
	chunkBytesMax = 1 << 20
	// probeBytesMax bounds what a node of another cluster may send.
	probeBytesMax = 64 << 10
)

// The write queue must fit the largest frame.
const _ = uint(queueBytesMax - callsBytesMax - frameHeaderBytes) // must not be negative
const _ = uint(callsBytesMax - LogBytesMax)                      // Calls has the largest frame

// bodyBytesMax returns the longest body of one frame.
func (l Class) bodyBytesMax() int {
	switch l {
	case Log:
		return LogBytesMax
	case Control:
		return controlBytesMax
	case Calls:
		return callsBytesMax
	case Bulk:
		return chunkBytesMax
	default:
		return probeBytesMax
	}
}

// expectsMore reports whether further frames are likely to share a write with a frame, given the number of other unanswered calls
// on its connection. Calls has a frame for each caller, while a round of reads already stands for all who were waiting. On a busy
// leader, an append and the notice of the previous commit come close together.
func (l Class) expectsMore(unanswered int) bool { return l == Log || (l == Calls && unanswered > 0) }

// mustCarryCalls panics for Bulk, which carries only streams.
func (l Class) mustCarryCalls() {
	invariant.Must(l.valid() && l != Bulk, "class %s carries calls", l)
}

// valid reports whether this version has the class.
func (l Class) valid() bool { return l >= Log && l <= Probe }

// String returns the name of the class.
func (l Class) String() string {
	switch l {
	case Log:
		return "log"
	case Control:
		return "control"
	case Calls:
		return "calls"
	case Bulk:
		return "bulk"
	case Probe:
		return "probe"
	default:
		return "class " + strconv.Itoa(int(l))
	}
}
