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
	Timeout                               *time.Duration `default:"1h"`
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
	quorate.Write[Elsewhere]("COMPLETION", ""),
)

func TestShadowed_Flag_IsRefusedIfAmbiguous(t *testing.T) {
	node := &fake{service: shadowed, reply: done}
	addr := mustServe(t, node)
	t.Setenv("SHADOWED_ADDR", addr)
	t.Setenv("SHADOWED_TIMEOUT", "1m")
	for line, want := range map[string]string{ // empty for a call
		"register web --timeout 30s":         "use --arg-timeout, and for the client's flag, --quorate-timeout",
		"--timeout=30s register web":         "use --arg-timeout, and for the client's flag, --quorate-timeout",
		"register --name web --id a7":        "use --arg-id, and for the client's flag, --quorate-id",
		"register web 1s --id a7":            "--arg-id",
		"register web --output json":         "--arg-output",
		"register web --addr " + addr:        "--arg-addr",
		"register web --username ann":        "--arg-username",
		"register web --timeout soon":        "use --arg-timeout, and for the client's flag, --quorate-timeout",
		"register web --output file":         "--arg-output",
		"register web --stale yes":           "",
		"register web --arg-stale yes":       "",
		"register web --quorate-stale 1s":    "unknown flag",
		"register web --id a --quorate-id b": "--arg-id",
		"register web --id a7 --escaped":     "--arg-id",
		"request --timeout 30s":              "--arg-timeout",
		"register web":                       "",
		"register web --db 1":                "",
		"register web 30s --timeout 1m":      "",
		"register web --arg-id a7 --id call": "",
		"register -- --timeout":              "",
		"register --name --timeout":          "",
		"request 30s --timeout 1m":           "",
		"register web --quorate-timeout 1m":  "",
		"--quorate-timeout 1m register -5":   "",
		"request 1s --quorate-addr " + addr:  "",
		"register web --quorate-output=json": "",
	} {
		for _, output := range []string{"", "-o json "} {
			before := len(node.seen())
			got := runOf(t, shadowed, strings.Fields(output+line)...)
			called := len(node.seen()) > before
			if want == "" && (got.exit != 0 || got.log != "" || !called) {
				t.Errorf("%s%s: %+v, want a call", output, line, got)
			}
			if want != "" && (got.exit != 2 || !strings.Contains(got.log, want) || called) {
				t.Errorf("%s%s: %+v, called is %t; want exit 2, %q and no call", output, line, got, called, want)
			}
			if output != "" && got.log != "" && !strings.Contains(line, "--output file") && !json.Valid([]byte(got.log)) {
				t.Errorf("%s%s: the errors are not one JSON object: %s", output, line, got.log)
			}
		}
	}
}

// Rename has arguments with both names of the client's flag --id.
type Rename struct{ ID, QuorateID *string }

// Apply implements quorate.Command.
func (Rename) Apply(*quorate.Tx) (string, error) { return "", nil }

func TestShadowed_ReservedFlag_SetsTheFlagOfTheClient(t *testing.T) {
	service := quorate.Define("shadowed", quorate.Write[Register]("REGISTER", ""), quorate.Write[Rename]("RENAME", ""))
	node := &fake{service: service, reply: done}
	addr := mustServe(t, node)
	t.Setenv("SHADOWED_ADDR", "invalid") // a flag wins over its variable under either name
	t.Setenv("SHADOWED_TIMEOUT", "1m")
	for line, want := range map[string]any{
		"register web --quorate-id call":                   Register{Name: "web", Timeout: new(time.Hour)},
		"register web --quorate-id call --arg-id a7":       Register{Name: "web", Timeout: new(time.Hour), ID: new("a7")},
		"rename --quorate-id a7 --quorate-quorate-id call": Rename{QuorateID: new("a7")},
	} {
		if got := runOf(t, service, append(strings.Fields(line), "--quorate-addr", addr)...); got.exit != 0 {
			t.Fatalf("%s: %+v", line, got)
		}
		if sent := node.last(t); sent.ID != "call" || !sameCall(t, service, sent, want) {
			t.Errorf("%s: sent %+v with the id %q", line, argsOf(service, sent), sent.ID)
		}
	}
}

func TestShadowed_UnknownOutcome_AdvisesTheReservedFlag(t *testing.T) {
	t.Setenv("SHADOWED_ADDR", mustServe(t, &fake{service: shadowed, reply: refusing(quorate.CodeInternal, true, "lost")}))
	t.Setenv("SHADOWED_TIMEOUT", "1m")
	if got := runOf(t, shadowed, "register", "web"); got.exit != 4 || !strings.Contains(got.log, "--quorate-id") {
		t.Errorf("%+v", got)
	}
}

func TestShadowed_Command_IsRefusedIfAmbiguous(t *testing.T) {
	for line, want := range map[string]string{ // empty if the built-in command runs
		"secret":                  "for the operation SECRET, use call-secret, and for the built-in command, quorate-secret\n",
		"help secret":             "use call-help, and for the built-in command, quorate-help\n",
		"completion bash":         "use call-completion, and for the built-in command, quorate-completion\n",
		"version x y":             "use call-version",
		"version":                 "", // the operation needs an argument
		"secret --help":           "",
		"quorate-secret":          "",
		"quorate-help secret":     "",
		"quorate-completion bash": "",
	} {
		got := runOf(t, shadowed, strings.Fields(line)...)
		if want == "" && (got.exit != 0 || got.out == "" || got.log != "") {
			t.Errorf("%s: %+v, want the built-in command", line, got)
		}
		if want != "" && (got.exit != 2 || got.out != "" || strings.Count(got.log, want) != 1) {
			t.Errorf("%s: %+v, want exit 2 and %q", line, got, want)
		}
	}
}

// Order is a query, for which the client has no call id.
type Order struct{ ID int64 }

// Read implements quorate.Query.
func (Order) Read(*quorate.View) (int64, error) { return 0, nil }

func TestShadowed_LineWithOneMeaning_CallsTheOperation(t *testing.T) {
	service := quorate.Define("shadowed", quorate.Read[Order]("STATUS", ""), quorate.Write[promote]("RECOVER", ""))
	node := &fake{service: service, reply: done}
	t.Setenv("SHADOWED_ADDR", mustServe(t, node))
	t.Setenv("SHADOWED_TIMEOUT", "1m")
	for line, id := range map[string]int64{
		"call-status --id 1": 1, "call-status --arg-id 2": 2, "status 3": 3, "status -4": -4, "status --id 5": 5, "-o json status --id=6": 6,
	} {
		if got := runOf(t, service, strings.Fields(line)...); got.exit != 0 || !sameCall(t, service, node.last(t), Order{id}) {
			t.Errorf("%s: %+v", line, got)
		}
	}
	for line, want := range map[string]string{"call-status --quorate-id 1": "unknown flag", "recover n2": "use call-recover"} {
		if got := runOf(t, service, strings.Fields(line)...); got.exit != 2 || !strings.Contains(got.log, want) {
			t.Errorf("%s: %+v, want %q", line, got, want)
		}
	}
}
