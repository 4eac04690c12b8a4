//go:build !linux && !darwin

package share

// limitUnsent does nothing: the system has no such option.
func limitUnsent(uintptr) { _ = unsentBytesMax }
