package main

import (
	"archive/zip"
	"bytes"
	"io/fs"
	"testing"
	"time"
)

// The scripts in deploy/test check the archives for Linux. Only Windows has a zip.
func TestFolder_WriteZip(t *testing.T) {
	files := map[string][]byte{"quorate.exe": []byte("MZ"), "completion/quorate.ps1": []byte("#"), "README.md": nil}
	f := folder{"quorate_1.0.0", files, "quorate.exe", time.Date(2026, 1, 2, 3, 4, 6, 0, time.UTC)}
	var first bytes.Buffer
	for i := range 20 { // a map has another order each time
		var again bytes.Buffer
		if err := f.writeZip(&again); err != nil {
			t.Fatal(err)
		}
		if i == 0 {
			first = again
		} else if !bytes.Equal(first.Bytes(), again.Bytes()) {
			t.Fatal("two archives of the same files differ")
		}
	}
	archive, err := zip.NewReader(bytes.NewReader(first.Bytes()), int64(first.Len()))
	if err != nil {
		t.Fatal(err)
	}
	for path, want := range files {
		if got, err := fs.ReadFile(archive, f.name+"/"+path); err != nil || !bytes.Equal(got, want) {
			t.Errorf("%s: %q, %v", path, got, err)
		}
	}
	for _, file := range archive.File {
		if !file.Modified.Equal(f.time) {
			t.Errorf("%s is of %v", file.Name, file.Modified)
		}
	}
}
