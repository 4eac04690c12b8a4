//go:build long && !windows

package main

import (
	"bytes"
	"errors"
	"os/exec"
	"testing"

	"github.com/quorate/quorate/internal/test/procs"
	"github.com/quorate/quorate/internal/test/testkit"
)

// process is a server that runs until the test ends.
type process struct {
	*procs.Child
	addr string
}

// startProcess runs a server, and waits until it accepts connections at an address.
func startProcess(t testing.TB, addr, program string, args ...string) process {
	t.Helper()
	server := procs.New(t, program, args...)
	server.Dir = t.TempDir()
	server.MustStart()
	server.WaitListening(addr)
	return process{server, addr}
}

// startEmptyNode runs a cluster of one node. Its address is that of the Redis protocol.
func startEmptyNode(t testing.TB) process {
	t.Helper()
	addr := testkit.FreeAddr(t)
	node := startProcess(t, addr, "quorate", "serve", "--alone", "--data-dir", "data", "--call-timeout", testkit.Timeout.String(),
		"--resp", addr, "--http", testkit.FreeAddr(t), "--peer", testkit.FreeAddr(t))
	node.mustRun(t, "", "size")
	return node
}

// ended is a command of the program that has run.
type ended struct {
	exit     int
	out, log string
	cmd      *exec.Cmd
}

// run runs a command of the program against the node.
func (p process) run(t testing.TB, input string, args ...string) ended {
	t.Helper()
	var out, log bytes.Buffer
	cmd := exec.Command("quorate", append(args, "--addr", p.addr, "--timeout", testkit.Timeout.String())...)
	cmd.Stdin, cmd.Stdout, cmd.Stderr = bytes.NewBufferString(input), &out, &log
	procs.KillWithParent(cmd)
	if err := cmd.Run(); err != nil && !errors.As(err, new(*exec.ExitError)) {
		t.Fatal(err)
	}
	return ended{cmd.ProcessState.ExitCode(), out.String(), log.String(), cmd}
}

func (p process) mustRun(t testing.TB, input string, args ...string) ended {
	t.Helper()
	got := p.run(t, input, args...)
	if got.exit != 0 {
		t.Fatalf("%q ends with %d: %s", args, got.exit, got.log)
	}
	return got
}
