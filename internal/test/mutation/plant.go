package mutation

import (
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
)

// Plant returns, for each bug, the flags with which the go command builds the module in the folder root with that
// bug alone. It writes the overlays to dir, and does not touch the source.
//
// Compiling takes far longer than linking and testing. So the bugs that only change the bodies of functions share one
// overlay, in which each has a variable that the linker can set. Every other bug has its own overlay.
func Plant(module, root, dir string, bugs []Bug) (flags [][]string, err error) {
	root, err = filepath.Abs(root)
	if err != nil {
		return nil, err
	}
	shared := sharedBuild{module: module, root: root, files: make(map[string]*sourceFile)}
	sharedOverlay := filepath.Join(dir, "shared")
	for i, bug := range bugs {
		files, err := bug.Overlay(root)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", bug.Name, err)
		}
		linkerFlags, err := shared.add(files)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", bug.Name, err)
		}
		if linkerFlags != nil {
			flags = append(flags, []string{"-overlay=" + sharedOverlay, "-ldflags=" + strings.Join(linkerFlags, " ")})
			continue
		}
		overlay := filepath.Join(dir, fmt.Sprint("bug", i))
		if err := writeOverlay(overlay, root, files); err != nil {
			return nil, err
		}
		flags = append(flags, []string{"-overlay=" + overlay})
	}
	return flags, writeOverlay(sharedOverlay, root, shared.contents())
}

// sharedBuild is the source with many bugs, none of which is active until its variables are set.
type sharedBuild struct {
	module, root string
	// files holds the files that bugs change, by their paths relative to root.
	files map[string]*sourceFile
	// variables is the number of variables in all files.
	variables int
}

// add adds a bug, given as the contents of its files, and returns the linker flags that activate it. It adds nothing
// and returns nil if the bug needs a separate build.
func (s *sharedBuild) add(contents map[string]string) (linkerFlags []string, err error) {
	changed := make(map[string]*sourceFile)
	for name, content := range contents {
		original, err := s.file(name)
		if err != nil {
			return nil, err
		}
		changed[name], err = parseSource(name, content)
		if err != nil || !original.canSwitchTo(changed[name]) {
			return nil, err
		}
	}
	// The order is fixed so that a later run finds the packages in the build cache.
	for _, name := range slices.Sorted(maps.Keys(changed)) {
		s.variables++
		variable := fmt.Sprint("plantedBug", s.variables)
		s.files[name].addSwitch(variable, changed[name])
		linkerFlags = append(linkerFlags, fmt.Sprintf("-X=%s.%s=on", path.Join(s.module, path.Dir(name)), variable))
	}
	return linkerFlags, nil
}

func (s *sharedBuild) file(name string) (*sourceFile, error) {
	if s.files[name] != nil {
		return s.files[name], nil
	}
	content, err := readText(filepath.Join(s.root, filepath.FromSlash(name)))
	if err != nil {
		return nil, err
	}
	s.files[name], err = parseSource(name, content)
	return s.files[name], err
}

func (s *sharedBuild) contents() map[string]string {
	contents := make(map[string]string)
	for name, file := range s.files {
		contents[name] = file.String()
	}
	return contents
}

// writeOverlay writes a file for the -overlay flag, and beside it the files that replace the source in root.
func writeOverlay(overlay, root string, files map[string]string) error {
	replace := make(map[string]string)
	for file, content := range files {
		planted := fmt.Sprintf("%s-%d-%s", overlay, len(replace), path.Base(file))
		if err := os.WriteFile(planted, []byte(content), 0o600); err != nil {
			return err
		}
		replace[filepath.Join(root, filepath.FromSlash(file))] = planted
	}
	content, err := json.Marshal(map[string]any{"Replace": replace})
	if err != nil {
		return err
	}
	return os.WriteFile(overlay, content, 0o600)
}
