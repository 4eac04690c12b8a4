package client

import (
	"fmt"
	"testing"
	"time"
)

func TestAttemptTimeout_LeavesTimeForRetries(t *testing.T) {
	for _, c := range []struct {
		left    time.Duration
		attempt int
		want    time.Duration
	}{
		{10 * time.Millisecond, 0, 10 * time.Millisecond},
		{120 * time.Millisecond, 0, 120 * time.Millisecond},
		{200 * time.Millisecond, 0, 100 * time.Millisecond},
		{3 * time.Second, 0, time.Second},
		{time.Minute, 0, 2 * time.Second},
		{time.Minute, 2, 8 * time.Second},
		{30 * time.Minute, 4, 32 * time.Second},
		{30 * time.Minute, 1000, 32 * time.Second},
	} {
		t.Run(fmt.Sprint(c.left, " attempt ", c.attempt), func(t *testing.T) {
			if got := attemptTimeout(c.left, c.attempt); got != c.want {
				t.Errorf("timeout %v, want %v", got, c.want)
			}
		})
	}
}

func TestBackoff_IsBounded(t *testing.T) {
	var longest time.Duration
	for attempts := range 2000 {
		pause := retryPauses.Jittered(attempts)
		if pause < 0 || pause > retryPauses.Max || attempts <= 1 && pause > retryPauses.Min {
			t.Fatalf("the pause after %d attempts is %v", attempts, pause)
		}
		longest = max(longest, pause)
	}
	if longest < retryPauses.Max/2 {
		t.Errorf("the longest pause is %v", longest)
	}
}
