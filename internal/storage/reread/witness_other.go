//go:build !darwin && !windows

package reread

import "github.com/cockroachdb/pebble/v2/vfs"

// readUncached does nothing. On Linux, read has already bypassed the cache.
func readUncached(vfs.FS, string) error { return nil }
