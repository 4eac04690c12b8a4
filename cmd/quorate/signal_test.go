//go:build !windows

package main

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/quorate/quorate/internal/test/procs"
	"github.com/quorate/quorate/internal/test/testkit"
)

func TestServe_SIGHUP_ReopensAndReloads(t *testing.T) {
	dir, resp := t.TempDir(), testkit.FreeAddr(t)
	log, old, changing := filepath.Join(dir, "log"), filepath.Join(dir, "old"), filepath.Join(dir, "password")
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	must(os.WriteFile(old, []byte("sesame\n"), 0o600))
	must(os.WriteFile(changing, []byte("sesame\n"), 0o600))
	node := procs.Start(t, "quorate", "serve", "--alone", "--data-dir", filepath.Join(dir, "data"), "--log-file", log,
		"--http", testkit.FreeAddr(t), "--resp", resp, "--peer", testkit.FreeAddr(t), "--resp-password-file", changing)
	awaitLine := func(text string) {
		t.Helper()
		testkit.WaitFor(t, "a line with "+text, func() error {
			if content, _ := os.ReadFile(log); !strings.Contains(string(content), text) {
				return fmt.Errorf("the log is %q", content)
			}
			return nil
		})
	}
	logsIn := func(password string) bool {
		return exec.Command("quorate", "inc", "hits", "--addr", resp, "--password-file", password, "--timeout", "30s").Run() == nil
	}
	awaitLine("listening")

	must(os.Rename(log, log+".1"))
	must(os.WriteFile(changing, nil, 0o600))
	must(node.Signal(syscall.SIGHUP))
	awaitLine("reopened")
	if !logsIn(old) {
		t.Error("an empty file has replaced the password")
	}

	must(os.WriteFile(changing, []byte("simsim\n"), 0o600))
	must(node.Signal(syscall.SIGHUP))
	awaitLine("reloaded")
	if with, without := logsIn(changing), logsIn(old); !with || without {
		t.Errorf("the new password works: %v, the old one: %v", with, without)
	}

	node.MustStopCleanly()
	awaitLine("stopping")
}
