package monitor

import (
	"github.com/quorate/quorate/internal/base/inner"
	"github.com/quorate/quorate/node"
)

// Describe returns the state of the cluster in a sentence, as a node puts it into Status.Summary.
func Describe(s node.Status) string { return inner.Of(s).Describe(s) }

// RoleOf returns the role of a member in its cluster: "leader", "voter", "observer", "learner" or "standby".
func RoleOf(s node.Status, m node.Member) string { return inner.Of(s).RoleOf(s, m) }

// Redacted returns the status that a user who is no administrator may see.
func Redacted(s node.Status) node.Status { return inner.Of(s).Redacted(s) }
