package wal_test

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/quorate/quorate/internal/storage/wal"
	"github.com/quorate/quorate/internal/test/memdisk"
	"github.com/quorate/quorate/internal/test/testkit"
)

// TestOpen_AfterAFailedSync fails each sync of a history in turn, restarts the process, and cuts the power at each
// moment of the next session. Whatever Open has shown must survive from then on.
func TestOpen_AfterAFailedSync(t *testing.T) {
	for n := 1; ; n += testkit.Size(3, 1) {
		h := &history{disk: memdisk.New()}
		h.disk.FailSync(n)
		outcomes, err := liveUntilFailedSync(h.disk)
		if err == nil {
			if n < 20 {
				t.Fatalf("only %d syncs in the whole run, want 20 or more", n)
			}
			return
		}
		if !errors.Is(err, memdisk.ErrSync) {
			t.Fatalf("sync %d: %v", n, err)
		}
		restarted := h.disk.Len()
		h.allow(outcomes...)
		l := mustOpen(t, small(h.disk))
		shown := among(t, mustRead(t, l), outcomes, fmt.Sprintf("sync %d", n))
		h.allow(shown)
		for range 2 { // into the next segment
			s := appendOf(shown, entries(shown.last()+1, shown.last()+1, 9, 2100))
			h.allow(s.outcomes...)
			must(t, s.call(l))
			shown = s.outcomes[len(s.outcomes)-1]
			h.allow(shown)
		}
		mustClose(t, l)
		for at := h.disk.Len(); at >= restarted; at -= testkit.Size(7, 1) {
			what := fmt.Sprintf("after failed sync %d, %d operations", n, at)
			h.mustHoldAfter(t, at, memdisk.Worst(), what)
			h.mustHoldAfter(t, at, memdisk.Sectors(rand.New(rand.NewPCG(uint64(n), uint64(at)))), what)
		}
	}
}

// liveUntilFailedSync appends, votes and truncates until a call fails. It returns the possible states on disk.
func liveUntilFailedSync(disk *memdisk.Disk) (outcomes []state, err error) {
	var model state
	l, err := wal.Open(small(disk))
	if err != nil {
		return []state{model}, err
	}
	next := conflict()
	for range 9 {
		s := next(model)
		if err := s.call(l); err != nil {
			return s.outcomes, errors.Join(err, l.Close())
		}
		model = s.outcomes[len(s.outcomes)-1]
	}
	return []state{model}, l.Close()
}
