//go:build !windows

// The scripts end nodes with an interrupt, which one process cannot send to
// another on Windows.

package cli_test

import (
	"bufio"
	"bytes"
	"errors"
	"flag"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/quorate/quorate/cli"
	"github.com/quorate/quorate/internal/resp"
	"github.com/quorate/quorate/internal/test/procs"
	"github.com/quorate/quorate/internal/test/testkit"
)

// The scripts are the manual of a program of one's own: tickets, which is its
// service and cli.Main.

func TestMain(m *testing.M) {
	testscript.Main(withoutSettings{m}, map[string]func(){
		"tickets": func() { cli.Main(tickets) },
		"odd":     func() { cli.Main(odd) },
	})
}

// timeoutVariables set --timeout for the services of the tests. Its default is too short for a busy
// machine.
var timeoutVariables = []string{"QUORATE_TIMEOUT", "TICKETS_TIMEOUT", "_1_ODD_SERVICE_TIMEOUT"}

// withoutSettings runs the tests without the settings that the user of this machine
// has for the program, such as QUORATE_ADDR.
type withoutSettings struct{ tests *testing.M }

func (w withoutSettings) Run() int {
	for _, variable := range os.Environ() {
		name, _, _ := strings.Cut(variable, "=")
		if strings.HasPrefix(name, "QUORATE_") || strings.HasPrefix(name, "TICKETS_") {
			os.Unsetenv(name)
		}
	}
	for _, variable := range timeoutVariables {
		os.Setenv(variable, testkit.Timeout.String())
	}
	testkit.IsolateFromAWS()
	return w.tests.Run()
}

var rewrite = flag.Bool("rewrite", false, "write the golden parts of the scripts anew; review them as prose")

func TestScripts(t *testing.T) {
	testkit.Concurrent(t)
	testscript.Run(t, testscript.Params{
		Dir:           "testdata/script",
		UpdateScripts: *rewrite,
		Setup: func(env *testscript.Env) error {
			env.Setenv("AWS_EC2_METADATA_DISABLED", "true") // a script has no other variable, and no home
			// A program with the race detector would wait a second before it ends.
			env.Setenv("GORACE", "atexit_sleep_ms=10")
			for _, variable := range timeoutVariables {
				env.Setenv(variable, testkit.Timeout.String())
			}
			env.Setenv("TICKETS_CALL_TIMEOUT", testkit.Timeout.String())
			return nil
		},
		Cmds: map[string]func(*testscript.TestScript, bool, []string){
			"ports": func(ts *testscript.TestScript, _ bool, names []string) { ports(t, ts, names) }, "ready": ready, "curl": curl, "redis": redis,
		},
		RequireExplicitExec: true,
		RequireUniqueNames:  true,
	})
}

// ports sets variables to free addresses on the loopback.
func ports(t *testing.T, ts *testscript.TestScript, names []string) {
	for _, name := range names {
		ts.Setenv(name, testkit.FreeAddr(t))
	}
}

// ready waits until the node at an HTTP address serves.
func ready(ts *testscript.TestScript, _ bool, addrs []string) {
	poll := time.NewTicker(20 * time.Millisecond)
	defer poll.Stop()
	end := time.Now().Add(testkit.Timeout)
	for !serves(addrs[0]) {
		if time.Now().After(end) {
			ts.Fatalf("the node at %s is not ready", addrs[0])
		}
		<-poll.C
	}
}

func serves(addr string) bool {
	client := http.Client{Timeout: testkit.Timeout}
	response, err := client.Get("http://" + addr + "/readyz")
	if err != nil {
		return false
	}
	response.Body.Close()
	return response.StatusCode == http.StatusOK
}

// curl gets an address, or posts a body to it, and prints status and answer.
func curl(ts *testscript.TestScript, _ bool, args []string) {
	client := http.Client{Timeout: testkit.Timeout}
	var response *http.Response
	var err error
	if len(args) == 1 {
		response, err = client.Get("http://" + args[0])
	} else {
		response, err = client.Post("http://"+args[0], "application/json", strings.NewReader(args[1]))
	}
	ts.Check(err)
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	ts.Check(err)
	fmt.Fprintf(ts.Stdout(), "%d %s", response.StatusCode, body)
}

// redis sends a command over the Redis protocol and prints the first line of the
// answer.
func redis(ts *testscript.TestScript, _ bool, args []string) {
	conn, err := net.DialTimeout("tcp", args[0], testkit.Timeout)
	ts.Check(err)
	defer conn.Close()
	ts.Check(conn.SetDeadline(time.Now().Add(testkit.Timeout)))
	var words [][]byte
	for _, word := range args[2:] {
		words = append(words, []byte(word))
	}
	_, err = conn.Write(resp.AppendCall(nil, args[1], words...))
	ts.Check(err)
	line, err := bufio.NewReader(conn).ReadBytes('\n')
	ts.Check(err)
	fmt.Fprintf(ts.Stdout(), "%s\n", bytes.TrimSpace(line))
}

// A reader of the log can end before the node, such as a pipe or a restarted log collector.
func TestDev_LogReaderEnds(t *testing.T) {
	program, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	reader, writer, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	addr := testkit.FreeAddr(t)
	cmd := exec.Command(program, "dev", "--log-level", "debug", "--data-dir", t.TempDir(), "--http", addr, "--resp", testkit.FreeAddr(t), "--peer", testkit.FreeAddr(t))
	cmd.Args[0] = "tickets" // see TestMain
	cmd.Stdout, cmd.Stderr = writer, writer
	procs.KillWithParent(cmd)
	reader.Close()
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	writer.Close()
	ended := make(chan error, 1)
	go func() { ended <- cmd.Wait() }()
	testkit.WaitFor(t, "a node that serves", func() error {
		select {
		case err := <-ended:
			t.Fatalf("the node ended: %v", err)
		default:
		}
		if !serves(addr) {
			return errors.New("not ready")
		}
		return nil
	})
	if err := cmd.Process.Signal(os.Interrupt); err != nil {
		t.Fatal(err)
	}
	if err := <-ended; err != nil {
		t.Errorf("the node ended with %v", err)
	}
}
