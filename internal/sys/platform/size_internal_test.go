package platform

import (
	"errors"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
)

type sizelessFS struct{ vfs.FS }

func (sizelessFS) GetDiskUsage(string) (vfs.DiskUsage, error) { return vfs.DiskUsage{}, nil }

func TestGetDiskUsage_ZeroIsUnknown(t *testing.T) {
	if _, err := (privateFS{sizelessFS{}}).GetDiskUsage("data"); !errors.Is(err, vfs.ErrUnsupported) {
		t.Errorf("the error is %v", err)
	}
}
