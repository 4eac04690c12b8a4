package reread_test

import (
	"bytes"
	"errors"
	"io"
	"io/fs"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"syscall"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/quorate/quorate/internal/storage/reread"
	"github.com/quorate/quorate/internal/test/testkit"
)

func TestMain(m *testing.M) { testkit.Main(m) }

// mustCreate creates a file of random bytes and returns them.
func mustCreate(t *testing.T, disk vfs.FS, path string, size int) []byte {
	t.Helper()
	content := make([]byte, size)
	_, _ = rand.NewChaCha8([32]byte{}).Read(content)
	file, err := disk.Create(path, vfs.WriteCategoryUnspecified)
	if err != nil {
		t.Fatal(err)
	}
	_, err = file.Write(bytes.Clone(content))
	if err := errors.Join(err, file.Close()); err != nil {
		t.Fatal(err)
	}
	return content
}

func TestMatches(t *testing.T) {
	for path, disk := range map[string]vfs.FS{"file": vfs.NewMem(), filepath.Join(t.TempDir(), "file"): vfs.Default} {
		if _, err := reread.Matches(disk, path, nil); !errors.Is(err, fs.ErrNotExist) {
			t.Errorf("%s is missing, but the error is %v", path, err)
		}
		content := mustCreate(t, disk, path, 300<<10)
		changed := bytes.Clone(content)
		changed[len(changed)-1]++
		for i, want := range [][]byte{content, changed, content[:100], append(bytes.Clone(content), 0), nil} {
			if same, err := reread.Matches(disk, path, want); same != (i == 0) || err != nil {
				t.Errorf("%s, case %d: Matches = %v, %v", path, i, same, err)
			}
		}
	}
}

func TestReader_IsPacedAndHoldsNothingMeanwhile(t *testing.T) {
	disk := vfs.NewMem()
	content := mustCreate(t, disk, "file", 700<<10)
	var held bool
	var paced []int
	r := &reread.Reader{
		FS: disk, Path: "file", Bytes: 600 << 10,
		Hold: func() (func(), error) { held = true; return func() { held = false }, nil },
		Pace: func(bytes int) error {
			if paced = append(paced, bytes>>10); held {
				t.Error("the file is held during the pause")
			}
			return nil
		},
	}
	got, err := io.ReadAll(io.NewSectionReader(r, 0, 1<<20))
	if err != nil || !bytes.Equal(got, content[:r.Bytes]) || !slices.Equal(paced, []int{256, 256, 88}) {
		t.Errorf("read %d bytes in chunks of %v KiB: %v", len(got), paced, err)
	}
}

func TestClassify_TellsTheFileFromTheDisk(t *testing.T) {
	isRead := func(op errorfs.Op) bool { return op.Kind == errorfs.OpFileReadAt || op.Kind == errorfs.OpFileRead }
	inFile := func(op errorfs.Op, _ int) bool { return isRead(op) && op.Path == "file" }
	const errorCRC = syscall.Errno(23) // of Windows
	for name, c := range map[string]struct {
		fails              func(op errorfs.Op, earlier int) bool
		with               error
		failed, unreadable bool
	}{
		"one read":       {func(op errorfs.Op, earlier int) bool { return isRead(op) && earlier == 0 }, syscall.EIO, false, false},
		"the file":       {inFile, syscall.EIO, true, true},
		"another code":   {inFile, errorCRC, true, true},
		"lack of memory": {inFile, syscall.ENOMEM, true, false},
		"a stale handle": {inFile, syscall.ESTALE, true, false},
		"a timeout":      {inFile, syscall.ETIMEDOUT, true, false},
		"no connection":  {inFile, syscall.ENOTCONN, true, false},
		"try again":      {inFile, syscall.EAGAIN, true, false},
		"one control":    {func(op errorfs.Op, _ int) bool { return isRead(op) && op.Path != "second" }, syscall.EIO, true, true},
		"the disk":       {func(op errorfs.Op, _ int) bool { return isRead(op) }, syscall.EIO, true, false},
		"opening":        {func(op errorfs.Op, _ int) bool { return op.Kind == errorfs.OpOpen && op.Path == "file" }, syscall.EIO, true, false},
	} {
		for use, read := range map[string]func(vfs.FS) error{
			"Reader": func(disk vfs.FS) error {
				r := &reread.Reader{FS: disk, Path: "file", Bytes: 10, Hold: func() (func(), error) { return func() {}, nil }}
				_, err := r.ReadAt(make([]byte, 10), 0)
				return err
			},
			"Read": func(disk vfs.FS) error {
				file, err := disk.Open("file")
				if err != nil {
					return err
				}
				_, err = io.ReadAll(file)
				return errors.Join(err, file.Close())
			},
		} {
			disk, failures := vfs.NewMem(), 0
			for _, path := range []string{"file", "first", "second"} {
				mustCreate(t, disk, path, 10)
			}
			faulty := errorfs.Wrap(disk, errorfs.InjectorFunc(func(op errorfs.Op) error {
				if !c.fails(op, failures) {
					return nil
				}
				failures++
				return c.with
			}))
			err := read(reread.Classify(faulty, "file", "first", "second"))
			if errors.Is(err, c.with) != (c.failed && !c.unreadable) || errors.Is(err, reread.ErrUnreadable) != c.unreadable || !c.failed && err != nil {
				t.Errorf("%s fails for %s: the error is %v", name, use, err)
			}
		}
	}
}
