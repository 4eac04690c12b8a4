//go:build long

package main

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/quorate/quorate/examples/internal/doctest"
	"github.com/quorate/quorate/internal/test/testkit"
)

const page = "../../docs/operate/rows.md"

func TestMain(m *testing.M) { os.Exit(doctest.Main(m, service)) }

func needPrograms(t *testing.T) {
	t.Helper()
	for _, program := range []string{"sqlite3"} {
		testkit.Program(t, program)
	}
}

func TestRows_Transcripts(t *testing.T) {
	needPrograms(t)
	doctest.Run(t, service, page)
}

// A transcript lets times and long numbers differ. This test runs a copy of the page in which they must be printed exactly.
func TestRows_IntegersAndTimesSurvive(t *testing.T) {
	needPrograms(t)
	text, err := os.ReadFile(page)
	if err != nil {
		t.Fatal(err)
	}
	transcripts, checked := regexp.MustCompile("(?m)^\\$ (.*(?:sqlite3|--dry-run).*)\n((?:[^$`].*\n)+)"), 0
	exact := transcripts.ReplaceAllStringFunc(string(text), func(transcript string) string {
		parts := transcripts.FindStringSubmatch(transcript)
		command, output := parts[1], parts[2]
		if !strings.Contains(output, "9007199254740993") && !strings.Contains(output, "23:59:59.000000001") {
			return transcript
		}
		checked++
		return "$ got=$(" + command + " | tr -d ' \\n'); test \"$got\" = '" + strings.Join(strings.Fields(output), "") + "' || echo \"$got\"\n"
	})
	if checked != 2 {
		t.Fatalf("%d transcripts have an integer above 2^53 or a time with nanoseconds that has passed through SQLite", checked)
	}
	path := filepath.Join(t.TempDir(), "exact.md")
	if err := os.WriteFile(path, []byte(exact), 0o600); err != nil {
		t.Fatal(err)
	}
	doctest.Run(t, service, path)
}
