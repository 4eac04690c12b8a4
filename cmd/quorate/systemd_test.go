//go:build linux

package main

import (
	"crypto/rand"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/quorate/quorate/internal/test/procs"
	"github.com/quorate/quorate/internal/test/testkit"
)

// listenAsSystemd returns a socket for NOTIFY_SOCKET, and a function that waits for its next message.
func listenAsSystemd(t *testing.T) (socket string, next func() string) {
	socket = "@" + rand.Text() // an abstract name, because a path may be too long
	systemd, err := net.ListenPacket("unixgram", socket)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = systemd.Close() })
	return socket, func() string {
		t.Helper()
		message := make([]byte, 4096)
		_ = systemd.SetDeadline(time.Now().Add(testkit.Timeout)) // fails only if it is closed
		n, _, err := systemd.ReadFrom(message)
		if err != nil {
			t.Fatal(err)
		}
		return string(message[:n])
	}
}

// A node has started when its ports are open, even if its cluster cannot form yet.
func TestServe_NotifiesSystemd(t *testing.T) {
	socket, next := listenAsSystemd(t)
	await := func(prefix, text string) {
		t.Helper()
		for message := ""; !strings.HasPrefix(message, prefix) || !strings.Contains(message, text); t.Log(message) {
			message = next()
		}
	}

	http, peer, absent := testkit.FreeAddr(t), testkit.FreeAddr(t), testkit.FreeAddr(t)
	node := procs.New(t, "quorate", "serve", "--data-dir", t.TempDir(), "--http", http, "--peer", peer, "--join", peer+","+absent)
	node.Env = append(os.Environ(), "NOTIFY_SOCKET="+socket)
	node.MustStart()
	if message := next(); message != "READY=1" {
		t.Fatalf("the first message is %q", message)
	}
	if out, err := exec.Command("quorate", "health", "--local", "--http", http, "--timeout", "1m").CombinedOutput(); err != nil {
		t.Errorf("after READY: %v: %s", err, out)
	}
	await("STATUS=not ready", absent)
	if err := node.Signal(syscall.SIGTERM); err != nil {
		t.Fatal(err)
	}
	await("STOPPING=1", "")
	if err := node.Wait(testkit.Timeout); err != nil {
		t.Error(err)
	}
}

// A damaged node that waits for a majority must not block the start of the other members, and reacts to signals.
func TestServe_DamagedNodeWaits(t *testing.T) {
	testkit.Long(t)
	socket, next := listenAsSystemd(t)
	dir, peer := t.TempDir(), testkit.FreeAddr(t)
	if err := os.WriteFile(filepath.Join(dir, "node.json"), []byte("\xa5\xa5\xa5"), 0o600); err != nil {
		t.Fatal(err)
	}
	node := procs.New(t, "quorate", "serve", "--data-dir", dir, "--http", testkit.FreeAddr(t), "--peer", peer, "--join", peer+","+testkit.FreeAddr(t))
	node.Env = append(os.Environ(), "NOTIFY_SOCKET="+socket)
	node.MustStart()
	for _, signal := range []syscall.Signal{syscall.SIGHUP, syscall.SIGTERM} {
		if message := next(); !strings.HasPrefix(message, "READY=1\nSTATUS=not ready") || !strings.Contains(message, "sound majority") {
			t.Fatalf("the message is %q", message)
		}
		if err := node.Signal(signal); err != nil {
			t.Fatal(err)
		}
	}
	if err := node.Wait(testkit.Timeout); err != nil || !strings.Contains(node.Output(), "the process was asked to stop") {
		t.Errorf("%v, after the log\n%s", err, node.Output())
	}
}
