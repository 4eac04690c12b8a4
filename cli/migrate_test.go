package cli_test

import (
	"archive/zip"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestMigrate(t *testing.T) {
	archive, err := zip.OpenReader("../migrate/testdata/three.zip")
	if err != nil {
		t.Fatal(err)
	}
	defer archive.Close()
	old, err := fs.Sub(archive, "behind")
	dir := t.TempDir()
	if err == nil {
		err = os.CopyFS(dir, old)
	}
	if err != nil {
		t.Fatal(err)
	}
	config := mustWrite(t, "quorate.yaml", "peer: n0:7302\ndata-dir: '"+dir+"'\n")
	kept := "the old data is in " + filepath.Join(dir, "92da7ba") + ", and can be deleted"
	for _, c := range []struct {
		args []string
		exit int
		want string
	}{
		{nil, 2, "--data-dir is missing; it can also be set with QUORATE_DATA_DIR"},
		{[]string{"--data-dir", filepath.Join(dir, "other")}, 1, "there is no such directory"},
		{[]string{"--data-dir", dir, "--rename-counters", "a="}, 1, `the counters "a" cannot be renamed`},
		{[]string{"--config", config}, 0, "start all as before\n" + kept},
		{[]string{"--data-dir", dir}, 0, dir + " needs no migration\n" + kept},
	} {
		got := run(t, "", append([]string{"migrate"}, c.args...)...)
		if got.exit != c.exit || !strings.Contains(got.out+got.log, c.want) {
			t.Errorf("migrate %v: %+v; want exit %d and %q", c.args, got, c.exit, c.want)
		}
	}
}
