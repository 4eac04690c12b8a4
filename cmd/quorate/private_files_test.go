//go:build long && !windows

package main

import (
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/quorate/quorate/internal/test/procs"
	"github.com/quorate/quorate/internal/test/testkit"
)

func TestRedirectedOutput_IsPrivate(t *testing.T) {
	node, backup := startEmptyNode(t), filepath.Join(t.TempDir(), "state.qbk")
	node.mustRun(t, "", "put", "color", "green")
	node.mustRun(t, "", "backup", backup)
	for _, c := range []struct {
		command, before string
		want            os.FileMode
	}{
		{"backup -", "", 0o600}, {"export -", "", 0o600}, {"export -", "more\n", 0o600}, {"backup rows " + backup, "", 0o600},
		{"rows get kv color", "", 0o600}, {"rows get kv color", "a log\n", 0o644}, {"watch --follow=false", "", 0o600},
		{"users", "", 0o600}, {"audit", "", 0o600}, {"secret", "", 0o600}, {"get color", "", 0o644},
	} {
		file, err := os.Create(filepath.Join(t.TempDir(), "out"))
		mustSucceed(t, err)
		defer file.Close()
		mustSucceed(t, file.Chmod(0o644))
		_, err = file.WriteString(c.before)
		mustSucceed(t, err)
		cmd := exec.Command("quorate", strings.Fields(c.command)...)
		cmd.Env, cmd.Stdout = append(os.Environ(), "QUORATE_ADDR="+node.addr, "QUORATE_TIMEOUT="+testkit.Timeout.String()), file
		mustSucceed(t, cmd.Run())
		info, err := file.Stat()
		mustSucceed(t, err)
		if info.Mode().Perm() != c.want {
			t.Errorf("%s after %q: the mode is %v, want %v", c.command, c.before, info.Mode(), c.want)
		}
	}
}

// Each command is stopped while it waits for a pipe: backup rows for its reader, and upgrade check for its writer.
func TestUnpackedState_IsRemoved(t *testing.T) {
	node, backup := startEmptyNode(t), filepath.Join(t.TempDir(), "state.qbk")
	node.mustRun(t, strings.Repeat("x", 1_000_000), "put", "large", "--stdin")
	node.mustRun(t, "", "backup", backup)
	temp := t.TempDir()
	left := func() []string {
		names, _ := filepath.Glob(filepath.Join(temp, "*", "state"))
		all, _ := filepath.Glob(filepath.Join(temp, "*"))
		return append(names, all...)
	}
	var log strings.Builder
	begin := func(t *testing.T, unpacksOnly bool) (*exec.Cmd, io.Closer) {
		cmd := exec.Command("quorate", "backup", "rows", backup, "--temp-dir", temp)
		if unpacksOnly {
			cmd = exec.Command("quorate", "upgrade", "check", "-", "--temp-dir", temp)
		}
		procs.KillWithParent(cmd)
		log.Reset()
		cmd.Stderr = &log
		_, err := cmd.StdinPipe()
		mustSucceed(t, err)
		out, err := cmd.StdoutPipe()
		mustSucceed(t, err)
		mustSucceed(t, cmd.Start())
		if !unpacksOnly {
			_, err = out.Read(make([]byte, 1))
			mustSucceed(t, err)
		}
		testkit.WaitFor(t, "the directory", func() error {
			if len(left()) != 2 {
				return fmt.Errorf("there are %v", left())
			}
			return nil
		})
		return cmd, out
	}
	runAnother := func(t *testing.T) {
		mustSucceed(t, exec.Command("quorate", "upgrade", "check", backup, "--temp-dir", temp).Run())
	}
	t.Run("closed pipe", func(t *testing.T) {
		cmd, out := begin(t, false)
		mustSucceed(t, out.Close())
		if err := cmd.Wait(); err == nil || log.Len() > 0 || len(left()) > 0 {
			t.Errorf("it ends with %v, says %q and leaves %v", err, &log, left())
		}
	})
	for _, sent := range []syscall.Signal{syscall.SIGHUP, syscall.SIGTERM, syscall.SIGKILL} {
		if sent == syscall.SIGHUP && signal.Ignored(sent) { // as under nohup, which the commands inherit
			continue
		}
		for _, unpacksOnly := range []bool{false, true} {
			t.Run(fmt.Sprint(sent, " ", unpacksOnly), func(t *testing.T) {
				cmd, _ := begin(t, unpacksOnly)
				if sent == syscall.SIGKILL {
					runAnother(t)
					if len(left()) != 2 {
						t.Errorf("another command has left %v of a directory in use", left())
					}
				}
				mustSucceed(t, cmd.Process.Signal(sent))
				err := cmd.Wait()
				if sent == syscall.SIGKILL {
					runAnother(t)
				}
				if err == nil || len(left()) > 0 {
					t.Errorf("it ends with %v, and %v is left", err, left())
				}
			})
		}
	}
}

func mustSucceed(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
