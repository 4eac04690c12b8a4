package migrate_test

import (
	"math/rand/v2"
	"path"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/quorate/quorate/internal/test/memnet"
	"github.com/quorate/quorate/internal/test/testkit"
)

// beforeWrites returns a disk that calls fn before each operation that changes it, and fails that with the result.
func beforeWrites(disk vfs.FS, fn func(errorfs.Op) error) vfs.FS {
	return errorfs.Wrap(disk, errorfs.InjectorFunc(func(op errorfs.Op) error {
		if op.Kind.ReadOrWrite() != errorfs.OpIsWrite {
			return nil
		}
		return fn(op)
	}))
}

// image returns the disk after kill -9, or after a power failure.
func image(disk *vfs.MemFS, killed bool) *vfs.MemFS {
	if killed {
		return disk.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: 100, RNG: rand.New(rand.NewPCG(0, 0))})
	}
	return disk.CrashClone(vfs.CrashCloneCfg{})
}

// expectResumed checks a disk on which a migration of the shop was interrupted.
func expectResumed(t *testing.T, disk vfs.FS, old map[string]string) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		a := openArchive(t, "shop")
		if n, err := tryStart(t, shop, memnet.New(), disk); err == nil {
			a.expectAnswers(t, n)
			check(t, n.Close(t.Context()))
		} else if !strings.Contains(err.Error(), "migrate --data-dir data") {
			t.Errorf("start: %v", err)
		}
		a.expectAnswers(t, start(t, shop, memnet.New(), migrated(t, shop, disk)))
		sameFiles(t, disk, "data/92da7ba", old)
		if _, err := disk.Stat("data/migrating"); err == nil {
			t.Error("the staging directory is left")
		}
	})
}

// Until the migration commits, the old files are only read, so smaller sizes leave out steps before that.
func TestDirectory_Crash(t *testing.T) {
	disk := openArchive(t, "shop").disk(t, "killed")
	old := files(t, disk, dataDir)
	var mu sync.Mutex
	var images []*vfs.MemFS
	steps, commits := 0, false
	migrated(t, shop, beforeWrites(disk, func(op errorfs.Op) error {
		mu.Lock()
		defer mu.Unlock()
		steps++
		commits = commits || path.Base(op.Path) == "marker"
		switch {
		case testkit.Soaking(), testkit.Size(false, true) && commits:
			images = append(images, image(disk, true), image(disk, false))
		case commits && op.Kind == errorfs.OpRename, steps%testkit.Size(100, 2) == 0:
			images = append(images, image(disk, len(images)%3 != 0))
		}
		return nil
	}))
	t.Logf("%d images of %d steps", len(images), steps)
	for _, disk := range append(images, image(disk, false)) {
		expectResumed(t, disk, old)
	}
}

func TestDirectory_FullDisk(t *testing.T) {
	a := openArchive(t, "shop")
	for room := int64(0); ; room += testkit.Size[int64](70, 3, 1) {
		disk := a.disk(t, "killed")
		old := files(t, disk, dataDir)
		var steps atomic.Int64
		_, err := run(t, shop, beforeWrites(disk, func(op errorfs.Op) error {
			if frees := op.Kind == errorfs.OpRemove || op.Kind == errorfs.OpRemoveAll || op.Kind == errorfs.OpFileClose; frees || steps.Add(1) <= room {
				return nil
			}
			return syscall.ENOSPC
		}))
		if err == nil {
			return
		}
		if !strings.Contains(err.Error(), syscall.ENOSPC.Error()) {
			t.Errorf("after %d steps: %v", room, err)
		}
		expectResumed(t, image(disk, true), old) // by another process
	}
}
