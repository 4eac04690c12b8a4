package main

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// listing matches a code block after a comment that names its file.
var listing = regexp.MustCompile("(?s)<!-- examples/tickets/(\\S+) -->\n```\\w+\n(.*?)```")

// The page links to each program, and each of its listings is a whole program. The tests in e2e run the files.
func TestLanguages_PageShowsThePrograms(t *testing.T) {
	page, err := os.ReadFile("../../docs/build/languages.md")
	if err != nil {
		t.Fatal(err)
	}
	files, err := filepath.Glob("clients/*/[Tt]ake*")
	if err != nil || len(files) == 0 {
		t.Fatalf("found no programs: %v", err)
	}
	for _, file := range files {
		if !strings.Contains(string(page), "](../../examples/tickets/"+filepath.ToSlash(file)+")") {
			t.Errorf("docs/build/languages.md has no link to %s", file)
		}
	}
	listings := listing.FindAllStringSubmatch(string(page), -1)
	if len(listings) == 0 {
		t.Fatal("docs/build/languages.md shows no program")
	}
	for _, match := range listings {
		file, shown := match[1], match[2]
		program, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		if shown != string(program) {
			t.Errorf("the listing in docs/build/languages.md differs from %s", file)
		}
	}
}
