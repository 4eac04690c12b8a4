package storage

import (
	"crypto/sha256"
	"fmt"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// The sizes need no files, one level of files, and two.
func TestDigestSet_FindsTheDuplicate(t *testing.T) {
	const limit = 16
	digest := func(i int) KeyDigest {
		sum := sha256.Sum256(fmt.Append(nil, i))
		return KeyDigest(sum[:])
	}
	for _, size := range []int{5, 100, 900} {
		for _, last := range []int{0, size / 2, size - 1, size} {
			set := DigestSet{scratch: Scratch{vfs.NewMem(), "scratch"}, limit: limit}
			add := func(i int) {
				if err := set.Add(digest(i)); err != nil || len(set.recent) > limit {
					t.Fatalf("%d digests in memory: %v", len(set.recent), err)
				}
			}
			for i := range size {
				add(i)
			}
			add(last)
			twice, err := set.Duplicate(t.Context())
			if err != nil || (twice != nil) != (last < size) || twice != nil && *twice != digest(last) {
				t.Errorf("%d after %d digests: found %x, %v", last, size, twice, err)
			}
		}
	}
}

// reportingFS reports a fixed usage.
type reportingFS struct {
	vfs.FS
	usage vfs.DiskUsage
}

func (f reportingFS) GetDiskUsage(string) (vfs.DiskUsage, error) { return f.usage, nil }

func TestDigestSet_LeavesTheReserveOfTheDisk(t *testing.T) {
	for spare, fits := range map[uint64]bool{15: false, 16: true} {
		disk := reportingFS{vfs.NewMem(), vfs.DiskUsage{TotalBytes: 1 << 40, AvailBytes: reserveMax + spare}}
		set := DigestSet{scratch: Scratch{disk, "scratch"}, limit: 1}
		if err := set.Add(KeyDigest{}); (err == nil) != fits {
			t.Errorf("with %d bytes beside the reserve: %v", spare, err)
		}
	}
}
