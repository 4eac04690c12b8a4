//go:build !linux

package loadgen

import "time"

// timer sleeps as precisely as the runtime does.
type timer struct{}

func newTimer() timer { return timer{} }

// Sleep waits for d.
func (timer) Sleep(d time.Duration) { time.Sleep(d) }

func (timer) Close() {}
