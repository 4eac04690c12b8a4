//go:build !unix

package platform

import "github.com/cockroachdb/pebble/v2/vfs"

// mapSlots returns the file itself: Windows could neither delete nor replace a mapped file.
func mapSlots(file vfs.File, _ int) SlotFile { return file }
