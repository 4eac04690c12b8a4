package usercode

import (
	"reflect"
	"runtime/pprof"
	"slices"
	"strings"
	"sync"
	"time"
)

const (
	// stackBytesMax bounds the stacks in one line of the log.
	stackBytesMax = 16 << 10
	// stacksPerSecond bounds the stacks that are logged for one operation. Finding one takes a profile of all goroutines.
	stacksPerSecond = 4
)

// stacksWith returns the stacks whose labels or functions contain marker. Unlike runtime.Stack, a profile does not stop the
// process while it is taken, and reads only the top of an endless recursion.
func stacksWith(marker string) []string {
	var profile strings.Builder
	_ = pprof.Lookup("goroutine").WriteTo(&profile, 1) // writing to memory does not fail
	return slices.DeleteFunc(strings.Split(profile.String(), "\n\n"), func(stack string) bool { return !strings.Contains(stack, marker) })
}

// stackOf returns stacksWith for the log. Goroutines that user code has started inherit its label, and come last.
func stackOf(marker string) string {
	thisPackage := reflect.TypeFor[Guard]().PkgPath() + "."
	var own, started string
	for _, stack := range stacksWith(marker) {
		_, frames, _ := strings.Cut(stack, "\n#") // after the raw addresses
		if strings.Contains(frames, thisPackage) {
			own += "#" + frames + "\n\n"
		} else {
			started += "#" + frames + "\n\n"
		}
	}
	all := own + started
	return all[:min(len(all), stackBytesMax)]
}

// rateLimit allows stacksPerSecond events for each operation. The zero value is ready.
type rateLimit struct {
	// mu guards the fields below.
	mu     sync.Mutex
	since  time.Time
	counts map[string]int
}

func (l *rateLimit) allow(operation string) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if time.Since(l.since) >= time.Second {
		l.since = time.Now()
		l.counts = make(map[string]int)
	}
	l.counts[operation]++
	return l.counts[operation] <= stacksPerSecond
}
