package sim_test

// The faults of the product that are not fixed yet. A signature names the evidence of one cause, so that another cause
// still fails the same check. Delete a signature with its fix; -fail-on=NAME shows and shrinks the failure.

// Stored data.
var _ = []bool{
	known("wrong-value-goes-unnoticed", runContinues, func(_ *simulation, e remainingDamage) bool { return len(e.Values) > 0 }),
	known("damaged-file-stops-the-node", runContinues, func(_ *simulation, e remainingDamage) bool { return e.Stopped != nil }),
	known("damaged-file-goes-unnoticed", runContinues, func(_ *simulation, e remainingDamage) bool { return len(e.Files) > 0 }),
}
