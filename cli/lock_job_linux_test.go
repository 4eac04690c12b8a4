package cli_test

import (
	"testing"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/test/inmem"
	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/lease"
)

// The command of lock gets the terminal itself, so its output is not escaped.
func TestLock_OnTerminal(t *testing.T) {
	testkit.Concurrent(t)
	service := quorate.Define("locks", lease.Service)
	shown := serviceOnTerminal(t, service, "/dev/null", "lock", "report", "--ttl=1m", "--addr", mustServe(t, inmem.New(service)),
		"--", "sh", "-c", `test -t 1 && test -t 2 && printf '\033[32mok\r'`)
	if want := "\033[32mok\r"; shown != want {
		t.Errorf("the terminal shows %q, want %q", shown, want)
	}
}
