package cli_test

import (
	"encoding/json"
	"log/slog"
	"math/big"
	"net/netip"
	"strings"
	"testing"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/test/inmem"
)

// Route has arguments with marshaling methods, and returns them.
type Route struct {
	Addr   netip.Addr
	Level  slog.Level
	Token  string `json:"-" quorate:"store"`
	Weight big.Int
	Meta   json.RawMessage
}

// Read implements quorate.Query.
func (r Route) Read(*quorate.View) (Route, error) {
	r.Token = "s3cret"
	return r, nil
}

func TestOperation_OwnTypes(t *testing.T) {
	service := quorate.Define("routes", quorate.Read[Route]("ROUTE", "Return the arguments."))
	addr := mustServe(t, inmem.New(service))
	const want = `{"addr":"::1","level":"WARN","weight":100000000000000000001,"meta":{"a":1}}` + "\n"
	route := func(level string) result {
		return runService(t.Context(), t, service, `{"a":1}`, "route", "::1", level, "100000000000000000001", "--stdin=meta", "--addr", addr, "--timeout", "1h")
	}
	if got := route("WARN"); got.out != want {
		t.Errorf("%+v, want %s", got, want)
	}
	if got := route("4"); got.exit != 2 || !strings.Contains(got.log, "unknown name") {
		t.Errorf("a level that its unmarshaler refuses: %+v", got)
	}
	help := runService(t.Context(), t, service, "", "route", "--help").out
	for _, want := range []string{"--level string", "--weight value", "--meta json", "route addr INFO 0 "} {
		if !strings.Contains(help, want) || strings.Contains(help, "--token") {
			t.Errorf("the help lacks %q, or has the hidden field:\n%s", want, help)
		}
	}
}
