// Command release builds the release files from the commit that is checked out: an archive and an SBOM
// for each target, a deb and an rpm for Linux, and the checksums of all files.
//
//	go -C deploy/release run . -out ../../dist linux/amd64 windows/arm64
//
// With -tags it only creates the git tags of the releases so far.
//
// The same commit, tags and version of Go give the same bytes. So the program is built in a fresh clone, each
// file has the time of the commit, and nothing names the machine or its user.
package main

import (
	"bytes"
	"crypto/sha256"
	"debug/buildinfo"
	"flag"
	"fmt"
	"log"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"time"
)

const allTargets = "linux/amd64 linux/arm64 darwin/amd64 darwin/arm64 windows/amd64 windows/arm64"

func main() {
	log.SetFlags(0)
	out := flag.String("out", "", "output folder, which must not exist yet")
	tags := flag.Bool("tags", false, "only create the git tags of the releases in "+releaseTable)
	flag.Parse()
	if *tags {
		if err := createTags("."); err != nil {
			log.Fatal(err)
		}
		return
	}
	targets := flag.Args()
	if len(targets) == 0 {
		targets = strings.Fields(allTargets)
	}
	if *out == "" {
		log.Fatal("usage: release -out FOLDER [OS/ARCH...], or release -tags")
	}
	if err := run(*out, targets); err != nil {
		log.Fatal(err)
	}
}

// release is what the targets have in common.
type release struct {
	out     string    // folder for the results
	work    string    // temporary folder
	source  string    // a clone of the commit
	version string    // the tag, or a pseudo-version of Go, without the v
	time    time.Time // of the commit
	// common is the files of each archive, by their paths in it.
	common map[string][]byte
}

func run(out string, targets []string) (err error) {
	r := &release{}
	if r.out, err = filepath.Abs(out); err != nil {
		return err
	}
	if err := os.Mkdir(r.out, 0o755); err != nil {
		return err
	}
	if r.work, err = os.MkdirTemp("", "quorate-release-"); err != nil {
		return err
	}
	defer os.RemoveAll(r.work)
	if err := r.clone(); err != nil {
		return err
	}
	if err := r.describe(); err != nil {
		return err
	}
	for _, name := range targets {
		system, arch, _ := strings.Cut(name, "/")
		if err := r.pack(target{system, arch}); err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
	}
	return r.writeChecksums()
}

// clone copies the commit with the tags, from which the go command derives the version. The copy gets the tags of
// all releases, even if the repository lacks them.
func (r *release) clone() error {
	top, err := git(".", "rev-parse", "--show-toplevel")
	if err != nil {
		return err
	}
	if changes, _ := git(top, "status", "--porcelain", "--untracked-files=no"); changes != "" {
		log.Print("uncommitted changes are not part of the release")
	}
	r.source = filepath.Join(r.work, "source")
	if _, err := git(top, "clone", "--quiet", "--shared", top, r.source); err != nil {
		return err
	}
	if shallow, err := git(r.source, "rev-parse", "--is-shallow-repository"); shallow != "false" {
		return err // it lacks the commits of the releases
	}
	return createTags(r.source)
}

// describe builds the program for this machine, and asks it for its version, man page and completions.
func (r *release) describe() error {
	program, err := r.build(target{runtime.GOOS, runtime.GOARCH})
	if err != nil {
		return err
	}
	info, err := buildinfo.ReadFile(program)
	if err != nil {
		return err
	}
	r.version = strings.TrimPrefix(info.Main.Version, "v")
	if r.time, err = time.Parse(time.RFC3339, setting(info, "vcs.time")); err != nil {
		return fmt.Errorf("read the commit time from the program's build information: %w", err)
	}
	r.common = make(map[string][]byte)
	for name, args := range map[string][]string{
		manPage:                   {"man"},
		"completion/quorate.bash": {"completion", "bash"},
		"completion/quorate.fish": {"completion", "fish"},
		"completion/quorate.ps1":  {"completion", "powershell"},
		"completion/quorate.zsh":  {"completion", "zsh"},
	} {
		cmd := exec.Command(program, args...)
		cmd.Args[0] = "quorate" // its texts have the name under which it runs
		if r.common[name], err = output(cmd); err != nil {
			return err
		}
	}
	r.common[manPage] = gzipped(r.common[manPage])
	return readManual(os.DirFS(r.source), r.common)
}

const manPage = "quorate.1.gz"

// read adds files of the commit, under their base names.
func (r *release) read(files map[string][]byte, paths ...string) (err error) {
	for _, path := range paths {
		if files[filepath.Base(path)], err = os.ReadFile(filepath.Join(r.source, path)); err != nil {
			return err
		}
	}
	return nil
}

// writeChecksums writes SHA256SUMS, in the format of sha256sum, and prints it.
func (r *release) writeChecksums() error {
	files, err := os.ReadDir(r.out)
	if err != nil {
		return err
	}
	var sums bytes.Buffer
	for _, file := range files {
		content, err := os.ReadFile(filepath.Join(r.out, file.Name()))
		if err != nil {
			return err
		}
		fmt.Fprintf(&sums, "%x  %s\n", sha256.Sum256(content), file.Name())
	}
	fmt.Print(sums.String())
	return os.WriteFile(filepath.Join(r.out, "SHA256SUMS"), sums.Bytes(), 0o644)
}

// output runs a command and returns its standard output.
func output(cmd *exec.Cmd) ([]byte, error) {
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("%s: %w\n%s", cmd, err, &stderr)
	}
	return out, nil
}
