//go:build unix

package e2e

import (
	"bufio"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate/internal/test/procs"
	"github.com/quorate/quorate/internal/test/testkit"
)

// edit replaces text that occurs once in a program.
type edit struct{ old, new string }

// ticketClient is a program of docs/build/languages.md.
type ticketClient struct {
	name string
	file string // in examples/tickets/clients
	// runtime returns the command that runs a source file. It skips the test if a part is not installed.
	runtime func(*testing.T) []string
	// redis is true for the Redis protocol, and false for HTTP.
	redis bool
	// dropID makes the program send no id.
	dropID edit
}

func ticketClients() []ticketClient {
	dropHeader := edit{`"Idempotency-Key"`, `"X-Ignored"`}
	dropInPython := edit{`"ONCE", call_id, `, ""}
	dropInNode := edit{`"ONCE", id, `, ""}
	dropInJava := edit{`(ONCE).key(id).add("TAKE").add(queue)`, `("TAKE"::getBytes).key(queue)`}
	return []ticketClient{
		{name: "python", file: "python/take_http.py", runtime: plainPython, dropID: dropHeader},
		{name: "javascript", file: "javascript/take_http.mjs", runtime: nodeWithModules, dropID: dropHeader},
		{name: "java", file: "java/TakeHttp.java", runtime: javaWith("com.google.gson.Gson"), dropID: dropHeader},
		{name: "redis-py", file: "python/take_redis.py", runtime: currentRedisPy, redis: true, dropID: dropInPython},
		{name: "ioredis", file: "javascript/take_redis.mjs", runtime: nodeWithModules, redis: true, dropID: dropInNode},
		{name: "jedis", file: "java/TakeRedis.java", runtime: javaWith("redis.clients.jedis.RedisClusterClient"), redis: true, dropID: dropInJava},
	}
}

// setSeconds returns the edit that changes a duration of the program.
func (p ticketClient) setSeconds(constant string, from, to int) edit {
	format := map[string]string{".py": "%s = %d ", ".mjs": "%s = %d_000;", ".java": "%s = Duration.ofSeconds(%d)"}[filepath.Ext(p.file)]
	return edit{fmt.Sprintf(format, constant, from), fmt.Sprintf(format, constant, to)}
}

func plainPython(t *testing.T) []string { return []string{testkit.Program(t, "python3")} }

func currentRedisPy(t *testing.T) []string {
	return installed(t, "redis-py 6 or later", "python3", "-c", "import redis; assert redis.VERSION[0] >= 6")
}

func debianRedisPy(t *testing.T) []string {
	return installed(t, "Debian's python3-redis", "/usr/bin/python3", "-c", "import redis.cluster")
}

func nodeWithModules(t *testing.T) []string {
	if !hasNodeModules(t) {
		t.SkipNow()
	}
	return []string{testkit.Program(t, "node")}
}

// javaWith needs a class in CLASSPATH.
func javaWith(class string) func(*testing.T) []string {
	return func(t *testing.T) []string {
		installed(t, class, "javap", class)
		return []string{"java", "-XX:TieredStopAtLevel=1"} // it starts sooner
	}
}

// installed returns the program if it succeeds with the arguments, and otherwise skips the test.
func installed(t *testing.T, what, program string, args ...string) []string {
	if exec.CommandContext(t.Context(), program, args...).Run() != nil {
		testkit.SkipMissing(t, "%s is not installed", what)
	}
	return []string{program}
}

// addrs returns the addresses of the protocol that the program speaks.
func (p ticketClient) addrs(c *cluster) []string {
	if p.redis {
		return c.resp
	}
	return c.http
}

// start runs an edited copy of the program.
func (p ticketClient) start(t *testing.T, addrs []string, edits ...edit) *taker {
	content, err := os.ReadFile(filepath.Join("../examples/tickets/clients", p.file))
	must(t, err)
	source := string(content)
	for _, e := range edits {
		if n := strings.Count(source, e.old); n != 1 {
			t.Fatalf("%s has %q %d times, want once", p.file, e.old, n)
		}
		source = strings.Replace(source, e.old, e.new, 1)
	}
	return startTaker(t, p.runtime(t), filepath.Base(p.file), source, addrs)
}

// taker is a running program that prints a ticket for each queue name on its input.
type taker struct {
	cmd    *exec.Cmd
	input  io.Writer
	output *bufio.Reader
	stderr testkit.Buffer
}

// startTaker stores a program in a file with a name, and runs it until the test ends.
func startTaker(t *testing.T, runtime []string, name, source string, addrs []string) *taker {
	dir := t.TempDir()
	must(t, os.WriteFile(filepath.Join(dir, name), []byte(source), 0o600))
	must(t, os.Symlink(nodeModules, filepath.Join(dir, "node_modules"))) // import ignores NODE_PATH
	k := &taker{cmd: exec.CommandContext(t.Context(), runtime[0], runtime[1:]...)}
	k.cmd.Args = append(k.cmd.Args, filepath.Join(dir, name))
	k.cmd.Args = append(k.cmd.Args, addrs...)
	k.cmd.Stderr = &k.stderr
	procs.KillWithParent(k.cmd)
	input, err := k.cmd.StdinPipe()
	must(t, err)
	output, err := k.cmd.StdoutPipe()
	must(t, err)
	must(t, k.cmd.Start())
	t.Cleanup(func() { _ = k.cmd.Wait() }) // the end of the test kills it
	k.input, k.output = input, bufio.NewReader(output)
	return k
}

// take makes one call. If the program ends instead, the error has what it printed.
func (k *taker) take(queue string) (int64, error) {
	// The deadline of the program comes first.
	defer time.AfterFunc(2*testkit.Timeout, func() { _ = k.cmd.Process.Kill() }).Stop()
	_, _ = fmt.Fprintln(k.input, queue) // if the program has ended, so has its output
	line, err := k.output.ReadString('\n')
	if err != nil {
		status := k.cmd.Wait()
		printed := k.stderr.String()
		return 0, fmt.Errorf("the program ended (%v):\n%s", status, printed[max(0, len(printed)-8000):])
	}
	return strconv.ParseInt(strings.TrimSpace(line), 10, 64)
}

// mustTake makes one call, and checks its ticket.
func (k *taker) mustTake(t *testing.T, queue string, want int64) {
	t.Helper()
	if got, err := k.take(queue); got != want {
		t.Fatalf("got ticket %d, want %d: %v", got, want, err)
	}
}
