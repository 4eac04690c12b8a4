package sim_test

import (
	"encoding/binary"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// vote is a vote on a disk.
type vote struct {
	term      uint64
	candidate string
}

// readVote decodes a block of the vote file, as drawn in internal/storage/wal. It returns false for
// other bytes, and before the first vote.
func readVote(b []byte) (vote, bool) {
	if len(b) < 48 || string(b[:8]) != "quorvot\n" {
		return vote{}, false
	}
	v := vote{term: binary.LittleEndian.Uint64(b[40:])}
	if end := 48 + int(binary.LittleEndian.Uint16(b[10:])); end <= len(b) {
		v.candidate = string(b[48:end])
	}
	return v, v.candidate != ""
}

// votesOn returns the votes in the copies of a disk's vote file.
func votesOn(disk vfs.FS) (found []vote) {
	file, _ := readAll(disk, logDir+"/vote") // a new disk has none
	for _, block := range [][]byte{file, file[len(file)/2:]} {
		if v, ok := readVote(block); ok {
			found = append(found, v)
		}
	}
	return found
}

// votes holds the durable votes of one machine by term, across restarts.
type votes map[uint64]string

// add records a durable vote. It returns the other candidate if the machine voted twice in the
// term.
func (b votes) add(v vote) (other string) {
	if had, voted := b[v.term]; voted && had != v.candidate {
		return had
	}
	b[v.term] = v.candidate
	return ""
}
