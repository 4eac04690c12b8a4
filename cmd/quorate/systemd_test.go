//go:build linux

package main

import (
	"crypto/rand"
	"net"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/quorate/quorate/internal/test/testkit"
)

// A node has started when its ports are open, even if its cluster cannot form yet.
func TestServe_NotifiesSystemd(t *testing.T) {
	socket := "@" + rand.Text() // an abstract name, because a path may be too long
	systemd, err := net.ListenPacket("unixgram", socket)
	if err != nil {
		t.Fatal(err)
	}
	defer systemd.Close()
	next := func() string {
		t.Helper()
		message := make([]byte, 4096)
		_ = systemd.SetDeadline(time.Now().Add(testkit.Timeout)) // fails only if it is closed
		n, _, err := systemd.ReadFrom(message)
		if err != nil {
			t.Fatal(err)
		}
		return string(message[:n])
	}
	await := func(prefix, text string) {
		t.Helper()
		for message := ""; !strings.HasPrefix(message, prefix) || !strings.Contains(message, text); t.Log(message) {
			message = next()
		}
	}

	http, peer, absent := testkit.FreeAddr(t), testkit.FreeAddr(t), testkit.FreeAddr(t)
	node := exec.CommandContext(t.Context(), "quorate", "serve", "--data-dir", t.TempDir(), "--http", http, "--peer", peer, "--join", peer+","+absent)
	node.Env = append(os.Environ(), "NOTIFY_SOCKET="+socket)
	testkit.KillWithTest(node)
	if err := node.Start(); err != nil {
		t.Fatal(err)
	}
	if message := next(); message != "READY=1" {
		t.Fatalf("the first message is %q", message)
	}
	if out, err := exec.Command("quorate", "health", "--local", "--http", http, "--timeout", "1m").CombinedOutput(); err != nil {
		t.Errorf("after READY: %v: %s", err, out)
	}
	await("STATUS=not ready", absent)
	if err := node.Process.Signal(syscall.SIGTERM); err != nil {
		t.Fatal(err)
	}
	await("STOPPING=1", "")
	if err := node.Wait(); err != nil {
		t.Error(err)
	}
}
