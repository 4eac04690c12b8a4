package main

import (
	"fmt"
	"io/fs"
	"path"
	"regexp"
	"strings"
)

var (
	// codePattern matches the code blocks and spans of a page, in which f[T](x) is not a link.
	codePattern = regexp.MustCompile("(?ms)^ *```.*?^ *```|`[^`]*`")
	linkPattern = regexp.MustCompile(`\]\(([^)\s]+)\)`)
)

// readManual adds the documentation to files, under its paths in the source. It also adds every file and folder that
// an added page links to, such as the examples, so that no relative link is dead in an archive.
func readManual(source fs.FS, files map[string][]byte) error {
	for _, root := range []string{"README.md", "CHANGELOG.md", "CONTRIBUTING.md", "LICENSE", "docs"} {
		if err := readLinked(source, root, files); err != nil {
			return err
		}
	}
	return nil
}

// readLinked adds a file or a folder, and the targets of the links in its pages.
func readLinked(source fs.FS, root string, files map[string][]byte) error {
	return fs.WalkDir(source, root, func(name string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if entry.Name() == "node_modules" { // only a working tree has these folders
			return fs.SkipDir
		}
		if _, added := files[name]; added || entry.IsDir() {
			return nil
		}
		content, err := fs.ReadFile(source, name)
		if err != nil {
			return err
		}
		files[name] = content
		if path.Ext(name) != ".md" {
			return nil
		}
		for _, target := range linksOf(name, content) {
			if err := readLinked(source, target, files); err != nil {
				return fmt.Errorf("follow a link in %s: %w", name, err)
			}
		}
		return nil
	})
}

// linksOf returns the files and folders that a page links to, as paths from the root of the source.
func linksOf(page string, content []byte) (targets []string) {
	prose := codePattern.ReplaceAllString(string(content), "")
	for _, link := range linkPattern.FindAllStringSubmatch(prose, -1) {
		target, _, _ := strings.Cut(link[1], "#")
		if isURL := strings.Contains(target, ":"); target != "" && !isURL {
			targets = append(targets, path.Join(path.Dir(page), target))
		}
	}
	return targets
}
