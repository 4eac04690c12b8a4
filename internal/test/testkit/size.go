package testkit

import (
	"runtime/debug"
	"slices"
	"strings"
	"sync"
	"testing"
)

// buildTags returns the build tags of the test binary. Constants in files with build constraints
// would make the go command compile every test again for each size.
var buildTags = sync.OnceValue(func() []string { return strings.Split(buildSetting("-tags"), ",") })

// buildSetting returns the value of a flag with which the test binary was built, or "".
func buildSetting(flag string) string {
	info, ok := debug.ReadBuildInfo()
	if !ok {
		panic("testkit: the test binary has no build information, so the size of its tests is unknown")
	}
	for _, setting := range info.Settings {
		if setting.Key == flag {
			return setting.Value
		}
	}
	return ""
}

// Size returns the value for the size of this run, which the build tags select:
//
//	go test                    small: for each edit
//	go test -tags=long         full: for each change, in CI
//	go test -tags=long,soak    soak, or full if no such value is given: minutes for one test
//
// A test makes the same checks in each size, on fewer or more cases.
func Size[T any](small, full T, soak ...T) T {
	switch {
	case len(soak) > 0 && slices.Contains(buildTags(), "soak"):
		return soak[0]
	case slices.Contains(buildTags(), "long") || slices.Contains(buildTags(), "soak"):
		return full
	default:
		return small
	}
}

// Long skips a test that has no small size, unless the build tag long is set. If that applies to
// all tests of a package, constrain its files with the tag instead: that saves the link.
func Long(t testing.TB) {
	t.Helper()
	if Size(true, false) {
		t.Skip("runs with -tags=long")
	}
}

// Sequential marks a costly test that makes one call at a time, in which the race detector has little
// to find. With the detector it runs only if the build tag long is set.
func Sequential(t testing.TB) {
	t.Helper()
	if Racing() {
		Long(t)
	}
}

// Concurrent marks a costly test in which the race detector has much to find. It runs with the
// detector, or if the build tag long is set.
func Concurrent(t testing.TB) {
	t.Helper()
	if !Racing() {
		Long(t)
	}
}

// Racing reports whether the race detector is on.
func Racing() bool { return buildSetting("-race") == "true" }

// Soaking reports whether this run has the soak size.
func Soaking() bool { return Size(false, false, true) }
