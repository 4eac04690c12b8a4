package cli_test

import (
	"os"
	"runtime"
	"strings"
	"testing"

	"github.com/quorate/quorate/internal/text/textfile"
	"github.com/quorate/quorate/pki"
)

func TestFiles_OverTheLimit(t *testing.T) {
	files := []string{mustWrite(t, "large", "")}
	must(t, os.Truncate(files[0], textfile.PEMBytesMax+1))
	if runtime.GOOS != "windows" {
		files = append(files, "/dev/zero")
	}
	small := mustWrite(t, "small", "x")
	client := []string{"get", "k", "--addr", nobody(t)}
	node := []string{"config", "check", "--alone", "--http", nobody(t), "--peer", nobody(t), "--data-dir", t.TempDir()}
	for _, c := range []struct {
		args  []string
		limit string
	}{
		{append(client, "--secret-file"), "1 MiB"},
		{append(client, "--password-file"), "1 MiB"},
		{append(client, "--tls-ca"), "4 MiB"},
		{append(node, "--config"), "256 KiB"},
		{append(node, "--secret-file"), "1 MiB"},
		{append(node, "--resp-password-file"), "1 MiB"},
		{append(node, "--tls-key", small, "--tls-cert"), "4 MiB"},
		{append(node, "--tls-cert", small, "--tls-key"), "4 MiB"},
		{append(node, "--peer-cert", small, "--peer-key", small, "--peer-ca"), "4 MiB"},
	} {
		for _, file := range files {
			got := run(t, "", append(c.args, file)...)
			if got.exit == 0 || !strings.Contains(got.log, file+": the file is over the limit of "+c.limit) {
				t.Errorf("%s %s: %+v", c.args, file, got)
			}
		}
	}
}

func TestFiles_AtTheLimit(t *testing.T) {
	secret := "\n" + pki.NewSecret()
	for excess, exit := range []int{0, 1} {
		file := mustWrite(t, "secret", strings.Repeat("#", textfile.SettingsBytesMax-len(secret)+excess)+secret)
		if got := run(t, "", "ca", "--secret-file", file); got.exit != exit {
			t.Errorf("%d bytes over the limit: %+v", excess, got)
		}
	}
}

func TestConfigFile_ManyMistakes(t *testing.T) {
	got := run(t, "", "config", "check", "--config", mustWrite(t, "other.yaml", strings.Repeat("other: 1\n", 500)))
	if lines := strings.Count(got.log, "\n"); got.exit != 2 || lines != 101 || !strings.Contains(got.log, ":101: too many mistakes") {
		t.Errorf("exit code %d with %d lines", got.exit, lines)
	}
}
