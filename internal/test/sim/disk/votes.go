package disk

import (
	"encoding/binary"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// Vote is a vote on a disk.
type Vote struct {
	Term      uint64
	Candidate string
}

// readVote decodes a block of the vote file, as drawn in internal/storage/wal. It returns false for
// other bytes, and before the first vote.
func readVote(b []byte) (Vote, bool) {
	if len(b) < 48 || string(b[:8]) != "quorvot\n" {
		return Vote{}, false
	}
	v := Vote{Term: binary.LittleEndian.Uint64(b[40:])}
	if end := 48 + int(binary.LittleEndian.Uint16(b[10:])); end <= len(b) {
		v.Candidate = string(b[48:end])
	}
	return v, v.Candidate != ""
}

// VotesOn returns the votes in the copies of a disk's vote file.
func VotesOn(disk vfs.FS) (found []Vote) {
	file, _ := ReadAll(disk, LogDir+"/vote") // a new disk has none
	for _, block := range [][]byte{file, file[len(file)/2:]} {
		if v, ok := readVote(block); ok {
			found = append(found, v)
		}
	}
	return found
}

// Votes holds the durable votes of one machine by term, across restarts.
type Votes map[uint64]string

// Add records a durable vote. It returns the other candidate if the machine voted twice in the
// term.
func (b Votes) Add(v Vote) (other string) {
	if had, voted := b[v.Term]; voted && had != v.Candidate {
		return had
	}
	b[v.Term] = v.Candidate
	return ""
}
