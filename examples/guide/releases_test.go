//go:build long

package main

import (
	"os"
	"strings"
	"testing"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/examples/guide/queue"
	migrated "github.com/quorate/quorate/examples/guide/v2/queue"
	"github.com/quorate/quorate/examples/internal/doctest"
	"github.com/quorate/quorate/internal/bridge"
)

// The first service of the tutorial is in a package main, which cannot be imported. This is a copy.

// Take hands out the next ticket of a queue.
type Take struct{ Queue string }

var next = quorate.NewCounters[string]("next")

// Apply implements quorate.Command.
func (t Take) Apply(tx *quorate.Tx) (int64, error) { return next.Add(tx, t.Queue, 1), nil }

var service = quorate.Define("tickets", next, quorate.Write[Take]("TAKE", "Take a ticket."))

// releases is the services that a reader of the guide builds, in order, and the listings with which they begin.
var releases = []struct {
	file    string
	service *quorate.Service
}{
	{"examples/tickets/main.go", service},
	{"examples/guide/queue/queue.go", queue.Service},
	{"examples/guide/v2/queue/queue.go", migrated.Service},
}

// releaseOf returns the service of a listing, or else that of the program.
func releaseOf(file string) *quorate.Service {
	for _, r := range releases {
		if r.file == file {
			return r.service
		}
	}
	return queue.Service
}

// The transcripts run from top to bottom, each with the program that the reader has built by then, and dev keeps its
// data directory. The last one exports all rows.
func TestGuide_Transcripts(t *testing.T) {
	var files []string
	for _, r := range releases {
		files = append(files, r.file)
	}
	doctest.RunPages(t, service.Name(), []string{guide, root + "/docs/build/migrations.md"}, files...)
}

func TestGuide_EachReleaseMayFollowTheLast(t *testing.T) {
	for i, r := range releases[1:] {
		for _, err := range bridge.Service(releases[i].service).Schema().Changes(bridge.Service(r.service).Schema()) {
			t.Errorf("%s: %v", r.file, err)
		}
	}
}

func TestGuide_CopyOfTheFirstRelease(t *testing.T) {
	original, err := os.ReadFile(root + "/" + releases[0].file)
	if err != nil {
		t.Fatal(err)
	}
	copied, err := os.ReadFile("releases_test.go")
	if err != nil {
		t.Fatal(err)
	}
	_, afterImports, _ := strings.Cut(string(original), "\n)\n")
	declarations, _, found := strings.Cut(afterImports, "func main()")
	if !found || !strings.Contains(string(copied), declarations) {
		t.Errorf("this file must contain the declarations of %s:\n%s", releases[0].file, declarations)
	}
}
