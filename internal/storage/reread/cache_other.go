//go:build !linux

package reread

import "github.com/cockroachdb/pebble/v2/vfs"

// dropCached does nothing: only Linux lets a process drop the cached pages of a file that is in use.
func dropCached(vfs.File, int64, int64) {}
