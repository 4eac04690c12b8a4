package main

import (
	"debug/buildinfo"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

// target is a GOOS and a GOARCH.
type target struct{ system, arch string }

// program returns the name of the program's file.
func (t target) program() string {
	if t.system == "windows" {
		return "quorate.exe"
	}
	return "quorate"
}

// build builds the program, unless it has done so before, and returns its path.
func (r *release) build(t target) (string, error) {
	path := filepath.Join(r.work, t.system+"_"+t.arch, t.program())
	_, err := output(r.goCommand(t, "build", "-trimpath", "-buildvcs=true", "-ldflags=-s -w", "-o", path, "./cmd/quorate"))
	return path, err
}

// goCommand returns a go command in the clone. No setting of the user changes what it builds.
func (r *release) goCommand(t target, args ...string) *exec.Cmd {
	cmd := exec.Command("go", args...)
	cmd.Dir = r.source
	cmd.Env = append(os.Environ(), "GOOS="+t.system, "GOARCH="+t.arch,
		"CGO_ENABLED=0", "GOFLAGS=-mod=readonly", "GOWORK=off", "GOAMD64=v1", "GOARM64=v8.0", "GOFIPS140=off", "GOEXPERIMENT=")
	return cmd
}

// pack writes the files of one target.
func (r *release) pack(t target) error {
	files, err := r.filesOf(t)
	if err != nil {
		return err
	}
	name := strings.Join([]string{"quorate", r.version, t.system, t.arch}, "_")
	path := filepath.Join(r.out, name)
	if err := os.WriteFile(path+".cdx.json", files[sbomFile], 0o644); err != nil {
		return err
	}
	contents := folder{name, files, t.program(), r.time}
	if t.system == "windows" {
		return create(path+".zip", contents.writeZip)
	}
	if err := create(path+".tar.gz", contents.writeTarGz); err != nil || t.system != "linux" {
		return err
	}
	return r.writePackages(path, t, contents)
}

// filesOf returns the files in the archive of a target, by their paths.
func (r *release) filesOf(t target) (map[string][]byte, error) {
	program, err := r.build(t)
	if err != nil {
		return nil, err
	}
	files := maps.Clone(r.common)
	if files[t.program()], err = os.ReadFile(program); err != nil {
		return nil, err
	}
	info, err := buildinfo.ReadFile(program)
	if err != nil {
		return nil, err
	}
	if files[sbomFile], err = r.sbom(info, files[t.program()]); err != nil {
		return nil, err
	}
	if files["LICENSES.txt"], err = r.licenses(t, info); err != nil {
		return nil, err
	}
	if t.system == "linux" {
		err = r.read(files, "deploy/linux/quorate.service", "deploy/linux/quorate.yaml")
	}
	return files, err
}
