package cli

import (
	"context"
	"fmt"
	"io"
	"strings"
	"testing"

	"github.com/quorate/quorate/kv"
)

func TestServe_VerifyFlags(t *testing.T) {
	for args, want := range map[string]string{
		"": "2m0s 2097152 false",
		"--verify-interval 1h --verify-rate 8MiB --no-repair": "1h0m0s 8388608 true",
		"--verify-interval 0":   "-1ns 2097152 false",
		"--verify-interval -1s": "must not be negative",
		"--verify-rate 0":       "must be positive",
	} {
		var got string
		cmd := newProgram(kv.Service, "quorate", nil, io.Discard, io.Discard).serveWith(func(s *serverFlags, _ context.Context) error {
			got = fmt.Sprint(s.config.VerifyInterval, s.config.VerifyBytesPerSecond, s.config.NoRepair)
			return nil
		})
		cmd.SetArgs(append([]string{"--alone"}, strings.Fields(args)...))
		cmd.SilenceErrors, cmd.SilenceUsage = true, true
		if err := cmd.ExecuteContext(t.Context()); err != nil {
			got = err.Error()
		}
		if !strings.Contains(got, want) {
			t.Errorf("%q: %s, want %s", args, got, want)
		}
	}
}
