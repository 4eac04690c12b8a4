package plan

import (
	"cmp"
	"time"
)

// RecoverMax is how long a cluster may take to serve again and to converge once all faults are
// over.
const RecoverMax = 10 * time.Second

// ReleaseTransferMax is how long it may take until a node with the newer release leads: that reason
// may still be in a cooldown.
const ReleaseTransferMax = RecoverMax + 10*time.Second

// ServeMax is how long a majority may need to serve: several elections, and the longest pause between raft's retries.
const ServeMax = 20 * time.Second

// SyncTimeMax is the slowest sync with which a majority must still serve.
const SyncTimeMax = time.Second

// PriorityTimeouts is after how many election timeouts the preferred node leads, at the latest.
const PriorityTimeouts = 18

const (
	// CallSteps bounds the syncs and round trips for which a call waits, with those of earlier calls.
	CallSteps = 4
	// PausesMax is for the pauses that do not shrink with the election timeout, such as between retries.
	PausesMax = time.Second
	// LostSnapshotTime is when a snapshot that gets nowhere has failed: after 10 s of silence, found by the next ping.
	LostSnapshotTime = 12 * time.Second
)

// SampleInterval is how often the status of all nodes is checked.
const SampleInterval = 20 * time.Millisecond

// SampleStep returns the time between two samples. Product plans are longer than core plans, and have wider bounds.
func (p Plan) SampleStep() time.Duration {
	if p.Product != nil {
		return 10 * SampleInterval
	}
	return SampleInterval
}

// LatencyMax bounds the time for which a call is under way in a span, with a dial and the commands before it.
func (p Plan) LatencyMax() time.Duration {
	d := 2*CallSteps*(p.Links.Delay+p.Links.Jitter) + p.SampleStep()
	if p.Product != nil {
		d += 2 * CallSteps * UsualSyncMax
	}
	if p.Links.Stalls > 0 {
		d += p.ElectionTimeout / 2 // a stall of a quarter ends a span
	}
	return d
}

const (
	// ClocksApart is how much two clocks may differ, as a share of the time: wall clocks count
	// while all nodes are down, boot clocks otherwise.
	ClocksApart = 2 * float64(driftMax+bootDriftMax) / 1e6
	// EarlyMax is allowed in addition. Half of it is the rounding of notes.
	EarlyMax = 50 * time.Millisecond
)

// LateMax returns how late a key may expire while one node leads.
func (p Plan) LateMax() time.Duration {
	if p.IdlePeriods != nil {
		return 500 * time.Millisecond // the commit of a tick, on links and disks as they are
	}
	return 10 * time.Second // during faults a leader may serve reads but not reach a majority with a tick
}

// ChangeMax returns how much each change of leader may add.
func (p Plan) ChangeMax() time.Duration {
	if p.IdlePeriods != nil || p.Members {
		// The margin of notes and a message, or an election in which only the old leader and a node
		// that had just started, or joined, have the newest entry.
		return 3 * time.Second
	}
	return 2 * time.Second
}

// DetectionMax returns how long damage may stay unnoticed, in data of some size. A pass may have just gone by the damage,
// the next one follows after a pause, and a clock that was set back may double that pause.
func (v Verification) DetectionMax(bytes int64) time.Duration {
	pass := time.Duration(bytes) * time.Second / time.Duration(cmp.Or(v.BytesPerSecond, 2<<20))
	return 2*pass + cmp.Or(v.Interval, 2*time.Minute)*9/4
}
