package sim_test

import (
	"cmp"
	"time"
)

// recoverMax is how long a cluster may take to serve again and to converge once all faults are
// over.
const recoverMax = 10 * time.Second

// releaseTransferMax is how long it may take until a node with the newer release leads: that reason
// may still be in a cooldown.
const releaseTransferMax = recoverMax + 10*time.Second

// serveMax is how long a majority may need to serve: several elections, and the longest pause between raft's retries.
const serveMax = 20 * time.Second

// syncTimeMax is the slowest sync with which a majority must still serve.
const syncTimeMax = time.Second

// priorityTimeouts is after how many election timeouts the preferred node leads, at the latest.
const priorityTimeouts = 18

const (
	// callSteps bounds the syncs and round trips for which a call waits, with those of earlier calls.
	callSteps = 4
	// pausesMax is for the pauses that do not shrink with the election timeout, such as between retries.
	pausesMax = time.Second
	// lostSnapshotTime is when a snapshot that gets nowhere has failed: after 10 s of silence, found by the next ping.
	lostSnapshotTime = 12 * time.Second
)

// sampleInterval is how often the status of all nodes is checked.
const sampleInterval = 20 * time.Millisecond

// sampleStep returns the time between two samples. Product plans are longer than core plans, and have wider bounds.
func (p plan) sampleStep() time.Duration {
	if p.Product != nil {
		return 10 * sampleInterval
	}
	return sampleInterval
}

// latencyMax bounds the time for which a call is under way in a span, with a dial and the commands before it.
func (p plan) latencyMax() time.Duration {
	d := 2*callSteps*(p.Links.Delay+p.Links.Jitter) + p.sampleStep()
	if p.Product != nil {
		d += 2 * callSteps * usualSyncMax
	}
	if p.Links.Stalls > 0 {
		d += p.ElectionTimeout / 2 // a stall of a quarter ends a span
	}
	return d
}

const (
	// clocksApart is how much two clocks may differ, as a share of the time: wall clocks count
	// while all nodes are down, boot clocks otherwise.
	clocksApart = 2 * float64(driftMax+bootDriftMax) / 1e6
	// earlyMax is allowed in addition. Half of it is the rounding of notes.
	earlyMax = 50 * time.Millisecond
)

// lateMax returns how late a key may expire while one node leads.
func (p plan) lateMax() time.Duration {
	if p.IdlePeriods != nil {
		return 500 * time.Millisecond // the commit of a tick, on links and disks as they are
	}
	return 10 * time.Second // during faults a leader may serve reads but not reach a majority with a tick
}

// changeMax returns how much each change of leader may add.
func (p plan) changeMax() time.Duration {
	if p.IdlePeriods != nil || p.Members {
		// The margin of notes and a message, or an election in which only the old leader and a node
		// that had just started, or joined, have the newest entry.
		return 3 * time.Second
	}
	return 2 * time.Second
}

// detectionMax returns how long damage may stay unnoticed, in data of some size. A pass may have just gone by the damage,
// the next one follows after a pause, and a clock that was set back may double that pause.
func (v verificationPlan) detectionMax(bytes int64) time.Duration {
	pass := time.Duration(bytes) * time.Second / time.Duration(cmp.Or(v.BytesPerSecond, 2<<20))
	return 2*pass + cmp.Or(v.Interval, 2*time.Minute)*9/4
}
