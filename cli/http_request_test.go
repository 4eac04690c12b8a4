package cli_test

import (
	"strings"
	"testing"
)

func TestHTTPAddr_HTTPSWithoutTLS_IsRefused(t *testing.T) {
	for _, line := range httpCommands {
		got := run(t, "", append(strings.Fields(line), "--addr", nobody(t), "--http-addr", "https://"+nobody(t))...)
		if got.exit != 2 || !strings.Contains(got.log, "needs TLS") {
			t.Errorf("%s: %+v", line, got)
		}
	}
}
