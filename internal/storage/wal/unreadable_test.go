package wal_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/quorate/quorate/internal/storage/reread"
	"github.com/quorate/quorate/internal/storage/wal"
	"github.com/quorate/quorate/internal/test/memdisk"
)

// An unreadable sector is never taken for a torn batch, and costs nothing where a flipped bit would cost nothing.
func TestOpen_AnyUnreadableSector(t *testing.T) {
	const segmentBytes, covered = 16 << 10, 20
	options := func(fs vfs.FS) wal.Options {
		o := covering(fs, covered, 1)
		o.SegmentBytes = segmentBytes
		return o
	}
	mem := vfs.NewCrashableMem()
	l := mustOpen(t, options(mem))
	for i := range uint64(40) {
		mustAppend(t, l, entry(i+1, 1, 1000))
	}
	must(t, l.SaveVote(wal.Vote{Term: 2, VotedTerm: 2, Candidate: []byte("n1")}))
	model, killed := mustRead(t, l), crashImageOf(t, mem)
	mustClose(t, l)

	outcomes := make(map[string]int)
	for name, content := range killed {
		for offset := int64(0); offset < int64(len(content)); offset += 2 << 10 {
			what, files := fmt.Sprintf("%s at %d", name, offset), killed.clone()
			files["witness"] = []byte("x")
			disk := &memdisk.BadSector{FS: files.fs(t)}
			disk.Spoil(dir+"/"+name, offset)
			l, err := wal.Open(options(reread.Classify(disk, dir+"/witness")))
			if errors.Is(err, wal.ErrCorrupt) && strings.HasSuffix(name, ".wal") {
				outcomes["refused"]++
				continue
			}
			if err != nil {
				t.Fatalf("%s: %v", what, err)
			}
			if (l.Damage() != nil) != strings.HasSuffix(name, ".wal") {
				t.Errorf("%s: the damage is %v", what, l.Damage())
			}
			if mustBeSuffix(t, l, model, covered, what); l.FirstIndex() > 1 {
				outcomes["salvaged"]++
			} else if l.Damage() != nil {
				outcomes["unused page"]++
			}
			mustClose(t, l)
		}
	}
	if len(outcomes) != 3 {
		t.Errorf("the outcomes are %v", outcomes)
	}
}
