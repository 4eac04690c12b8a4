package main

import (
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"runtime/debug"
	"strings"
)

const sbomFile = "sbom.cdx.json"

// component is a part of the program, in the format CycloneDX 1.6.
type component struct {
	Type    string `json:"type"`
	Name    string `json:"name"`
	Version string `json:"version"`
	PURL    string `json:"purl"`
	Hashes  []hash `json:"hashes,omitempty"`
}

type hash struct {
	Algorithm string `json:"alg"`
	Content   string `json:"content"`
}

func module(kind, path, version string) component {
	return component{Type: kind, Name: path, Version: version, PURL: "pkg:golang/" + path + "@" + strings.ReplaceAll(version, "+", "%2B")}
}

// sbom lists what the linker has put into a program: go.mod also names modules that only tests need.
func (r *release) sbom(info *debug.BuildInfo, program []byte) ([]byte, error) {
	charts, err := r.uplot()
	if err != nil {
		return nil, err
	}
	main := module("application", info.Main.Path, info.Main.Version)
	main.Hashes = []hash{{"SHA-256", fmt.Sprintf("%x", sha256.Sum256(program))}}
	parts := []component{module("library", "stdlib", strings.TrimPrefix(info.GoVersion, "go")), charts}
	for _, dep := range info.Deps {
		parts = append(parts, module("library", dep.Path, dep.Version))
	}
	return json.MarshalIndent(map[string]any{
		"bomFormat": "CycloneDX", "specVersion": "1.6", "version": 1,
		"metadata":   map[string]any{"timestamp": setting(info, "vcs.time"), "component": main},
		"components": parts,
	}, "", "  ")
}

// uplotDir has the one part of the program that is no Go module: the dashboard draws its charts with it.
const uplotDir = "web/ui/uplot"

func (r *release) uplot() (component, error) {
	script, err := os.ReadFile(filepath.Join(r.source, uplotDir, "uPlot.iife.min.js"))
	if err != nil {
		return component{}, err
	}
	version := regexp.MustCompile(`uPlot \(v([0-9.]+)\)`).FindSubmatch(script)
	if version == nil {
		return component{}, errors.New("the script of uPlot names no version")
	}
	return component{Type: "library", Name: "uplot", Version: string(version[1]), PURL: "pkg:npm/uplot@" + string(version[1])}, nil
}

// setting returns a setting of the build, or "".
func setting(info *debug.BuildInfo, key string) string {
	for _, s := range info.Settings {
		if s.Key == key {
			return s.Value
		}
	}
	return ""
}

var licenseFile = regexp.MustCompile(`(?i)^(licen[cs]e|copying|notice)([-.](txt|md|mit|apache|bsd))?$`)

// licenses returns the licences of the program and of all its parts, most of which demand that they
// accompany it. That of golang.org/x/sys is also that of Go.
func (r *release) licenses(t target, info *debug.BuildInfo) ([]byte, error) {
	args := []string{"list", "-m", "-f", "{{.Path}} {{.Dir}}", info.Main.Path}
	for _, dep := range info.Deps {
		args = append(args, dep.Path)
	}
	modules, err := output(r.goCommand(t, args...))
	if err != nil {
		return nil, err
	}
	var all bytes.Buffer
	for line := range strings.Lines(string(modules) + "uplot " + filepath.Join(r.source, uplotDir)) {
		name, dir, _ := strings.Cut(strings.TrimSpace(line), " ")
		if err := appendLicenses(&all, name, os.DirFS(dir)); err != nil {
			return nil, err
		}
	}
	return all.Bytes(), nil
}

func appendLicenses(all *bytes.Buffer, name string, dir fs.FS) error {
	files, err := fs.ReadDir(dir, ".")
	if err != nil {
		return err
	}
	before := all.Len()
	for _, file := range files {
		if !licenseFile.MatchString(file.Name()) {
			continue
		}
		text, err := fs.ReadFile(dir, file.Name())
		if err != nil {
			return err
		}
		fmt.Fprintf(all, "==== %s: %s\n\n%s\n\n", name, file.Name(), bytes.TrimSpace(text))
	}
	if all.Len() == before {
		return fmt.Errorf("%s has no licence file", name)
	}
	return nil
}
