package transport

import (
	"crypto/rand"
	"encoding/hex"
	"fmt"
)

// ClusterID identifies a cluster permanently. The zero value means "no cluster yet".
type ClusterID [16]byte

// NewClusterID returns a random id.
func NewClusterID() ClusterID {
	var id ClusterID
	for id.IsZero() {
		rand.Read(id[:]) // never fails: it ends the process before it returns weak bytes
	}
	return id
}

// ParseClusterID parses the 32 hex digits that String returns.
func ParseClusterID(text string) (ClusterID, error) {
	var id ClusterID
	raw, err := hex.DecodeString(text)
	if err != nil || len(raw) != len(id) {
		return ClusterID{}, fmt.Errorf("cluster id %.40q: want %d hex digits", text, 2*len(id))
	}
	copy(id[:], raw)
	return id, nil
}

// String returns the id as 32 hex digits.
func (c ClusterID) String() string { return hex.EncodeToString(c[:]) }

// IsZero reports whether there is no cluster yet.
func (c ClusterID) IsZero() bool { return c == ClusterID{} }

// nodeIDBytes is the length of a node id in a hello. Among 2^32 nodes, two have the same id with
// probability 1/2; a cluster has a few dozen at most.
const nodeIDBytes = 8

// NodeID identifies a data directory permanently, by 16 lower-case hex digits. The empty id means
// "any node" where a node is asked for.
type NodeID string

// NewNodeID returns a random id.
func NewNodeID() NodeID {
	var raw [nodeIDBytes]byte
	for raw == [nodeIDBytes]byte{} {
		rand.Read(raw[:]) // never fails: it ends the process before it returns weak bytes
	}
	return nodeIDOf(raw)
}

// ParseNodeID checks that text is a valid id.
func ParseNodeID(text string) (NodeID, error) {
	id := NodeID(text)
	raw, err := id.bytes()
	if err != nil {
		return "", err
	}
	if raw == [nodeIDBytes]byte{} {
		return "", fmt.Errorf("node id %q: must not be empty or zero", text)
	}
	return id, nil
}

// bytes returns the id as it is in a hello; the empty id is all zeros.
func (n NodeID) bytes() (raw [nodeIDBytes]byte, err error) {
	if n == "" {
		return raw, nil
	}
	digits, err := hex.DecodeString(string(n))
	if err == nil && len(digits) == nodeIDBytes {
		copy(raw[:], digits)
	}
	if n != nodeIDOf(raw) {
		return raw, fmt.Errorf("node id %.40q: want %d lower-case hex digits, not all zero", string(n), 2*nodeIDBytes)
	}
	return raw, nil
}

// nodeIDOf is the reverse of bytes.
func nodeIDOf(raw [nodeIDBytes]byte) NodeID {
	if raw == [nodeIDBytes]byte{} {
		return ""
	}
	return NodeID(hex.EncodeToString(raw[:]))
}

// Member is a node and the address of its peer port. If ID is empty, any node at the address will
// do.
type Member struct {
	ID   NodeID
	Addr string
}

// String returns the member in words, for messages.
func (m Member) String() string {
	if m.ID == "" {
		return "the node at " + m.Addr
	}
	return fmt.Sprintf("node %s at %s", m.ID, m.Addr)
}

// nodeName and clusterName return ids for messages, with a word for the empty one.
func nodeName(id NodeID) string {
	if id == "" {
		return "any"
	}
	return string(id)
}

func clusterName(id ClusterID) string {
	if id.IsZero() {
		return "none"
	}
	return id.String()
}
