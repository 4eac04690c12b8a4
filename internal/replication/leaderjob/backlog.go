package leaderjob

import "time"

const (
	// burstRuns is how often a trigger runs in a row before it has a backlog, and then between two pauses. It pauses
	// sooner once it has worked for burstTime.
	burstRuns = 4
	burstTime = time.Millisecond
	// backlogShare is the inverse of the share of time in which triggers with a backlog run. Replicating and merging
	// their writes takes about as long again.
	backlogShare = 8
	// callersActiveFor is how long triggers are paced after an entry with calls.
	callersActiveFor = 100 * time.Millisecond
)

// Run is one run of a trigger.
type Run struct {
	Name string
	Took time.Duration
	// Again is true if the run has changed what it read, so that the trigger runs again.
	Again bool
	// WithCalls is true if the entry of the run has calls. CommitTime is how long the last entry took to commit.
	WithCalls  bool
	CommitTime time.Duration
}

// Backlogs paces the triggers that keep waking themselves. The zero value is ready to use, by one goroutine at a time.
type Backlogs struct {
	byName    map[string]backlog
	lastCalls time.Time
}

// backlog is a series of runs of which each has caused the next.
type backlog struct {
	runs uint64
	// burstRuns and burstTime are the work since the last pause.
	burstRuns int
	burstTime time.Duration
}

// Pause delays the next run of a trigger. From Min on, the trigger may run in an entry of callers. Only at Max does it
// get an entry of its own, for whose commit callers would have to wait. The zero value is no pause.
type Pause struct{ Min, Max time.Duration }

// Add counts a run, and returns the progress of its trigger and the pause that must follow.
func (b *Backlogs) Add(run Run) (Progress, Pause) {
	if !run.Again {
		delete(b.byName, run.Name)
		return Progress{}, Pause{}
	}
	if b.byName == nil {
		b.byName = make(map[string]backlog)
	}
	if run.WithCalls {
		b.lastCalls = time.Now()
	}
	l := b.byName[run.Name]
	l = backlog{l.runs + 1, l.burstRuns + 1, l.burstTime + run.Took}
	b.byName[run.Name] = l
	if l.runs < burstRuns {
		return Progress{}, Pause{}
	}
	progress := Progress{Phase: "running", Done: l.runs}
	if l.burstRuns < burstRuns && l.burstTime < burstTime {
		return progress, Pause{}
	}
	b.byName[run.Name] = backlog{runs: l.runs}
	return progress, b.pause(run, l.burstTime)
}

func (b *Backlogs) pause(run Run, worked time.Duration) Pause {
	if time.Since(b.lastCalls) > callersActiveFor {
		return Pause{}
	}
	pause := min(worked, pacedTimeMax) * time.Duration(backlogShare*len(b.byName))
	if !run.WithCalls {
		return Pause{pause, pause}
	}
	// The callers of this entry return after its commit.
	return Pause{pause, pause + 2*min(run.CommitTime, pacedTimeMax)}
}
