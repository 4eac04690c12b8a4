package backup

import (
	"slices"
	"testing"
	"time"

	"github.com/quorate/quorate/node"
)

// A backup by a node whose clock was reset looks old, but has the newest writes. It is no base for the window.
func TestExpired_BackupWithAWrongClock(t *testing.T) {
	now := time.Date(2026, 12, 21, 19, 0, 0, 0, time.UTC)
	stored := func(index uint64, made time.Time, age time.Duration) storedBackup {
		return storedBackup{BackupInfo: node.BackupInfo{Index: index, MadeAt: made, LastWrite: now.Add(-age)}, name: backupName{"kv", index, made}}
	}
	own := &history{established: true, backups: []storedBackup{
		stored(1, now.Add(-9*time.Hour), 9*time.Hour), stored(2, now.Add(-8*time.Hour), 8*time.Hour), stored(3, time.Unix(9, 0), time.Hour),
	}}
	c := catalog{histories: []*history{own}}
	if got := slices.Concat(c.expired(own, now.Add(-2*time.Hour))...); !slices.Equal(got, []string{own.backups[0].name.String()}) {
		t.Errorf("%v have expired", got)
	}
}

func TestClockOffset(t *testing.T) {
	for want, offsets := range map[time.Duration][]int64{0: {9000, 0}, -9 * time.Second: {-9000, -9001}, -time.Second: {-1000}} {
		status := node.Status{ID: "own", Members: []node.Member{{ID: "own", Reached: true}, {ID: "silent"}}}
		for _, offset := range offsets {
			status.Members = append(status.Members, node.Member{Reached: true, ClockOffsetMS: offset})
		}
		if got := status.ClockOffset(); got != want {
			t.Errorf("with the other clocks at %v ms, the offset is %v, want %v", offsets, got, want)
		}
	}
}
