package cli_test

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate"
)

// Register has optional arguments with the names of the client's flags.
type Register struct {
	Name                                  string
	Timeout                               time.Duration `default:"1h"`
	ID, Addr, Output, Stale, Username, DB *string
}

// Apply implements quorate.Command.
func (Register) Apply(*quorate.Tx) (string, error) { return "", nil }

// Request requires such an argument.
type Request struct{ Timeout time.Duration }

// Apply implements quorate.Command.
func (Request) Apply(*quorate.Tx) (string, error) { return "", nil }

var shadowed = quorate.Define("shadowed",
	quorate.Write[Register]("REGISTER", ""), quorate.Write[Request]("REQUEST", ""),
	quorate.Write[Nothing]("SECRET", ""), quorate.Read[Status]("VERSION", ""), quorate.Read[Again]("HELP", ""),
)

func TestShadowed_Argument_IsNamed(t *testing.T) {
	t.Setenv("SHADOWED_ADDR", mustServe(t, &fake{service: shadowed, reply: done}))
	t.Setenv("SHADOWED_TIMEOUT", "1m")
	for _, c := range []struct {
		line string
		exit int
		want string // empty for no message
	}{
		{"register web --timeout 30s", 0, "use --arg-timeout (SHADOWED_TIMEOUT sets"},
		{"--timeout=30s register web", 0, "--arg-timeout"},
		{"register --name web --id a7", 0, "--arg-id"},
		{"register web --output json --id a7", 0, "--arg-output"},
		{"register web --addr 10.0.0.9", 2, "--arg-addr"},
		{"register web --timeout soon", 2, "--arg-timeout"},
		{"register web --output file", 2, "--arg-output"},
		{"register web --stale yes", 2, "--arg-stale"},
		{"register web --id a7 --addr " + nobody(t) + " --timeout 50ms", 4, "--arg-id"},
		{"request --timeout 30s", 2, "--arg-timeout"},
		{"register web", 0, ""},
		{"register web --db 1", 0, ""},
		{"register web 30s --timeout 1m", 0, ""},
		{"register web --arg-id a7 --id call", 0, ""},
		{"register -- --timeout", 0, ""},
		{"request 30s --timeout 1m", 0, ""},
	} {
		for _, output := range []string{"", "-o json "} {
			got := runOf(t, shadowed, strings.Fields(output+c.line)...)
			if got.exit != c.exit || !strings.Contains(got.log, c.want) || c.want == "" && got.log != "" {
				t.Errorf("%s%s: %+v, want exit %d and %q", output, c.line, got, c.exit, c.want)
			}
			if output != "" && got.log != "" && !strings.Contains(c.line, "--output file") && !json.Valid([]byte(got.log)) {
				t.Errorf("%s%s: the errors are not one JSON object: %s", output, c.line, got.log)
			}
		}
	}
}

func TestShadowed_Operation_IsNamed(t *testing.T) {
	for _, c := range []struct {
		line string
		exit int
		want string // empty for no message
	}{
		{"secret", 0, "warning: secret is a built-in command: for the operation SECRET, use call-secret (quorate-secret is"},
		{"help secret", 0, "use call-help\n"},
		{"version x", 2, "use call-version"},
		{"version -5", 2, "use call-version"},
		{"version --of x", 2, "use call-version"},
		{"version x y", 2, "use call-version"},
		{"version", 0, ""}, // the operation needs an argument
		{"secret --help", 0, ""},
		{"quorate-secret", 0, ""},
	} {
		got := runOf(t, shadowed, strings.Fields(c.line)...)
		if got.exit != c.exit || c.exit == 0 && got.out == "" || c.want == "" && got.log != "" || c.want != "" && strings.Count(got.log, c.want) != 1 {
			t.Errorf("%s: %+v, want exit %d and %q", c.line, got, c.exit, c.want)
		}
	}
}
