//go:build long

package chaos

import (
	"os"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
)

// The faults of a disk. The test writes one into the file nodeConfig.DiskFault.
const (
	diskSlow      = "slow"  // each sync takes slowSync
	diskHangs     = "hangs" // every operation
	diskReadsHang = "reads"
	diskFull      = "full" // it reports almost no free space
)

const slowSync = 3 * time.Second

// ailingDisk is the real disk, with the fault that a file names.
type ailingDisk struct {
	vfs.FS
	fault atomic.Value // a string
}

// newAilingDisk reads the file for as long as the process runs.
func newAilingDisk(file string) *ailingDisk {
	d := new(ailingDisk)
	d.FS = errorfs.Wrap(vfs.Default, errorfs.InjectorFunc(d.delay))
	d.fault.Store("")
	go func() {
		for range time.Tick(50 * time.Millisecond) {
			fault, _ := os.ReadFile(file) // no file, no fault
			d.fault.Store(string(fault))
		}
	}()
	return d
}

func (d *ailingDisk) delay(op errorfs.Op) error {
	if d.fault.Load() == diskSlow && (op.Kind == errorfs.OpFileSync || op.Kind == errorfs.OpFileSyncData) {
		time.Sleep(slowSync)
	}
	for d.fault.Load() == diskHangs || d.fault.Load() == diskReadsHang && op.Kind == errorfs.OpFileReadAt {
		time.Sleep(50 * time.Millisecond)
	}
	return nil
}

// GetDiskUsage implements vfs.FS.
func (d *ailingDisk) GetDiskUsage(path string) (vfs.DiskUsage, error) {
	usage, err := d.FS.GetDiskUsage(path)
	if d.fault.Load() == diskFull {
		usage.AvailBytes = 1 << 20
		usage.UsedBytes = usage.TotalBytes - usage.AvailBytes
	}
	return usage, err
}
