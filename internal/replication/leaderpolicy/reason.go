package leaderpolicy

import "slices"

// Reason is a reason for a change of leader. A greater value has the higher rank.
type Reason uint8

// The reasons, from the lowest rank to the highest.
const (
	reasonLost Reason = iota // there was no handover
	ReasonPriority
	ReasonMigration
	ReasonUnknownOperation
	ReasonAbandonedCalls
	ReasonLowBandwidth
	ReasonDiskSpace
	ReasonSlowLinks
	ReasonSlowDisk
	ReasonNotCommitting
	ReasonDamaged
	ReasonComparing
	ReasonOperator
	ReasonShutdown
	reasonCount
)

// reasonText has the name of a reason between nodes, which never changes, and a clause about the leader for people.
type reasonText struct{ name, clause string }

var reasonTexts = [reasonCount]reasonText{
	reasonLost:             {"lost", "it failed, was cut off, or gave no reason"},
	ReasonPriority:         {"priority", "another member has a higher priority"},
	ReasonMigration:        {"migration", "only the older release writes a table until its migration begins"},
	ReasonUnknownOperation: {"unknown-operation", "its release does not know an operation that was called"},
	ReasonAbandonedCalls:   {"abandoned-calls", "abandoned calls occupy its processors"},
	ReasonLowBandwidth:     {"low-bandwidth", "its link is saturated, and another member has a much faster one"},
	ReasonDiskSpace:        {"disk-space", "its disk is nearly full"},
	ReasonSlowLinks:        {"slow-links", "its connections to the other members are slow or broken"},
	ReasonSlowDisk:         {"slow-disk", "its disk is slow"},
	ReasonNotCommitting:    {"not-committing", "its log entries are not being committed"},
	ReasonDamaged:          {"damaged", "its state is damaged or suspect"},
	ReasonComparing:        {"comparing", "it has yet to compare its indexes with their rows"},
	ReasonOperator:         {"operator", "an operator or the program has requested it"},
	ReasonShutdown:         {"shutdown", "it is shutting down"},
}

// String completes "the leader is replaced, because".
func (r Reason) String() string { return reasonTexts[r].clause }

// Name returns the name of the reason between nodes.
func (r Reason) Name() string { return reasonTexts[r].name }

// ReasonNamed returns reasonLost for a reason of a later release.
func ReasonNamed(name string) Reason {
	return Reason(max(0, slices.IndexFunc(reasonTexts[:], func(t reasonText) bool { return t.name == name })))
}

// Requested reports whether a caller waits for the handover. It has no cooldown.
func (r Reason) Requested() bool { return r >= ReasonOperator }

// Degraded reports whether the leader does not commit in time.
func (r Reason) Degraded() bool { return r >= ReasonSlowLinks && r <= ReasonNotCommitting }

// Probed reports whether the successor must pass a probe. For the other reasons, a slow successor is better than none.
func (r Reason) Probed() bool {
	return r.Degraded() || r == ReasonLowBandwidth || r == ReasonDiskSpace || r == ReasonPriority
}

// Condition is how far a member can rely on its state. A greater value is worse.
type Condition uint8

// The conditions.
const (
	Sound Condition = iota
	// Comparing is a sound state whose indexes the node cannot use yet.
	Comparing
	// Distrusted is a state that works, but has a damaged file or is suspect. It serves while its node has to lead.
	Distrusted
	Unusable
)
