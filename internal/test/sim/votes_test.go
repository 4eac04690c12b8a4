package sim_test

import (
	"encoding/binary"
	"errors"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/quorate/quorate/internal/storage/wal"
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

// voted checks a durable vote: a disk grants one vote in each term.
func (p *machine) voted(v vote) {
	p.mu.Lock()
	state := p.state
	p.mu.Unlock()
	p.sim.mu.Lock()
	other := state.votes.add(v)
	p.sim.mu.Unlock()
	if other != "" {
		p.sim.fail("vote", "n%d votes in term %d for %q and for %q", p.index, v.term, other, v.candidate)
	}
}

// checkVotes checks that every vote names a member by its id: its address may belong to another
// member tomorrow. It is called after the run.
func (w *simulation) checkVotes() {
	for id, state := range w.disks {
		for term, candidate := range state.votes {
			if w.disks[candidate] == nil {
				w.fail("vote", "%s voted in term %d for %q, which is not the id of a member", id, term, candidate)
			}
		}
	}
}

func TestDisk_ReportsVotes(t *testing.T) {
	d := newDisk(vfs.NewCrashableMem(), source(1, "disk"))
	d.onSync, d.onBadWrite = func(walRecord) {}, func(err error) { t.Error(err) }
	votes := make(votes)
	d.onVote = func(v vote) {
		if other := votes.add(v); other != "" {
			t.Errorf("term %d: %s and %s", v.term, other, v.candidate)
		}
	}
	log, err := wal.Open(wal.Options{FS: d, Dir: logDir, Group: 1, SegmentBytes: 4 << 10})
	if err != nil {
		t.Fatal(err)
	}
	err = errors.Join(
		log.SaveVote(wal.Vote{Term: 2, VotedTerm: 2, Candidate: []byte("a")}),
		log.SaveVote(wal.Vote{Term: 5, VotedTerm: 5, Candidate: []byte("b")}),
		log.Close())
	if err != nil || len(votes) != 2 || votes[2] != "a" || votes[5] != "b" {
		t.Errorf("the votes are %v (%v)", votes, err)
	}
	if other := votes.add(vote{5, "a"}); other != "b" {
		t.Errorf("a second candidate of term 5 is noticed beside %q", other)
	}
}
