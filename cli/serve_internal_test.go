package cli

import (
	"testing"
	"time"
)

func TestAloneWait_HostName_IsLonger(t *testing.T) {
	for addr, seconds := range map[string]time.Duration{
		"127.0.0.1:7302": 3, "localhost:7302": 3, "[fe80::1%eth0]:7302": 3, ":7302": 3, "n1:7302": 6,
	} {
		if got := aloneWait(addr); got != seconds*time.Second {
			t.Errorf("%s: %v, want %d s", addr, got, seconds)
		}
	}
}
