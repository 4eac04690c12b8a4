package main

import (
	"os"
	"path/filepath"
	"regexp"
	"testing"
)

// listing matches a code block after a comment that names its file.
var listing = regexp.MustCompile("(?s)<!-- examples/tickets/(\\S+) -->\n```\\w+\n(.*?)```")

// The page shows each program in full. The tests in e2e run the files.
func TestLanguages_PageShowsThePrograms(t *testing.T) {
	page, err := os.ReadFile("../../docs/build/languages.md")
	if err != nil {
		t.Fatal(err)
	}
	shown := make(map[string]string)
	for _, match := range listing.FindAllStringSubmatch(string(page), -1) {
		shown[match[1]] = match[2]
	}
	files, err := filepath.Glob("clients/*/[Tt]ake*")
	if err != nil || len(files) == 0 || len(files) != len(shown) {
		t.Fatalf("the page shows %d programs, and the files are %q: %v", len(shown), files, err)
	}
	for _, file := range files {
		program, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		if shown[filepath.ToSlash(file)] != string(program) {
			t.Errorf("the listing in docs/build/languages.md differs from %s", file)
		}
	}
}
