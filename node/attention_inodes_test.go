package node_test

import (
	"math"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/quorate/quorate/internal/sys/platform"
	"github.com/quorate/quorate/kv"
	"github.com/quorate/quorate/node"
)

func TestAttention_FewInodes_IsDiskLow(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := &watched{cluster: newCluster(t, 3), kind: "disk_low"}
		defer w.close()
		var used atomic.Int64
		w.startWith(func(i int, config *node.Config) {
			if i == 2 {
				platform.Of(config).Inodes = func(string) platform.Inodes { return platform.Inodes{Free: 1e6 - used.Load(), Total: 1e6} }
			}
		})
		used.Store(999_000)
		w.shows("n2", "low on inodes: 1000 of 1000000")
		used.Store(900_000)
		w.clears()
	})
}

func TestConcerns_UnknownInodes_AreNotLow(t *testing.T) {
	for free, want := range map[int64]int{-1: 0, math.MinInt64: 0, math.MaxUint32: 0, 0: 1, 5: 1} {
		member := node.Member{Name: "n1", Voter: true, Reached: true, Role: node.Leader, Usage: node.Usage{FreeInodes: free, Inodes: 5e6}}
		if got := (node.Status{Members: []node.Member{member}}).Concerns(); len(got) != want {
			t.Errorf("with %d free inodes, the list is %v", free, got)
		}
	}
}

// refusingFS creates no file.
type refusingFS struct {
	vfs.FS
	err error
}

func (r refusingFS) Create(string, vfs.DiskWriteCategory) (vfs.File, error) { return nil, r.err }

func TestRestore_NoRoomForAFile_NamesTheCause(t *testing.T) {
	for want, machine := range map[string]platform.Platform{
		"has run out of inodes": {FS: refusingFS{vfs.NewMem(), syscall.ENOSPC}, Inodes: func(string) platform.Inodes { return platform.Inodes{Total: 1000} }},
		"beyond a quota":        {FS: refusingFS{vfs.NewMem(), syscall.EDQUOT}},
	} {
		_, err := node.Restore(kv.Service, platform.With(node.Config{Dir: "data"}, machine), strings.NewReader(""))
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("the error is %v, want %q", err, want)
		}
	}
}
