package platform

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"
	"unsafe"

	"github.com/cockroachdb/pebble/v2/vfs"
	"golang.org/x/sys/windows"
)

// Each operation fails on Pebble's file system while a file is really held, and waits on that of a node.
func TestFS_WaitsForHeldFile(t *testing.T) {
	const scanner, exclusive = windows.FILE_SHARE_READ | windows.FILE_SHARE_WRITE, 0
	closed := func(file interface{ Close() error }, err error) error {
		if err != nil {
			return err
		}
		return file.Close()
	}
	for name, tt := range map[string]struct {
		share     uint32
		operation func(fs vfs.FS) error
	}{
		"rename it":            {scanner, func(fs vfs.FS) error { return fs.Rename(`dir\held`, "new") }},
		"rename onto it":       {scanner, func(fs vfs.FS) error { return fs.Rename("other", `dir\held`) }},
		"remove it":            {scanner, func(fs vfs.FS) error { return fs.Remove(`dir\held`) }},
		"remove its directory": {scanner, func(fs vfs.FS) error { return fs.RemoveAll("dir") }},
		"create it again":      {scanner, func(fs vfs.FS) error { return closed(fs.Create(`dir\held`, "")) }},
		"lock it":              {scanner, func(fs vfs.FS) error { return closed(fs.Lock(`dir\held`)) }},
		"read it":              {exclusive, func(fs vfs.FS) error { return closed(fs.Open(`dir\held`)) }},
		"write it":             {exclusive, func(fs vfs.FS) error { return closed(fs.OpenReadWrite(`dir\held`, "")) }},
	} {
		t.Run(name, func(t *testing.T) {
			t.Chdir(t.TempDir())
			synctest.Test(t, func(t *testing.T) {
				must(t, os.Mkdir("dir", 0o700))
				must(t, os.WriteFile("other", nil, 0o600))
				held, err := windows.CreateFile(windows.StringToUTF16Ptr(`dir\held`), windows.GENERIC_READ, tt.share, nil, windows.CREATE_NEW, 0, 0)
				must(t, err)
				time.AfterFunc(100*time.Millisecond, func() { windows.CloseHandle(held) })
				defer time.Sleep(time.Second)
				if tt.operation(vfs.Default) == nil {
					t.Fatal("the holder does not hinder it")
				}
				must(t, tt.operation(Platform{}.WithDefaults().FS))
			})
		})
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// Wine takes long paths in any form, so only this test shows that Windows gets the right one.
func TestExtended(t *testing.T) {
	dir := t.TempDir()
	t.Chdir(dir)
	for path, want := range map[string]string{
		`C:\a\b`:           `\\?\C:\a\b`,
		`C:/a/../b/`:       `\\?\C:\b`,
		`data`:             `\\?\` + dir + `\data`,
		`\\host\share\a`:   `\\?\UNC\host\share\a`,
		`//host/share/a`:   `\\?\UNC\host\share\a`,
		`\\?\C:\a`:         `\\?\C:\a`,
		`\\?\UNC\host\s\a`: `\\?\UNC\host\s\a`,
	} {
		if got := extended(path); got != want {
			t.Errorf("extended(%s) = %s, want %s", path, got, want)
		}
	}
}

// The directory is private, because Wine lets a file inherit rights even if its ACL says not to.
func TestMakePrivate(t *testing.T) {
	attributes := func(acl string) *windows.SecurityAttributes {
		descriptor, err := windows.SecurityDescriptorFromString(acl)
		must(t, err)
		return &windows.SecurityAttributes{Length: uint32(unsafe.Sizeof(windows.SecurityAttributes{})), SecurityDescriptor: descriptor}
	}
	dir := filepath.Join(t.TempDir(), "dir")
	must(t, windows.CreateDirectory(windows.StringToUTF16Ptr(dir), attributes(privateACL)))
	name := filepath.Join(dir, "secret")
	handle, err := windows.CreateFile(windows.StringToUTF16Ptr(name), windows.GENERIC_WRITE, windows.FILE_SHARE_READ, attributes("D:(A;;FA;;;WD)"), windows.CREATE_NEW, 0, 0)
	must(t, err)
	stdout := os.NewFile(uintptr(handle), "/dev/stdout")
	defer stdout.Close()
	isPublic := func() bool {
		descriptor, err := windows.GetNamedSecurityInfo(name, windows.SE_FILE_OBJECT, windows.DACL_SECURITY_INFORMATION)
		must(t, err)
		return strings.Contains(descriptor.String(), ";WD)")
	}
	before := isPublic()
	MakePrivate(stdout)
	if after := isPublic(); !before || after {
		t.Errorf("everyone has rights before: %v, after: %v", before, after)
	}
}
