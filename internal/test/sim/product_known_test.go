package sim_test

import (
	"strings"
)

// The faults of the product that are not fixed yet. A signature names the evidence of one cause, so that another cause
// still fails the same check. Delete a signature with its fix; -fail-on=NAME shows and shrinks the failure.

// Locks.
var _ = []bool{
	known("full-disk-stops-sessions", runContinues, func(_ *simulation, e lostHold) bool { return strings.Contains(e.Refusal, "is nearly full") }),
	known("full-disk-stops-sessions", runContinues, func(w *simulation, e lostHold) bool { // the renewal waits while space is reclaimed
		return e.Refusal == "" && e.FullDisks > 0 && w.countEvents(e.TTL, "calls that need space are refused") > 0
	}),
	known("full-disk-stops-sessions", runContinues, func(_ *simulation, e unusedLock) bool { return e.FullDisks > 0 && !e.Waiting }),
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
	known("call-keeps-deleted-data", runContinues, func(_ *simulation, e bytesStored) bool { return e.DuringCall }),
}
