package sim_test

import (
	"math"
	"runtime/metrics"
	"time"
)

// leaderTraffic is what a leader has sent and read since it was elected or the faults changed. All sizes are in MiB.
type leaderTraffic struct {
	Leader int
	During time.Duration
	// Work is the size of all entries of the run, which bounds each backlog and each snapshot.
	Work, Sent, Read float64
	// Largest is the size of the largest call.
	Largest float64
	// Followers is the number of other machines, and Readers the number of watchers and archivers of the log.
	Followers, Readers int
}

// bytesSent and bytesRead are the evidence of two checks.
type (
	bytesSent leaderTraffic
	bytesRead leaderTraffic
)

var sentCheck = newCheck(check[bytesSent]{
	name: "bytes-sent", promise: 7, rule: "a leader sends each follower at most a snapshot and the log, one of them twice",
	// An entry counts as work only once it is synced, and is sent before that.
	holds: func(e bytesSent) bool {
		return e.Sent <= float64(e.Followers)*(2+e.Largest+3*e.Work+0.02*e.During.Seconds())
	},
	sound: bytesSent{Work: 6, Sent: 12, Followers: 2}, broken: bytesSent{Work: 6, Sent: 79, Followers: 2},
})

var readCheck = newCheck(check[bytesRead]{
	name: "bytes-read", promise: 7, rule: "a leader reads about as much of its log as it sends, applies and serves",
	holds: func(e bytesRead) bool {
		oldest := e.Largest * e.During.Seconds() / 10     // raft reads the oldest entry every 10 s (log.go: emitLogStoreMetrics)
		queued := max(16, float64(e.Followers)*e.Largest) // each follower's append is read before its link carries it
		return e.Read <= queued+1.5*e.Sent+float64(1+e.Readers)*e.Work+oldest
	},
	sound: bytesRead{Work: 200, Sent: 286, Read: 300}, broken: bytesRead{Work: 200, Sent: 286, Read: 6100},
})

// bytesHeld is the live heap of the process in MiB. It includes the disks, which hold each byte twice, and the backups.
type bytesHeld struct {
	Heap, Work float64
	Machines   int
}

var heldCheck = newCheck(check[bytesHeld]{
	name: "bytes-held", promise: 7, rule: "memory stays in proportion to the work",
	holds: func(e bytesHeld) bool { return e.Heap <= float64(1+e.Machines)*(64+10*e.Work) },
	sound: bytesHeld{Heap: 200, Work: 1, Machines: 3}, broken: bytesHeld{Heap: 2000, Work: 1, Machines: 3},
})

// bytesStored is the size in MiB of a node's state after all large values were deleted.
type bytesStored struct {
	Node  int
	State float64
}

var storedCheck = newCheck(check[bytesStored]{
	name: "bytes-stored", promise: 7, rule: "the disk space of deleted data is freed",
	// docs/reference/health.md allows 4 MiB of deleted data to stay. The other workloads store less than 1 MiB.
	holds: func(e bytesStored) bool { return e.State <= 5 }, sound: bytesStored{State: 1}, broken: bytesStored{State: 20},
})

func mebibytes(bytes int64) float64 { return math.Round(float64(bytes)/(1<<20)*10) / 10 }

var _ = register(feature{name: "resources", class: classChecker, observe: observeResources, verify: verifySpace})

func observeResources(w *simulation) func(*observation) {
	var leader *process
	var began time.Duration
	var sent, read int64
	heap := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}
	large, readers := settingOf[largePlan](w.plan, "large-values"), 0
	if w.plan.has("watches") {
		readers += 2
	}
	if w.plan.has("scheduled-backups") {
		readers++
	}
	return func(o *observation) {
		work := mebibytes(w.entryBytes.Load())
		metrics.Read(heap)
		heldCheck.on(w, bytesHeld{mebibytes(int64(heap[0].Value.Uint64())), work, len(w.machines)})
		if o.leader == nil || w.restored.Load() {
			leader = nil
			return
		}
		nowSent, nowRead := o.leader.machine.peerBytes.Load(), o.leader.disk.logReads.Load()
		if o.leader != leader || o.changed == o.now || w.damage.Load() != nil { // damaged entries are sent again
			leader, began, sent, read = o.leader, o.now, nowSent, nowRead
		}
		e := leaderTraffic{
			Leader: leader.machine.index, During: o.now - began, Work: work, Sent: mebibytes(nowSent - sent), Read: mebibytes(nowRead - read),
			Largest: mebibytes(int64(large.Values * large.ValueBytes)), Followers: len(w.machines) - 1, Readers: readers,
		}
		if !sentCheck.on(w, bytesSent(e)) || !readCheck.on(w, bytesRead(e)) {
			leader = nil
		}
	}
}

func verifySpace(a *actor) {
	if !stateOf[largeValues](a.simulation).deleted {
		return
	}
	a.sleep(30 * time.Second)
	for _, p := range a.survivors() {
		l := p.running()
		if l == nil {
			continue
		}
		var size int64
		for _, path := range tableFiles(l.disk.mem) {
			if info, err := l.disk.mem.Stat(path); err == nil {
				size += info.Size()
			}
		}
		storedCheck.on(a.simulation, bytesStored{p.index, mebibytes(size)})
	}
}
