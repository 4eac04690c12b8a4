package node

// Severity says how urgent a Concern is.
type Severity string

// The severities, the most urgent first.
const (
	Critical Severity = "critical" // calls fail or data is at risk: act now
	Warning  Severity = "warning"  // a protection or a background task is missing: act today
	Notice   Severity = "notice"   // something waits for an operator's decision
)

// Concern is one thing that needs an operator's attention.
type Concern struct {
	// Kind is a short, stable name of the condition, such as "disk_low".
	Kind     string   `json:"kind"`
	Severity Severity `json:"severity"`
	// Member is the name of the member that has the condition; empty if it concerns the cluster.
	Member string `json:"member,omitempty"`
	// Cause says what is wrong, and names the member. Next says what to do. Both are for people.
	Cause string `json:"cause"`
	Next  string `json:"next"`
	// Detail is the underlying error, if there is one. It may quote keys and rows, so only administrators get it.
	Detail string `json:"detail,omitempty"`
}
