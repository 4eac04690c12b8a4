package node

import "github.com/quorate/quorate/internal/transport"

// migration is the part of a member in the choice of a state.
type migration struct {
	// Term and Index are those of the last entry of its old log.
	Term  uint64 `json:"term"`
	Index uint64 `json:"index"`
	// Supports is empty until it supports a member.
	Supports transport.NodeID `json:"supports,omitempty"`
}
