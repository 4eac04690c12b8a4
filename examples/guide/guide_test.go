//go:build long

package main

import (
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/quorate/quorate/cli"
	"github.com/quorate/quorate/examples/internal/doctest"
	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/kv/redis"
)

const (
	root  = "../.."
	guide = root + "/docs/tutorial.md"
)

// TestMain lets the test binary act as quorate, too.
func TestMain(m *testing.M) {
	if filepath.Base(os.Args[0]) == "quorate" {
		cli.Main(redis.Service, cli.Redis(redis.Table()))
	}
	os.Exit(doctest.Main(m, releaseOf(os.Getenv(doctest.ReleaseVariable))))
}

func TestOperations_Transcripts(t *testing.T) {
	testkit.Long(t)
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	for _, page := range []string{"cluster.md", "layouts.md"} {
		t.Run(page, func(t *testing.T) { doctest.RunProgram(t, "quorate", self, root+"/docs/operate/"+page) })
	}
}

func TestGuide_Listings(t *testing.T) { doctest.CheckListings(t, root, guide) }

func TestReadme_Listings(t *testing.T) { doctest.CheckListings(t, root, root+"/README.md") }

func TestManual_Listings(t *testing.T) {
	for _, page := range []string{
		"build/testing.md", "build/changes.md", "build/new-field.md", "build/split-field.md", "build/split-table.md", "build/change-key.md",
		"build/migrations.md", "build/embedding.md", "build/protocols.md", "releases/stored-data.md",
	} {
		doctest.CheckListings(t, root, root+"/docs/"+page)
	}
}

// counters lists the programs in bench/counter in the order of the columns of the table.
var counters = []string{"etcd", "dragonboat", "hashicorp", "quorate"}

func TestGuide_LineCounts(t *testing.T) {
	content, err := os.ReadFile(root + "/docs/when.md")
	if err != nil {
		t.Fatal(err)
	}
	row := regexp.MustCompile(`(?m)^\| lines of code \|(.*)\|$`).FindStringSubmatch(string(content))
	if row == nil {
		t.Fatal("docs/when.md has no table row \"lines of code\"")
	}
	columns := strings.Split(row[1], "|")
	if len(columns) != len(counters) {
		t.Fatalf("the row has %d columns, want %d", len(columns), len(counters))
	}
	for i, name := range counters {
		want := strconv.Itoa(doctest.CodeLines(t, root+"/bench/counter/"+name+"/main.go"))
		if got := strings.Trim(columns[i], " *"); got != want {
			t.Errorf("%s: docs/when.md says %s lines, want %s", name, got, want)
		}
	}
}

// linesMax limits the length of an example, with comments and without tests.
const linesMax = 150

func TestExamples_Length(t *testing.T) {
	names := []string{"tickets", "bank", "idgen", "locks", "reference"}
	for _, name := range names {
		files, err := filepath.Glob(filepath.Join("..", name, "*.go"))
		if err != nil || len(files) == 0 {
			t.Fatalf("no files in %s: %v", name, err)
		}
		lines := 0
		for _, file := range files {
			content, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			if !strings.HasSuffix(file, "_test.go") {
				lines += strings.Count(string(content), "\n")
			}
		}
		if lines == 0 || lines > linesMax {
			t.Errorf("%s has %d lines, want at most %d", name, lines, linesMax)
		}
	}
}
