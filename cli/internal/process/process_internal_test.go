package process

import (
	"runtime/debug"
	"testing"
)

func TestGoRun_RepeatsTheTags(t *testing.T) {
	for want, settings := range map[string][]debug.BuildSetting{
		"go run example.com/tickets":                    {{Key: "GOOS", Value: "linux"}},
		"go run -tags pebblegozstd example.com/tickets": {{Key: "-tags", Value: "pebblegozstd"}},
	} {
		if got := goRun(&debug.BuildInfo{Path: "example.com/tickets", Settings: settings}); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
