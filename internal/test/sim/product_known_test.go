package sim_test

import (
	"slices"
	"strings"
	"time"
)

// The faults of the product that are not fixed yet. A signature names the evidence of one cause, so that another cause
// still fails the same check. Delete a signature with its fix; -fail-on=NAME shows and shrinks the failure.

// Leadership and replication.
var _ = []bool{
	known("large-write-deposes-leaders", runContinues, func(w *simulation, e electionSeries) bool {
		return 2*w.handoversUnderLoad(e.During) >= len(e.Leaders)
	}),
	known("large-write-deposes-leaders", runContinues, func(w *simulation, e largeCall) bool {
		return w.handoversUnderLoad(e.Took) > 1
	}),
	known("large-write-deposes-leaders", endsRun, func(w *simulation, e unserved) bool { return w.handoversUnderLoad(e.For) > 3 }),
	known("large-write-deposes-leaders", endsRun, func(w *simulation, e finding) bool {
		return e.check == "progress" && w.handoversUnderLoad(time.Minute) > 3
	}),
	known("slow-link-restarts-appends", endsRun, func(w *simulation, e stuckFollower) bool {
		return e.Received >= 1 && w.backlogTime() > 20*time.Second // the append that is sent again has 10 s
	}),
	known("slow-link-restarts-appends", endsRun, func(w *simulation, e bytesSent) bool { // the link was full all the time
		return w.backlogTime() > 20*time.Second && e.Sent > mebibytes(w.plan.slowestRate())*e.During.Seconds()/2
	}),
	known("slow-link-restarts-appends", endsRun, func(w *simulation, e finding) bool { // the follower has the entries, but its answers are late
		return e.check == "progress" && w.backlogTime() > 20*time.Second && w.observed().busy > w.backlogTime()
	}),
	known("catching-up-rereads-the-log", runContinues, func(_ *simulation, e bytesRead) bool { return e.ForAppends > max(e.ForLogEnd, e.Read/3) }),
	known("log-end-rereads-entries", runContinues, func(_ *simulation, e bytesRead) bool { return e.ForLogEnd > e.Read/3 }),
	known("slow-disk-prevents-elections", runContinues, func(w *simulation, e unserved) bool {
		return w.plan.has("slow-disks") && 4*e.Slowest >= w.plan.ElectionTimeout && e.Leaderless > e.For/2 && e.Terms > 2
	}),
	known("load-prevents-handovers", runContinues, func(w *simulation, e dueHandover) bool { return e.CommitRate > 20 }),
	known("priority-flaps", runContinues, func(_ *simulation, e electionSeries) bool { return e.Returns >= 3 }),
	known("priority-flaps", runContinues, func(w *simulation, e priorityReturns) bool { // it was deposed, and did not hand over
		return w.countEvents(w.now()-e.At[len(e.At)-3], host(e.Node)+": handing over leadership") < 2
	}),
	known("hung-disk-keeps-a-full-node-aside", runContinues, func(_ *simulation, e unserved) bool {
		return e.Node < 0 && e.FullDisks > 0 && e.StalledDisks > 0
	}),
	known("founder-behind-a-silent-port", endsRun, func(w *simulation, e finding) bool {
		founded := strings.HasPrefix(e.message, "n0 has entry 1 of term 1") || strings.HasPrefix(e.message, "n0 is in the cluster")
		return founded && w.plan.has("founder") && w.plan.has("silent-ports")
	}),
	known("waiting-migration-moves-the-leader", runContinues, func(w *simulation, e electionSeries) bool {
		r := w.releases().current()
		return e.Waiting == len(e.Leaders) && len(r.to.added) > len(r.from.added)
	}),
	known("waiting-migration-overrules-other-handovers", runContinues, func(w *simulation, e electionSeries) bool {
		return 2*w.countEvents(e.During, "transferring leadership to the older release") >= len(e.Leaders)-1
	}),
	known("lagging-voter-keeps-an-ailing-leader", runContinues, func(_ *simulation, e unserved) bool { return e.Terms == 0 && e.Lagging > 0 }),
}

// Service code and migrations.
var _ = []bool{
	known("rename-skips-the-migration", runContinues, func(w *simulation, e rowMeaning) bool {
		return e.Got < 0 && (e.Want-e.Got)%migrationOffset == 0 && slices.Contains(w.releases().changesSince(0), changeRename)
	}),
	known("rename-loses-attachments", runContinues, func(_ *simulation, e attachedRow) bool { return slices.Contains(e.Changes, changeRename) }),
	known("kept-tx-writes", runContinues, func(_ *simulation, e mistakeResult) bool { return e.Mistake == mistakeKeepTx && e.Stored }),
	known("query-has-no-time-limit", runContinues, func(_ *simulation, e mistakeResult) bool { return e.Mistake == mistakeBlock && e.Query }),
	known("failing-migration-is-irreversible", runContinues, func(w *simulation, _ faultyRollout) bool { return w.countEvents(time.Minute, "migration is stuck") > 0 }),
	known("skipped-rename-serves-an-empty-table", runContinues, func(w *simulation, e rowMeaning) bool {
		skipped := false
		for stored := range w.releases().rollouts.Range {
			r := stored.(rollout)
			skipped = skipped || r.lacksDeclarations() && r.from.name != r.to.name
		}
		_, fixed := fixedAmounts()[e.Key] // the other rows are written to either table while both releases run
		return skipped && (e.Got == 0 || !fixed)
	}),
}

// Locks.
var _ = []bool{
	known("full-disk-stops-sessions", runContinues, func(_ *simulation, e lostHold) bool { return strings.Contains(e.Refusal, "is nearly full") }),
	known("full-disk-stops-sessions", runContinues, func(_ *simulation, e unusedLock) bool { return e.FullDisks > 0 && !e.Waiting }),
	known("restore-revives-a-claim", runContinues, func(w *simulation, e unusedLock) bool {
		return w.restored.Load() && e.Alive && e.Holder.Session < 1<<40 // the ids of newer sessions continue from the clock
	}),
	known("released-holder-is-not-told", runContinues, func(_ *simulation, e revokedHold) bool { return !e.Closed }),
	known("rate-limit-takes-locks", runContinues, func(_ *simulation, e lostHold) bool { return strings.Contains(e.Refusal, "calls a second") }),
	known("rate-limit-blocks-a-lock", runContinues, func(_ *simulation, e unusedLock) bool {
		return e.Alive && strings.Contains(e.Refusal, "calls a second")
	}),
	known("connection-limit-blocks-a-lock", runContinues, func(w *simulation, e unusedLock) bool {
		return w.plan.has("connection-limit") && e.Alive && e.Waiting
	}),
}

// Stored data.
var _ = []bool{
	known("wrong-value-goes-unnoticed", runContinues, func(_ *simulation, e remainingDamage) bool { return len(e.Values) > 0 }),
	known("damaged-file-stops-the-node", runContinues, func(_ *simulation, e remainingDamage) bool { return e.Stopped != nil }),
	known("damaged-file-goes-unnoticed", runContinues, func(_ *simulation, e remainingDamage) bool { return len(e.Files) > 0 }),
	known("backup-keeps-deleted-data", runContinues, func(_ *simulation, e bytesStored) bool { return e.DuringBackup }),
	known("snapshot-keeps-deleted-data", runContinues, func(_ *simulation, e bytesStored) bool { return e.DuringSnapshot }),
	known("query-keeps-deleted-data", runContinues, func(_ *simulation, e bytesStored) bool { return e.DuringQuery }),
}

// handoversUnderLoad counts the recent handovers of leaders whose large values were still on their way.
func (w *simulation) handoversUnderLoad(recent time.Duration) int {
	if w.backlogTime() < w.plan.ElectionTimeout {
		return 0
	}
	return w.countEvents(recent, "handing over leadership reason=its log entries are not being committed")
}
