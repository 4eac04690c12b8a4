package lint_test

import (
	"fmt"
	"io/fs"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
)

var (
	fencePattern   = regexp.MustCompile("(?ms)^ *```.*?^ *```")
	spanPattern    = regexp.MustCompile("`[^`]*`")
	linkPattern    = regexp.MustCompile(`\]\(([^)\s]+)\)`)
	headingPattern = regexp.MustCompile(`(?m)^#+ (.*)$`)
	// punctuationPattern matches what GitHub omits from the anchor of a heading.
	punctuationPattern = regexp.MustCompile(`[^\pL\pN _-]`)
	// mentionPattern matches the path of a page in source code, alerts and other files.
	mentionPattern = regexp.MustCompile(`\bdocs/[\w/.-]+\.md(#[\w-]+)?`)
	textTypes      = strings.Fields(".md .go .js .json .yaml .yml .service .sh")
)

// anchorsOf returns the anchors of a page's headings, as GitHub generates them.
func anchorsOf(page string) (anchors []string) {
	seen := make(map[string]int)
	for _, heading := range headingPattern.FindAllStringSubmatch(fencePattern.ReplaceAllString(page, ""), -1) {
		text := linkPattern.ReplaceAllString(heading[1], "")
		anchor := strings.ReplaceAll(punctuationPattern.ReplaceAllString(strings.ToLower(text), ""), " ", "-")
		repeats := seen[anchor]
		seen[anchor]++
		if repeats > 0 {
			anchor = fmt.Sprintf("%s-%d", anchor, repeats)
		}
		anchors = append(anchors, anchor)
	}
	return anchors
}

// linksOf returns the local targets that a file refers to, as paths from the root.
func linksOf(name, content string) (targets []string) {
	if path.Ext(name) != ".md" {
		return mentionPattern.FindAllString(content, -1)
	}
	prose := spanPattern.ReplaceAllString(fencePattern.ReplaceAllString(content, ""), "")
	for _, link := range linkPattern.FindAllStringSubmatch(prose, -1) {
		switch target := link[1]; {
		case strings.Contains(target, ":"): // a URL
		case strings.HasPrefix(target, "#"):
			targets = append(targets, name+target)
		default:
			targets = append(targets, path.Join(path.Dir(name), target))
		}
	}
	return targets
}

func resolves(tree fs.FS, target string) bool {
	name, anchor, hasAnchor := strings.Cut(target, "#")
	if !hasAnchor {
		_, err := fs.Stat(tree, name)
		return err == nil
	}
	page, err := fs.ReadFile(tree, name)
	return err == nil && slices.Contains(anchorsOf(string(page)), anchor)
}

// deadLinks returns the links to files or headings that do not exist.
func deadLinks(t *testing.T, tree fs.FS) (dead []string) {
	t.Helper()
	err := fs.WalkDir(tree, ".", func(name string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case entry.IsDir() && (name == ".git" || name == "dist" || entry.Name() == "node_modules"):
			return fs.SkipDir
		case entry.IsDir() || !slices.Contains(textTypes, path.Ext(name)) && path.Dir(name) != ".ci":
			return nil
		}
		content, err := fs.ReadFile(tree, name)
		if path.Ext(name) != ".md" && !strings.Contains(string(content), "docs/") {
			return err
		}
		for _, target := range linksOf(name, string(content)) {
			if !resolves(tree, target) {
				dead = append(dead, name+": "+target)
			}
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return dead
}

func TestLinks_NoneIsDead(t *testing.T) {
	for _, link := range deadLinks(t, os.DirFS(root)) {
		t.Error("dead link in", link)
	}
}

func TestLinks_FindWhatIsPlanted(t *testing.T) {
	const folder = "docs" // keeps the planted paths out of this file's own links
	got := deadLinks(t, fstest.MapFS{
		folder + "/a.md": {Data: []byte("# One `two`, three\n[a](#one-two-three) [b](#gone) [c](../main.go) [d](gone.md) `f[T](x)`\n")},
		"rules.yaml":     {Data: []byte("runbook_url: https://example.com/" + folder + "/a.md#gone\n")},
		"main.go":        {Data: []byte("// " + folder + "/a.md#one-two-three, " + folder + "/b.md\n")},
	})
	want := []string{folder + "/a.md: " + folder + "/a.md#gone", folder + "/a.md: " + folder + "/gone.md", "main.go: " + folder + "/b.md", "rules.yaml: " + folder + "/a.md#gone"}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestIndex_ListsEveryPage(t *testing.T) {
	const index = "docs/README.md"
	tree := os.DirFS(root)
	content, err := fs.ReadFile(tree, index)
	if err != nil {
		t.Fatal(err)
	}
	links := append(linksOf(index, string(content)), index)
	for _, pattern := range []string{"docs/*.md", "docs/*/*.md"} {
		pages, _ := fs.Glob(tree, pattern)
		for _, page := range pages {
			if !slices.Contains(links, page) {
				t.Errorf("%s does not link to %s", index, page)
			}
		}
	}
}
