//go:build unix

package main

import (
	"errors"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/quorate/quorate/internal/test/procs"
	"github.com/quorate/quorate/internal/test/testkit"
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

// startProgram runs the example, and waits until it has stored a value.
func startProgram(t *testing.T, dir string) *procs.Child {
	ctx, addr := testkit.Context(t), testkit.FreeAddr(t)
	program := procs.New(t, os.Args[0], "-http", addr, "-peer", "127.0.0.1:0", "-data", dir)
	program.Env = append(os.Environ(), programVariable+"=1")
	program.MustStart()
	program.WaitFor("a stored value", func() error {
		request, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://"+addr+"/inc", strings.NewReader(`{"key":1}`))
		if err == nil {
			request.Header.Set("Content-Type", "application/json")
			_, err = procs.Send(http.DefaultClient, request)
		}
		return err
	})
	return program
}

func TestProgram_SIGTERM_StopsCleanly(t *testing.T) {
	program := startProgram(t, t.TempDir())
	program.MustStopCleanly()
	if log := program.Output(); strings.Contains(log, "closed network connection") {
		t.Errorf("want a clean exit, got\n%s", log)
	}
}

func TestProgram_NodeFails_ExitsWithTheCause(t *testing.T) {
	dir := t.TempDir()
	program := startProgram(t, dir)
	if err := os.Remove(filepath.Join(dir, "node.json")); err != nil {
		t.Fatal(err)
	}
	err := program.Wait(testkit.Timeout)
	_, reported, _ := strings.Cut(program.Output(), "the node stopped")
	if exit, ok := errors.AsType[*exec.ExitError](err); !ok || exit.ExitCode() != 1 || !strings.Contains(reported, "node.json was removed") {
		t.Errorf("got %v, want exit code 1 and the cause", err)
	}
}
