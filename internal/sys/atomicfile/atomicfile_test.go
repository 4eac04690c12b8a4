package atomicfile_test

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/quorate/quorate/internal/sys/atomicfile"
)

// A file that cannot be completed does not replace the one that is there.
func TestWrite(t *testing.T) {
	name := filepath.Join(t.TempDir(), "state.qbk")
	write := func(text string, err error) error {
		return atomicfile.Write(name, func(w io.Writer) error {
			_, failed := io.WriteString(w, text)
			return errors.Join(failed, err)
		})
	}
	if err := write("old", nil); err != nil {
		t.Fatal(err)
	}
	if err := write("new", errors.New("the node stops")); err == nil || !strings.Contains(err.Error(), "the node stops") {
		t.Error(err)
	}
	content, err := os.ReadFile(name)
	if string(content) != "old" || err != nil {
		t.Errorf("the file has %q (%v)", content, err)
	}
	if files, _ := filepath.Glob(name + "*"); len(files) != 1 {
		t.Errorf("there are %q", files)
	}
}

func TestWrite_FollowsALinkOnlyToARegularFile(t *testing.T) {
	link := filepath.Join(t.TempDir(), "latest.qbk")
	if err := os.Symlink("state.qbk", link); err != nil {
		t.Skipf("this account cannot create links: %v", err)
	}
	err := atomicfile.Write(link, func(io.Writer) error { return nil })
	if target, _ := os.Readlink(link); err == nil || !strings.Contains(err.Error(), "not a regular file") || target != "state.qbk" {
		t.Errorf("got %v, and the link leads to %q", err, target)
	}
	file := filepath.Join(filepath.Dir(link), "state.qbk")
	if err := os.WriteFile(file, []byte("old"), 0o600); err != nil {
		t.Fatal(err)
	}
	err = atomicfile.Write(link, func(w io.Writer) error {
		_, err := io.WriteString(w, "new")
		return err
	})
	content, _ := os.ReadFile(file)
	if target, _ := os.Readlink(link); err != nil || string(content) != "new" || target != "state.qbk" {
		t.Errorf("got %v; the link leads to %q, which has %q", err, target, content)
	}
}
