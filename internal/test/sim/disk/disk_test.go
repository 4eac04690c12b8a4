package disk

import (
	"errors"
	"fmt"
	"slices"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/quorate/quorate/internal/storage/wal"
	"github.com/quorate/quorate/internal/test/sim/draw"
)

// The journal must equal the log after every operation, although it sees only writes and syncs.
func TestJournal_MatchesTheWAL(t *testing.T) {
	j := NewJournal()
	d := Mount(vfs.NewCrashableMem(), draw.Source(1, "disk"))
	d.OnSync = func(m WALRecord) { j.Apply(m, func() uint64 { return 0 }) }
	d.OnBadWrite = func(err error) { t.Error(err) }
	log, err := wal.Open(wal.Options{FS: d, Dir: LogDir, Group: 1, SegmentBytes: 4 << 10})
	if err != nil {
		t.Fatal(err)
	}
	defer log.Close()
	random := draw.Source(1, "operations")
	for range 400 {
		first, last := log.FirstIndex(), log.LastIndex()
		switch n := random.IntN(10); {
		case n < 7:
			var entries []wal.Entry
			for i := range 1 + random.Uint64N(4) {
				entries = append(entries, wal.Entry{
					Index: last + 1 + i, Term: 1 + last/10, Kind: uint8(random.IntN(3)),
					Data: fmt.Appendf(nil, "%d%s", random.Uint64(), make([]byte, random.IntN(300))), Extensions: []byte("x"),
				})
			}
			err = log.Append(entries)
		case n == 7 && last > 0:
			err = log.TruncateBack(last - random.Uint64N(last-first+1))
		case n == 8 && last > 0:
			err = log.TruncateFront(first + random.Uint64N(last-first+2))
		}
		if err != nil {
			t.Fatal(err)
		}
		mustHold(t, j, log)
	}
	d.Fail(Failure{Syncs: true}) // not once: the log also syncs its next segment, in the background
	if err := log.Append([]wal.Entry{{Index: log.LastIndex() + 1, Term: 1000}}); !errors.Is(err, errDisk) {
		t.Fatalf("Append on a broken disk = %v", err)
	}
	if _, last := j.Bounds(); last > log.LastIndex() {
		t.Errorf("the journal holds entry %d, whose sync failed", last)
	}
}

// mustHold checks that a journal and a log hold the same entries.
func mustHold(t *testing.T, j *Journal, log *wal.Log) {
	t.Helper()
	if len(j.live) == 0 && log.LastIndex() == 0 {
		return
	}
	if first, last := j.Bounds(); first != log.FirstIndex() || last != log.LastIndex() || uint64(len(j.live)) != last-first+1 {
		t.Fatalf("the journal holds %d entries, %d to %d; the log %d to %d", len(j.live), first, last, log.FirstIndex(), log.LastIndex())
	}
	for i := log.FirstIndex(); i <= log.LastIndex(); i++ {
		e, err := log.Entry(i)
		if err != nil {
			t.Fatal(err)
		}
		if r, _, _ := j.At(i); !r.Same(NewRecord(e.Index, e.Term, e.Kind, e.Data, e.Extensions)) {
			t.Fatalf("the journal holds %v at %d", r, i)
		}
	}
}

func TestJournal_Restart_FindsLostEntries(t *testing.T) {
	j := NewJournal()
	var all []LogEntry
	for i := uint64(1); i <= 5; i++ {
		r := NewRecord(i, 1, 0, []byte{byte(i)}, nil)
		all = append(all, r)
		j.Apply(WALRecord{RecordEntry, r}, nil)
	}
	if lost, ok := j.Restart(all[:4], 0); ok || lost.Index != 5 {
		t.Errorf("a disk without entry 5: lost %v, %v", lost, ok)
	}
	for _, r := range all[4:] {
		j.Apply(WALRecord{RecordEntry, r}, nil)
	}
	if lost, ok := j.Restart(all[2:], 2); !ok {
		t.Errorf("a disk with a snapshot at 2: lost %v", lost)
	}
	if lost, ok := j.Restart(nil, 4); ok || lost.Index != 5 {
		t.Errorf("a disk with nothing but a snapshot at 4: lost %v, %v", lost, ok)
	}
}

func TestDisk_ReportsVotes(t *testing.T) {
	d := Mount(vfs.NewCrashableMem(), draw.Source(1, "disk"))
	d.OnSync, d.OnBadWrite = func(WALRecord) {}, func(err error) { t.Error(err) }
	votes := make(Votes)
	d.OnVote = func(v Vote) {
		if other := votes.Add(v); other != "" {
			t.Errorf("term %d: %s and %s", v.Term, other, v.Candidate)
		}
	}
	log, err := wal.Open(wal.Options{FS: d, Dir: LogDir, Group: 1, SegmentBytes: 4 << 10})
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
	if other := votes.Add(Vote{5, "a"}); other != "b" {
		t.Errorf("a second candidate of term 5 is noticed beside %q", other)
	}
}

func TestReadConfiguration(t *testing.T) {
	// {"Servers": [{"Suffrage": 0, "ID": "a", "Address": "a"}, {"Suffrage": 1, "ID": "b", "Address": "b"}]}
	server := func(suffrage, id string) string {
		return "\x83\xa8Suffrage" + suffrage + "\xa2ID\xa1" + id + "\xa7Address\xa1" + id
	}
	c, err := ReadConfiguration(LogEntry{Data: []byte("\x81\xa7Servers\x92" + server("\x00", "a") + server("\x01", "b"))})
	if err != nil || !slices.Equal(c.Voters, []string{"a"}) || !slices.Equal(c.Learners, []string{"b"}) {
		t.Errorf("voters %v, learners %v (%v)", c.Voters, c.Learners, err)
	}
	if _, err := ReadConfiguration(LogEntry{Data: []byte("\x81\xa7Servers")}); err == nil {
		t.Error("half a configuration is read")
	}
}
