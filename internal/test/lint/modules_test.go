package lint_test

import (
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var requirement = regexp.MustCompile(`(?m)^(?:\t|require )(\S+) (v\S+)`)

// ownVersions is the dependencies of which a module needs another version than the root, because another dependency requires it.
var ownVersions = map[string]string{
	"examples/etcd/check": "github.com/prometheus/common", // for Kubernetes
	"examples/routers":    "github.com/mattn/go-isatty",   // for the gzip of gin
	"tools":               "go.yaml.in/yaml/v4",           // for actionlint; the module compiles nothing of Quorate
}

// Another version of a dependency compiles everything above it again, and tests Quorate with a version that users do not get.
func TestModules_HaveTheVersionsOfTheRoot(t *testing.T) {
	want := requirements(t, ".")
	for _, folder := range otherModules(t) {
		for dependency, version := range requirements(t, folder) {
			if want[dependency] != "" && version != want[dependency] && !slices.Contains(strings.Fields(ownVersions[folder]), dependency) {
				t.Errorf("%s requires %s %s, and the root %s", folder, dependency, version, want[dependency])
			}
		}
	}
}

// The quick steps check only the root module.
func TestModules_HaveASlowStep(t *testing.T) {
	steps, err := os.ReadFile(filepath.Join(root, ".ci", "steps"))
	if err != nil {
		t.Fatal(err)
	}
	for _, folder := range otherModules(t) {
		if !regexp.MustCompile(`(?m)^ +check_module ` + regexp.QuoteMeta(folder) + `\s`).Match(steps) {
			t.Errorf("no step in .ci/steps calls check_module %s", folder)
		}
	}
}

// otherModules returns the folders of the modules below the root.
func otherModules(t *testing.T) (folders []string) {
	t.Helper()
	err := fs.WalkDir(os.DirFS(root), ".", func(name string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case entry.IsDir() && (entry.Name() == ".git" || entry.Name() == "node_modules"):
			return fs.SkipDir
		case strings.HasSuffix(name, "/go.mod"):
			folders = append(folders, path.Dir(name))
		}
		return nil
	})
	if err != nil || len(folders) == 0 {
		t.Fatalf("found no module: %v", err)
	}
	return folders
}

// requirements returns the versions that the module in a folder requires, by module path.
func requirements(t *testing.T, folder string) map[string]string {
	t.Helper()
	content, err := os.ReadFile(filepath.Join(root, folder, "go.mod"))
	if err != nil {
		t.Fatal(err)
	}
	versions := make(map[string]string)
	for _, match := range requirement.FindAllStringSubmatch(string(content), -1) {
		versions[match[1]] = match[2]
	}
	if len(versions) == 0 {
		t.Fatalf("found no requirement in %s/go.mod", folder)
	}
	return versions
}
