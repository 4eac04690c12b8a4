package node

import (
	"github.com/quorate/quorate/internal/base/inner"
	"github.com/quorate/quorate/internal/calls/nodeinfo"
)

// innerNode has the methods of a Node that only the packages of this module call, through inner.Of.
type innerNode struct{ *Node }

// innerStatus has such functions of a Status. Package monitor offers them to the tools.
type innerStatus struct{}

// The parts have unexported names, so that a Node and a Status can embed them.
type (
	innerNodePart   = inner.Part[innerNode]
	innerStatusPart = inner.Part[innerStatus]
)

// Feeds returns what the node's feeds over HTTP share.
func (n innerNode) Feeds() *nodeinfo.Feeds { return n.feeds }

// Describe is Status.describe.
func (innerStatus) Describe(s Status) string { return s.describe() }

// RoleOf is Status.roleOf.
func (innerStatus) RoleOf(s Status, m Member) string { return s.roleOf(m) }

// Redacted is Status.redacted.
func (innerStatus) Redacted(s Status) Status { return s.redacted() }
