//go:build unix

package pki_test

import (
	"bytes"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/internal/text/textfile"
	"github.com/quorate/quorate/pki"
)

func TestSecret_ReplacedByTheWrongFile_StaysInUse(t *testing.T) {
	file := filepath.Join(t.TempDir(), "secret")
	large := []byte(pki.NewSecret() + "\n" + strings.Repeat("#", textfile.SettingsBytesMax))
	for _, c := range []struct {
		create func() error
		logged string
	}{
		{func() error { return os.WriteFile(file, large, 0o600) }, "over the limit of 1 MiB"},
		{func() error { return os.Symlink("/dev/zero", file) }, "no longer a regular file"},
		{func() error { return syscall.Mkfifo(file, 0o600) }, "no longer a regular file"},
	} {
		var log testkit.Buffer
		must(t, os.WriteFile(file, []byte(zeros), 0o600))
		secret, err := pki.OpenSecret(file, slog.New(slog.NewTextHandler(&log, nil)))
		must(t, err)
		before := secret.CA()
		must(t, os.Remove(file))
		must(t, c.create())
		if !bytes.Equal(secret.CA(), before) || !strings.Contains(log.String(), c.logged) {
			t.Errorf("want the old secret and %q: %s", c.logged, &log)
		}
		must(t, os.Remove(file))
	}
}
