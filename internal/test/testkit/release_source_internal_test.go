package testkit

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// writeModules writes a go.mod with the given content to a new folder and to a folder below it.
func writeModules(t *testing.T, content string) (dir string) {
	t.Helper()
	t.Setenv("GOPROXY", "off") // a failing test must not download the version either
	dir = t.TempDir()
	for _, folder := range []string{dir, filepath.Join(dir, "example")} {
		if err := os.MkdirAll(folder, 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(filepath.Join(folder, "go.mod"), []byte(content), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

func wantRefused(t *testing.T, err error) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), "not an approved dependency") {
		t.Errorf("got %v, want a refusal of raft v1.8.0", err)
	}
}

func TestUseApprovedRaft_EachRelease(t *testing.T) {
	ForReleases(t, 0, func(t *testing.T, r Release) {
		released, _ := r.File(t, "go.mod")
		dir := writeModules(t, released)
		if err := useApprovedRaft(dir); err != nil {
			t.Fatal(err)
		}
		for _, file := range []string{"go.mod", "example/go.mod"} {
			content, err := os.ReadFile(filepath.Join(dir, file))
			if err != nil || !strings.Contains(string(content), "github.com/hashicorp/raft v1.7.3\n") {
				t.Errorf("%s does not require raft v1.7.3: %v\n%s", file, err, content)
			}
		}
	})
}

func TestUseApprovedRaft_RefusesAReplacement(t *testing.T) {
	dir := writeModules(t, "module old\n\nreplace github.com/hashicorp/raft => github.com/hashicorp/raft v1.8.0\n")
	wantRefused(t, useApprovedRaft(dir))
}

func TestBuildIn_RefusesUnapprovedRaft(t *testing.T) {
	dir := writeModules(t, "module old\n\nrequire (\n\tgithub.com/hashicorp/raft v1.8.0 // indirect\n)\n")
	wantRefused(t, buildIn(dir, ".", filepath.Join(dir, "program")))
}

func TestModules_NameNoUnapprovedRaft(t *testing.T) {
	if err := refuseUnapprovedRaft("../../.."); err != nil {
		t.Error(err)
	}
}
