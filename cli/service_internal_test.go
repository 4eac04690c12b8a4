package cli

import (
	"fmt"
	"log/slog"
	"strings"
	"testing"

	"github.com/quorate/quorate/cli/internal/failure"
	"github.com/quorate/quorate/kv"
)

// eventTypes has a letter for each event.
type eventTypes struct{ strings.Builder }

func (e *eventTypes) Info(uint32, string) error    { return e.WriteByte('I') }
func (e *eventTypes) Warning(uint32, string) error { return e.WriteByte('W') }
func (e *eventTypes) Error(uint32, string) error   { return e.WriteByte('E') }

func TestEventWriter_KeepsLevels(t *testing.T) {
	var types eventTypes
	w := eventWriter{&types}
	for _, log := range []*slog.Logger{slog.New(slog.NewTextHandler(w, nil)), slog.New(slog.NewJSONHandler(w, nil))} {
		log.Info("level=ERROR", "level", "ERROR")
		log.Warn("slow")
		log.Error("broken")
	}
	fmt.Fprintln(w, "--http is missing")
	if got := types.String(); got != "IWEIWEE" {
		t.Errorf("the events are %s", got)
	}
}

func TestService_RefusesWhatCannotRun(t *testing.T) {
	for line, want := range map[string]string{
		"install":                                  "put the node's command",
		"install dev":                              "put the node's command",
		"install serve --data-dri d":               "unknown flag: --data-dri",
		"install serve --election-timeout soon":    "must be a duration",
		"install serve --data-dir my data":         `unexpected argument "data"`,
		`install --service-name a\b serve --alone`: "--service-name is",
	} {
		var log strings.Builder
		exit := Run(t.Context(), kv.Service, strings.Fields("service "+line), nil, &log, &log)
		if exit != failure.ExitUsage || !strings.Contains(log.String(), want) {
			t.Errorf("service %s: exit code %d: %s", line, exit, &log)
		}
	}
}

func TestServiceInstall_RefusesSettingsOfTheShell(t *testing.T) {
	t.Setenv("QUORATE_BACKUP_TO", "backups")
	t.Setenv("QUORATE_ADDR", "a:7301") // not for serve
	for _, c := range []struct {
		serve               string
		systemWide, refused bool
	}{
		{serve: "serve --data-dir d", refused: true},
		{serve: "serve --config quorate.yaml", refused: true}, // the variable wins over the file
		{serve: "serve --data-dir d", systemWide: true},
		{serve: "serve --backup-to other"},
	} {
		err := wholeProgram(kv.Service).refuseShellVariables(strings.Fields(c.serve), func(string) bool { return c.systemWide })
		if (err != nil) != c.refused || c.refused && !strings.Contains(err.Error(), "QUORATE_BACKUP_TO") {
			t.Errorf("%+v: %v", c, err)
		}
	}
}
