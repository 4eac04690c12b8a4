//go:build unix

package main

import (
	"context"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"
)

// programVariable makes the test binary run the example instead of the tests.
const programVariable = "REFERENCE_RUN_MAIN"

func TestMain(m *testing.M) {
	if os.Getenv(programVariable) != "" {
		main()
		return
	}
	m.Run()
}

// startProgram runs the example until it has stored a value. It is killed after a minute.
func startProgram(t *testing.T, dir string) (program *exec.Cmd, log *strings.Builder) {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	t.Cleanup(cancel)
	addr, log := freeAddresses(t, 1)[0], new(strings.Builder)
	program = exec.CommandContext(ctx, os.Args[0], "-http", addr, "-peer", "127.0.0.1:0", "-data", dir)
	program.Env = append(os.Environ(), programVariable+"=1")
	program.Stderr = log
	if err := program.Start(); err != nil {
		t.Fatal(err)
	}
	for ; ctx.Err() == nil; time.Sleep(20 * time.Millisecond) {
		response, err := http.Post("http://"+addr+"/inc", "application/json", strings.NewReader(`{"key":1}`))
		if err == nil && response.Body.Close() == nil && response.StatusCode == http.StatusOK {
			return program, log
		}
	}
	t.Fatalf("the program does not serve: %v\n%s", program.Wait(), log)
	return nil, nil
}

func TestProgram_SIGTERM_StopsCleanly(t *testing.T) {
	program, log := startProgram(t, t.TempDir())
	if err := program.Process.Signal(syscall.SIGTERM); err != nil {
		t.Fatal(err)
	}
	if err := program.Wait(); err != nil || strings.Contains(log.String(), "closed network connection") {
		t.Errorf("got %v, want a clean exit\n%s", err, log)
	}
}

func TestProgram_NodeFails_ExitsWithTheCause(t *testing.T) {
	dir := t.TempDir()
	program, log := startProgram(t, dir)
	if err := os.Remove(filepath.Join(dir, "node.json")); err != nil {
		t.Fatal(err)
	}
	err := program.Wait()
	_, reported, _ := strings.Cut(log.String(), "the node stopped")
	if program.ProcessState.ExitCode() != 1 || !strings.Contains(reported, "node.json was removed") {
		t.Errorf("got %v, want exit code 1 and the cause\n%s", err, log)
	}
}
