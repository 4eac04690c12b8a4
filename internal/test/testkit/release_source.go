package testkit

import (
	"archive/zip"
	"bytes"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
)

// unapprovedRaft matches the version of hashicorp/raft that v0.1.0 and v0.2.0 require. Nothing may download it.
var unapprovedRaft = regexp.MustCompile(`github\.com/hashicorp/raft"?\s+"?v1\.8\.0\b`)

// ExtractRelease writes the source of a release to a folder. Every test and script that builds or loads a release gets
// it here. The source differs from the commit in one way: a module that requires hashicorp/raft v1.8.0 requires v1.7.3
// instead, with the go-metrics that this version needs.
func ExtractRelease(commit, dir string) error {
	archive, err := git("archive", "--format=zip", commit)
	if err != nil {
		return err
	}
	files, err := zip.NewReader(bytes.NewReader(archive), int64(len(archive)))
	if err != nil {
		return err
	}
	if err := os.CopyFS(dir, files); err != nil {
		return err
	}
	if err := useApprovedRaft(dir); err != nil {
		return err
	}
	// This completes go.mod and go.sum for the changed requirements.
	return goIn(dir, "list", "-mod=mod", "-buildvcs=false", "-deps", "./...")
}

// useApprovedRaft edits the modules below dir. It downloads nothing.
func useApprovedRaft(dir string) error {
	files, err := namingUnapprovedRaft(dir)
	if err != nil {
		return err
	}
	for _, file := range files {
		err := goIn(filepath.Dir(file), "mod", "edit",
			"-require=github.com/hashicorp/raft@v1.7.3", "-require=github.com/hashicorp/go-metrics@v0.5.4")
		if err != nil {
			return err
		}
	}
	return refuseUnapprovedRaft(dir)
}

// refuseUnapprovedRaft returns an error if building a module below dir could download hashicorp/raft v1.8.0.
func refuseUnapprovedRaft(dir string) error {
	files, err := namingUnapprovedRaft(dir)
	if len(files) > 0 {
		return fmt.Errorf("%s names hashicorp/raft v1.8.0, which is not an approved dependency: require v1.7.3", files[0])
	}
	return err
}

// namingUnapprovedRaft returns the go.mod files below dir that name hashicorp/raft v1.8.0.
func namingUnapprovedRaft(dir string) (files []string, err error) {
	err = filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case entry.Name() == ".git" && entry.IsDir():
			return fs.SkipDir
		case entry.Name() != "go.mod":
			return nil
		}
		content, err := os.ReadFile(path)
		if unapprovedRaft.Match(content) {
			files = append(files, path)
		}
		return err
	})
	return files, err
}

// goIn runs the go command on the module of a release.
func goIn(source string, args ...string) error {
	cmd := exec.Command("go", args...)
	// GOFLAGS may name another go.mod, or an overlay, for the tree under test.
	cmd.Dir, cmd.Env = source, append(os.Environ(), "CGO_ENABLED=0", "GOWORK=off", "GOFLAGS=")
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w\n%s", cmd, err, out)
	}
	return nil
}
