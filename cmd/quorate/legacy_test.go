//go:build !windows

package main

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/quorate/quorate/internal/test/procs"
	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/node"
)

// oldScript is command lines for release v0.1.0, each with the variables before it. A line that begins with !
// has another meaning in later releases.
var oldScript = []string{
	"put a 1", "get a", "get a -o json", "get none", "get none -o json", "put a 2 --nx -o json", "put none 2 --xx",
	"put s 7 --string", "inc s -o json", "QUORATE_STRING=true put s 8", "get s -o json", "put s @seven --string",
	"!put s @seven", "put s 7", "QUORATE_NX=true put a 3", "QUORATE_XX=true put none 3", "QUORATE_TTL=1h put brief 1", "persist brief",
	"inc n", "inc n -5", "inc n @seven", "put big 9223372036854775807", "inc big -o json",
	"cas --absent lock free", "cas --absent lock ann -o json", "cas --string lock free 1", "cas --string lock free 2 -o json",
	"!cas lock 1 bob", "delete lock",
	"mput b 2 c 3", "mput d 4 --string", "mput b 5 --nx", "QUORATE_NX=1 mput b 5", "mget b none d", "mget b none d -o json",
	"exists b b none", "mdelete c none", "delete d none b", "mput b 2 c 3",
	"scan", "QUORATE_LIMIT=2 QUORATE_VALUES=true scan", "scan b --values -o json", "scan --limit 50000",
	"txn @txn", `txn {"then":[{"mdelete":{"keys":["b"]}},{"inc":{"key":"big"}}]} -o json`,
	"copy a b true", "rename b c true", "getex a --ttl 3600000", "persist a", "getput a 5 3600000", "expire a 2h", "persist a", "!ttl a",
	"exec MGET a none", "exec scan b", "exec MPUT false x 1 y 2", "exec CAS x 2 1", "exec TTL x", "exec GET none", "exec NOTHING", "exec INC x y",
	"inc once 5 --id order-1", "inc once 5 --id order-1", "inc once 6 --id order-1 -o json", "get once --stale 1h", "get once --stale 1h -o json",
}

// varying matches what differs between runs and releases: numbers of the log, ages, messages, and a field that was added.
var varying = regexp.MustCompile(`"revision":\d+,|,"versions":\[\]|("index":)\d+|("age":|"error":)"(?:[^"\\]|\\.)*"`)

// oldRun is the folder in which the programs of a test run.
type oldRun struct {
	t   *testing.T
	dir string
}

// line runs a line of oldScript, and returns its exit code, its output, and its error if that is JSON.
func (r oldRun) line(program, line, addrs string) string {
	words := strings.Fields(strings.TrimPrefix(line, "!"))
	variables := slices.IndexFunc(words, func(word string) bool { return !strings.Contains(word, "=") })
	cmd := exec.CommandContext(r.t.Context(), program, words[variables:]...)
	cmd.Env = slices.Concat(os.Environ(), words[:variables],
		[]string{"QUORATE_ADDR=" + addrs, "QUORATE_PASSWORD_FILE=password", "QUORATE_TIMEOUT=" + testkit.Timeout.String()})
	var out, log bytes.Buffer
	cmd.Dir, cmd.Stdout, cmd.Stderr = r.dir, &out, &log
	if err := cmd.Run(); cmd.ProcessState == nil {
		return err.Error()
	}
	if json.Valid(log.Bytes()) {
		out.Write(log.Bytes())
	}
	return fmt.Sprint(cmd.ProcessState.ExitCode(), " ", varying.ReplaceAllString(strings.TrimSpace(out.String()), "$1$2"))
}

// cluster starts nodes that require a password, and returns their processes and Redis addresses.
func (r oldRun) cluster(program string, size int) (nodes []*procs.Child, addrs []string) {
	peers, https, addrs := testkit.FreeAddrs(r.t, size), testkit.FreeAddrs(r.t, size), testkit.FreeAddrs(r.t, size)
	for i := range size {
		args := []string{"serve", "--join", strings.Join(peers, ",")}
		if size == 1 {
			args = []string{"dev"}
		}
		child := procs.New(r.t, program, append(args, "--data-dir", r.t.TempDir(), "--resp-password-file", "password",
			"--http", https[i], "--resp", addrs[i], "--peer", peers[i])...)
		child.Dir = r.dir
		child.MustStart()
		nodes = append(nodes, child)
	}
	for i, addr := range https {
		nodes[i].WaitFor("the node at "+addr, func() error { return procs.Ready(r.t.Context(), http.DefaultClient, addr) })
	}
	return nodes, addrs
}

func TestFirstRelease(t *testing.T) {
	old := testkit.ReleaseNamed(t, "v0.1.0").Program(t)
	r := oldRun{t, t.TempDir()}
	for name, content := range map[string]string{
		"password": "sesame\n", "wrong": "simsim\n", "seven": "7",
		"txn": `{"if":[{"exists":{"keys":["b","c"]},"equals":2}],"then":[{"mput":{"pairs":["e",5]}},{"mget":{"keys":["b","e"]}}]}`,
	} {
		if err := os.WriteFile(filepath.Join(r.dir, name), []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	_, oracle := r.cluster(old, 1)
	_, alone := r.cluster("quorate", 1)
	nodes, addrs := r.cluster("quorate", 3)
	all := strings.Join(addrs, ",")

	// The old program with its own node decides what is right.
	for i, line := range append(oldScript, "get a --password-file wrong") {
		want := r.line(old, line, oracle[0])
		if got := r.line(old, line, addrs[i%len(addrs)]); got != want {
			t.Errorf("the old program with a current cluster: %s: %s, want %s", line, got, want)
		}
		if line[0] == '!' {
			continue
		}
		if got := r.line("quorate", line, alone[0]); got != want {
			t.Errorf("the current program: %s: %s, want %s", line, got, want)
		}
	}
	// That release refused a stale read that a linearizable one can answer.
	if got, want := r.line(old, "get a --stale 1ns", addrs[0]), r.line(old, "get a", addrs[0]); got != want {
		t.Errorf("a stale read of the old program: %s, want %s", got, want)
	}

	// The client of bench uses sessions. On a busy machine a run may end before its first answer.
	testkit.WaitFor(t, "answers to bench", func() error {
		var report struct {
			Answered int
			Failed   map[string]struct{ Calls int }
		}
		got := r.line(old, "bench --mix inc=1,get=1,put=1 --clients 4 --rate 200 --warmup 0s --duration 200ms --clean -o json", all)
		if err := json.Unmarshal([]byte(strings.TrimPrefix(got, "0 ")), &report); err != nil || report.Answered == 0 {
			return errors.New(got)
		}
		for _, failed := range report.Failed {
			if failed.Calls > 0 {
				t.Errorf("bench: %s", got)
			}
		}
		return nil
	})

	// The leader is killed among increments, which the old client retries under their ids.
	leader := slices.IndexFunc(addrs, func(addr string) bool {
		var status node.Status
		err := json.Unmarshal([]byte(strings.TrimPrefix(r.line(old, "status -o raw", addr), "0 ")), &status)
		return err == nil && status.Role == node.Leader
	})
	if leader < 0 {
		t.Fatal("the old program finds no leader")
	}
	const callers, calls = 4, 10
	var answered atomic.Int64
	var running sync.WaitGroup
	for range callers {
		running.Go(func() {
			for range calls {
				if got := r.line(old, "inc hits", all); got[0] != '0' {
					t.Errorf("inc: %s", got)
				}
				if answered.Add(1) == callers*calls/2 {
					_ = nodes[leader].Kill() // it runs
				}
			}
		})
	}
	running.Wait()
	for line, want := range map[string]string{"get hits": fmt.Sprint("0 ", callers*calls), "inc once 5 --id order-1": "0 5"} {
		if got := r.line(old, line, all); got != want {
			t.Errorf("after the failover: %s: %s, want %s", line, got, want)
		}
	}
}
