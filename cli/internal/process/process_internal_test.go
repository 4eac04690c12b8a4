package process

import (
	"runtime/debug"
	"testing"
)

func TestGoRun_RepeatsTheOptions(t *testing.T) {
	for want, settings := range map[string][]debug.BuildSetting{
		"go run example.com/tickets":                    {{Key: "GOOS", Value: "linux"}},
		"go run -tags pebblegozstd example.com/tickets": {{Key: "-tags", Value: "pebblegozstd"}},
		"go run -tags pebblegozstd -gcflags all=-dwarf=false example.com/tickets": {
			{Key: "-gcflags", Value: "all=-dwarf=false"}, {Key: "-tags", Value: "pebblegozstd"},
		},
		"go run -tags long example.com/tickets": {{Key: "-gcflags", Value: "all=-N -l"}, {Key: "-tags", Value: "long"}},
	} {
		if got := goRun(&debug.BuildInfo{Path: "example.com/tickets", Settings: settings}); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
