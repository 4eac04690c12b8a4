package lint_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/quorate/quorate/internal/test/testkit"
)

// weakSync matches the ways to ask macOS for a sync that leaves the data in the cache of the disk, and
// the option with which Pebble does without one.
var weakSync = regexp.MustCompile(`\b(syscall|unix|C)\.(?i:f(data)?sync|msync|SYS_F(DATA)?SYNC|F_BARRIERFSYNC|O_D?SYNC)\b|\bos\.O_SYNC\b|NoSyncOnClose(:| =) +true`)

// On macOS only F_FULLFSYNC makes data durable, and os.File.Sync uses it. No package of the program may sync in another way.
func TestSync_OnMacOS_IsFull(t *testing.T) {
	testkit.Long(t)
	list := exec.Command("go", "list", "-deps", "-f", "{{$p := .}}{{range .GoFiles}}{{$p.Standard}} {{$p.ImportPath}} {{$p.Dir}}/{{.}}\n{{end}}", "./cmd/quorate")
	list.Dir, list.Stderr = root, os.Stderr
	list.Env = append(os.Environ(), "GOOS=darwin", "GOARCH=arm64", "CGO_ENABLED=0")
	out, err := list.Output()
	if err != nil {
		t.Fatalf("go list: %v", err)
	}
	for line := range strings.Lines(string(out)) {
		fields := strings.SplitN(strings.TrimSpace(line), " ", 3)
		standard, pkg, path := fields[0] == "true", fields[1], filepath.Clean(fields[2])
		if standard || within(pkg, "golang.org/x/sys") {
			continue
		}
		content, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		for line := range strings.Lines(string(content)) {
			evicts := strings.Contains(line, "unix.MS_INVALIDATE") // it empties the page cache, and promises no durability
			if strings.Contains(strings.ToLower(line), "sync") && weakSync.MatchString(line) && !evicts {
				t.Errorf("%s: use File.Sync instead of: %s", path, strings.TrimSpace(line))
			}
		}
	}
}
