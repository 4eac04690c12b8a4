package e2e

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"testing"

	"github.com/quorate/quorate/internal/test/procs"
	"github.com/quorate/quorate/internal/test/testkit"
)

// output runs a program in a directory, and returns what it printed.
func output(t *testing.T, dir, name string, args ...string) (string, error) {
	cmd := exec.CommandContext(t.Context(), name, args...)
	cmd.Dir = dir
	cmd.Env = append(os.Environ(), "GOWORK=off", "QUORATE_TIMEOUT=1m")
	out, err := cmd.CombinedOutput()
	if err != nil {
		err = fmt.Errorf("%s %s: %w\n%s", name, args, err, out)
	}
	return string(out), err
}

func mustRun(t *testing.T, dir, name string, args ...string) {
	t.Helper()
	if _, err := output(t, dir, name, args...); err != nil {
		t.Fatal(err)
	}
}

// awaitMatch waits until the text that read returns matches a pattern.
func awaitMatch(t *testing.T, pattern string, read func() (string, error)) {
	t.Helper()
	waitFor(t, testkit.Timeout, pattern, func() error {
		text, err := read()
		if err == nil && !regexp.MustCompile(pattern).MatchString(text) {
			err = fmt.Errorf("got %.2000s", text)
		}
		return err
	})
}

func skipWithoutSignals(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("a process cannot be sent a signal")
	}
}

// A short program in a module of its own embeds three nodes, and can be operated like the program quorate.
func TestEmbedded_IsOperated(t *testing.T) {
	skipWithoutSignals(t)
	root, err := filepath.Abs("..")
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	for _, name := range []string{"go.mod", "go.sum", "examples/embedded/main.go"} {
		content, err := os.ReadFile(filepath.Join(root, name))
		if err := errors.Join(err, os.WriteFile(filepath.Join(dir, filepath.Base(name)), content, 0o600)); err != nil {
			t.Fatal(err)
		}
		if lines := strings.Count(string(content), "\n"); filepath.Ext(name) == ".go" && lines > 30 {
			t.Errorf("%s has %d lines, want at most 30", name, lines)
		}
	}
	mustRun(t, dir, "go", "mod", "edit", "-module=example.com/embedded", "-require=github.com/quorate/quorate@v0.0.0", "-replace=github.com/quorate/quorate="+root)
	mustRun(t, dir, "go", "build", "-buildvcs=false", "-o", "embedded", ".")
	// The other six addresses have defaults. With these three, no port is opened.
	if out, err := output(t, dir, filepath.Join(dir, "embedded"), "a", "b", "c"); err != nil || strings.Count(out, "stopped: ") != 3 {
		t.Errorf("with three invalid addresses: %v\n%s", err, out)
	}
	addrs := testkit.FreeAddrs(t, 9)
	program := procs.New(t, filepath.Join(dir, "embedded"), addrs...)
	program.Dir = dir
	program.MustStart()

	quorate := func(args ...string) func() (string, error) {
		return func() (string, error) {
			must(t, program.Alive())
			return output(t, dir, binary, args...)
		}
	}
	at := "--addr=" + addrs[6]
	awaitMatch(t, `cluster`, quorate("init", at))
	awaitMatch(t, `3 of 3 voters answer`, quorate("members", at))
	awaitMatch(t, `^1\n$`, quorate("inc", "hits", "--id=first", at))
	awaitMatch(t, `"backups":\{`, quorate("status", "-o", "json", at))
	awaitMatch(t, `3 of 3 voters answer(?s:.*)writes`, quorate("top", "-n", "1", at))
	awaitMatch(t, `, 1 keys`, quorate("backup", "manual.qbk", at))
	for _, addr := range addrs[3:6] {
		awaitMatch(t, `<title>`, getPage("http://"+addr+"/"))
		awaitMatch(t, `quorate_server_ready 1`, getPage("http://"+addr+"/metrics"))
		awaitMatch(t, `quorate_backup_last_success_timestamp_seconds [1-9]`, getPage("http://"+addr+"/metrics"))
		awaitMatch(t, `data: .*3 of 3 voters`, getPage("http://"+addr+"/v1/events"))
	}

	awaitMatch(t, `^2\n$`, quorate("inc", "hits", "--id=second", at))
	program.MustStopCleanly()
	if stopped := strings.Count(program.Output(), "stopped: <nil>"); stopped != 3 {
		t.Errorf("%d servers stopped without an error", stopped)
	}
	awaitMatch(t, `restored revision`, func() (string, error) { return output(t, dir, binary, "restore", "backups", "--data-dir", "restored") })
}

// getPage returns a function that reads a page as a browser does. Of a stream it reads the first event.
func getPage(url string) func() (string, error) {
	return func() (string, error) {
		request, _ := http.NewRequest(http.MethodGet, url, nil)
		request.Header.Set("Accept", "text/html")
		request.Close = true
		response, err := (&http.Client{Timeout: testkit.Timeout}).Do(request)
		if err != nil {
			return "", err
		}
		defer response.Body.Close()
		if response.Header.Get("Content-Type") == "text/event-stream" {
			events := bufio.NewReader(response.Body)
			_, _ = events.ReadString('\n') // the id
			return events.ReadString('\n')
		}
		body, err := io.ReadAll(response.Body)
		return string(body), err
	}
}

// A program on cli.Main serves a port of its own and runs a job on the leader, while its processes are stopped.
func TestOwnCode_OnThreeProcesses(t *testing.T) {
	skipWithoutSignals(t)
	dir := t.TempDir()
	program := procs.MustBuild(t, "..", "./examples/outbox/cmd/outbox")
	addrs := testkit.FreeAddrs(t, 3*clusterSize)
	peers, lines := addrs[:clusterSize], addrs[clusterSize:2*clusterSize]
	c := &cluster{t: t, http: addrs[2*clusterSize:], web: &http.Client{Timeout: testkit.Timeout}}
	t.Cleanup(c.web.CloseIdleConnections)
	for i := range clusterSize {
		c.nodes = append(c.nodes, procs.Start(t, program, "serve", "--data-dir", filepath.Join(dir, fmt.Sprint(i)),
			"--http", c.http[i], "--lines", lines[i], "--peer", peers[i], "--join", strings.Join(peers, ","), "--call-timeout", "1m"))
	}
	c.nodes[0].MustInit(c.http[0])
	var conns []*bufio.ReadWriter
	for i := range clusterSize {
		c.waitReady(i)
		conn, err := net.Dial("tcp", lines[i])
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		conns = append(conns, bufio.NewReadWriter(bufio.NewReader(conn), bufio.NewWriter(conn)))
	}
	deliver := func(through int, to string) {
		t.Helper()
		awaitMatch(t, `^[A-Z2-7]+\n$`, func() (string, error) {
			fmt.Fprintln(conns[through], to, "hello")
			conns[through].Flush()
			return conns[through].ReadString('\n')
		})
		awaitMatch(t, `delivered \w+ to `+to+`: hello`, func() (string, error) {
			return c.nodes[0].Output() + c.nodes[1].Output() + c.nodes[2].Output(), nil
		})
	}
	for i := range clusterSize {
		deliver(i, fmt.Sprint("node", i))
	}

	leader := c.leader()
	c.nodes[leader].MustStopCleanly()
	deliver((leader+1)%clusterSize, "afterwards")
	for i, node := range c.nodes {
		if i != leader {
			node.MustStopCleanly()
		}
		if _, err := conns[i].ReadByte(); err != io.EOF {
			t.Errorf("the connection to node %d ends with %v", i, err)
		}
		if log := node.Output(); strings.Contains(log, "a function") {
			t.Errorf("node %d did not stop cleanly:\n%s", i, log)
		}
	}
}

func TestOwnCode_Schedule(t *testing.T) {
	skipWithoutSignals(t)
	dir, addrs := t.TempDir(), testkit.FreeAddrs(t, 2)
	program := procs.MustBuild(t, "..", "./examples/schedule/cmd/schedule")
	node := procs.Start(t, program, "serve", "--alone", "--data-dir", filepath.Join(dir, "data"), "--http", addrs[0], "--peer", addrs[1])
	awaitMatch(t, `report of \d`, func() (string, error) { return node.Output(), nil })
	node.MustStopCleanly()
}
