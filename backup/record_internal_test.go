package backup

import (
	"bytes"
	"errors"
	"os"
	"reflect"
	"testing"
	"time"

	"github.com/quorate/quorate/internal/base/level"
	"github.com/quorate/quorate/internal/base/logtime"
	"github.com/quorate/quorate/node"
)

func TestRecord_Format(t *testing.T) {
	at := time.Date(2026, 12, 21, 19, 0, 0, 0, time.UTC)
	want := &record{
		Cluster: "bb", Lineage: []node.Ancestor{{Cluster: "aa", Term: 2, Index: 9, When: at, Forked: at.Add(1), Recovered: true}},
		State: Current, Arrived: at.Add(2), Start: at.Add(3), Alive: at.Add(4), Term: 3, IntervalMS: 15000, Stopped: true,
		Checkpoints: []checkpoint{{Index: 20, Time: at.Add(5)}}, Verified: backupName{"kv", 11, at}.String(),
		Found: map[string]mark{"aa": {Index: 8}}, Replaces: map[string]mark{"aa": {at, 9}},
	}
	golden, err := os.ReadFile("testdata/history-1.json")
	if err != nil {
		t.Fatal(err)
	}
	golden = bytes.ReplaceAll(golden, []byte("\r\n"), []byte("\n"))
	if text, err := want.encode(); err != nil || !bytes.Equal(text, golden) {
		t.Errorf("the record is written as %s (%v)", text, err)
	}
	for _, text := range [][]byte{golden, bytes.ReplaceAll(golden, []byte("\n"), []byte("\r\n"))} {
		if got, err := decodeRecord(text); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("the record is read as %+v (%v)", got, err)
		}
	}
	for i := range golden {
		damaged := bytes.Clone(golden)
		damaged[i] ^= 1
		if got, err := decodeRecord(damaged); err == nil && !reflect.DeepEqual(got, want) {
			t.Errorf("with a wrong bit in byte %d, the record is read as %+v", i, got)
		}
	}
	if _, err := decodeRecord([]byte(`{"version":2}`)); !errors.Is(err, level.ErrNewer) {
		t.Errorf("a newer record: %v", err)
	}
}

// The checkpoint before a gap must not vouch for the time by which its clocks were ahead, also after a missed outage.
func TestHistory_CompleteUntil_AfterAClockError(t *testing.T) {
	at := time.Date(2026, 12, 21, 19, 0, 0, 0, time.UTC)
	offset := logtime.Offset(at.Add(-time.Minute).UnixNano())
	wrong := checkpoint{Index: 20, Time: at.Add(time.Hour), Offset: offset + logtime.Offset(time.Hour)}
	corrected := checkpoint{Index: 30, Time: at.Add(time.Minute), Offset: offset}
	missed := checkpoint{Index: 40, Time: at.Add(2 * time.Hour), Offset: wrong.Offset}
	for _, steps := range [][]checkpoint{{wrong, corrected}, {wrong, corrected, corrected, missed}} {
		h := &history{record: &record{Checkpoints: []checkpoint{wrong, steps[len(steps)-1]}, ClockSteps: steps}}
		if got := h.completeUntil(storedBackup{}, span{last: 20, resumes: 25}); !got.Equal(at) {
			t.Errorf("after %d steps, the log is complete until %v, want %v", len(steps)/2, got, at)
		}
	}
}

func TestRecord_DropCheckpointsBefore_KeepsTheStepInForce(t *testing.T) {
	all := []checkpoint{{Index: 5}, {Index: 6}, {Index: 20}, {Index: 21}}
	for index, dropped := range map[uint64]int{6: 0, 21: 0, 22: 2} {
		r := record{ClockSteps: all}
		r.dropCheckpointsBefore(index)
		if !reflect.DeepEqual(r.ClockSteps, all[dropped:]) {
			t.Errorf("the steps from entry %d on are %v", index, r.ClockSteps)
		}
	}
}
