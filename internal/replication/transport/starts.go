package transport

import (
	"crypto/rand"
	"encoding/binary"
	"encoding/hex"
	"fmt"
)

// StartsKept is how many of its newest starts a node sends. After 16 restarts of another member, a
// member that was away for all of them cannot tell whether that one came back with an older copy of
// its disk.
const StartsKept = 16

// startIDBytes is the length of a start id.
const startIDBytes = 8

// StartID identifies one start of a node. Among 2^32 starts, two have the same id with probability
// 1/2.
type StartID [startIDBytes]byte

// NewStartID returns a random id.
func NewStartID() (id StartID) {
	for id == (StartID{}) {
		rand.Read(id[:]) // never fails: it ends the process before it returns weak bytes
	}
	return id
}

// MarshalText implements encoding.TextMarshaler: 16 hex digits.
func (s StartID) MarshalText() ([]byte, error) { return hex.AppendEncode(nil, s[:]), nil }

// UnmarshalText implements encoding.TextUnmarshaler.
func (s *StartID) UnmarshalText(text []byte) error {
	raw, err := hex.DecodeString(string(text))
	if err != nil || len(raw) != len(s) {
		return fmt.Errorf("start id %.40q: want %d hex digits", text, 2*len(s))
	}
	copy(s[:], raw)
	return nil
}

// Starts describes the data directory of a node at each handshake. It shows whether the node still
// has the directory that it had at the last handshake.
type Starts struct {
	// Count is how often the node has started with the directory.
	Count uint64
	// Newest holds the ids of the newest starts, the current one first.
	Newest [StartsKept]StartID
	// LastIndex is the last index of the log.
	LastIndex uint64
}

// ID returns the id of a start by its number, if it is known.
func (s Starts) ID(number uint64) (id StartID, known bool) {
	if number == 0 || number > s.Count || s.Count-number >= StartsKept {
		return StartID{}, false
	}
	return s.Newest[s.Count-number], true
}

// startsBytes is the encoded length of Starts.
const startsBytes = 8 + 8 + StartsKept*startIDBytes

func (s Starts) append(dst []byte) []byte {
	dst = binary.LittleEndian.AppendUint64(dst, s.Count)
	dst = binary.LittleEndian.AppendUint64(dst, s.LastIndex)
	for _, id := range s.Newest {
		dst = append(dst, id[:]...)
	}
	return dst
}

// readStarts is the reverse of append.
func readStarts(b []byte) (s Starts) {
	s.Count, s.LastIndex = binary.LittleEndian.Uint64(b), binary.LittleEndian.Uint64(b[8:])
	for i := range s.Newest {
		copy(s.Newest[i][:], b[16+i*startIDBytes:])
	}
	return s
}

// RollbackDetector remembers the starts and log positions of the other members of the cluster. It
// refuses a member that came back with an older copy of its disk, before a call reaches that member
// or comes from it.
type RollbackDetector interface {
	// Starts returns the starts of this node.
	Starts() Starts
	// StoredIndex returns the last index that a member surely had in its log until now. It is
	// called before a member is dialed.
	StoredIndex(member NodeID) uint64
	// Check checks the starts of another member of the cluster. An error refuses it as Outdated.
	// stored is what StoredIndex returned before the other side answered, and 0 if the other side
	// dialed: then its starts may be older than those received on another connection. On all
	// classes but Probe the member is about to take part, so its starts are remembered.
	Check(from NodeID, class Class, starts Starts, stored uint64) error
	// HasMet reports whether a node has taken part in the cluster.
	HasMet(NodeID) bool
	// Refused is called when another member refuses this node as Outdated.
	Refused(by *RefusedError)
}

// noDetector refuses nobody.
type noDetector struct{}

func (noDetector) Starts() Starts                            { return Starts{} }
func (noDetector) HasMet(NodeID) bool                        { return false }
func (noDetector) StoredIndex(NodeID) uint64                 { return 0 }
func (noDetector) Check(NodeID, Class, Starts, uint64) error { return nil }
func (noDetector) Refused(*RefusedError)                     {}
