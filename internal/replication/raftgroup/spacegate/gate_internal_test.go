package spacegate

import (
	"io"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate/internal/test/seeds"
)

var roomyDisk = Allowance{Share: 1 << 30, Disk: 1 << 30, Spare: 1 << 30, Step: 1 << 20}

// offerSnapshot reports whether a gate admits a snapshot, whose installation then has a result.
func offerSnapshot(gate *Gate, result error) (admitted bool) {
	_, _ = gate.ReceiveSnapshot(nil, nil, func(io.Reader) ([]byte, error) {
		admitted = true
		return nil, result
	})
	return admitted
}

// Snapshots and measurements come in any order, and no snapshot fills the disk.
func TestGate_DiskWithRoom_AdmitsSnapshots(t *testing.T) {
	random := seeds.Random(t)
	for range 2000 {
		gate := &Gate{Changed: func() {}}
		var history []any
		for range random.IntN(8) {
			if random.IntN(2) == 0 {
				result := []error{nil, nil, io.ErrUnexpectedEOF}[random.IntN(3)]
				offerSnapshot(gate, result)
				history = append(history, "snapshot", result)
				continue
			}
			a := roomyDisk
			a.Aside, a.Shrinks, a.Spare = random.IntN(3) == 0, random.IntN(2) == 0, a.Spare*random.Int64N(3)
			gate.Set(a)
			history = append(history, a)
		}
		if gate.Set(roomyDisk) || !offerSnapshot(gate, nil) {
			t.Fatalf("a disk with room counts as full after %+v", history)
		}
	}
}

func TestGate_SnapshotFillsTheDisk_NextNeedsSpaceOrTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		gate, disk := &Gate{Changed: func() {}}, roomyDisk
		gate.Set(disk)
		offerSnapshot(gate, ErrNoSpace)
		for _, remedy := range []func(){func() { disk.Spare += 2 * disk.Step }, func() { time.Sleep(snapshotRetry) }} {
			if !gate.Set(disk) || offerSnapshot(gate, ErrNoSpace) {
				t.Fatal("the snapshot is tried again although nothing has changed")
			}
			remedy()
			if gate.Set(disk) || !offerSnapshot(gate, ErrNoSpace) {
				t.Fatal("the snapshot is not tried again")
			}
		}
	})
}
