package job_test

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"os/signal"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/quorate/quorate/internal/sys/job"
	"github.com/quorate/quorate/internal/test/testkit"
)

// The test binary plays every process. Its first argument is a role, and the rest is the command that the role starts.
// Each process connects to the test, reports what happens to it, obeys orders, and exits when the test disconnects.
const (
	// roleLock runs the command as a job.
	roleLock = "lock"
	// roleWorker starts the command, if there is one, and survives signals. roleScript dies of them, as a shell does.
	roleWorker, roleScript = "worker", "script"
	// roleDetached is a worker that its parent starts in a new session, and roleGrouped one in a new process group.
	roleDetached, roleGrouped = "detached", "grouped"

	addrVariable = "JOB_TEST_ADDR"
	exitLost     = 4

	// echoVariable makes the test binary copy its input, and then report this variable and its arguments.
	echoVariable = "JOB_TEST_ECHO"
	exitEchoed   = 5
)

func TestMain(m *testing.M) {
	if addr := os.Getenv(addrVariable); addr != "" {
		os.Exit(play(addr, os.Args[1], os.Args[2:]))
	}
	if value := os.Getenv(echoVariable); value != "" {
		if _, err := io.Copy(os.Stdout, os.Stdin); err != nil {
			panic(err)
		}
		fmt.Fprintf(os.Stderr, "%s %q", value, os.Args[1:])
		os.Exit(exitEchoed)
	}
	for _, sig := range []os.Signal{os.Interrupt, hangup} {
		if signal.Ignored(sig) { // as under nohup; the actors would inherit that
			signal.Notify(make(chan os.Signal, 1), sig)
		}
	}
	os.Exit(m.Run())
}

func self(args ...string) []string {
	program, err := os.Executable()
	if err != nil {
		panic(err)
	}
	return append([]string{program}, args...)
}

// play plays a role. A suffix after a hyphen tells processes with the same role apart.
func play(addr, name string, command []string) int {
	role, _, _ := strings.Cut(name, "-")
	ignoresHangup := signal.Ignored(hangup)
	signals := make(chan os.Signal, 16)
	if role != roleLock && role != roleScript {
		signal.Notify(signals, reportedSignals...)
	}
	conn, err := net.Dial("tcp", addr)
	if err != nil {
		return 1
	}
	hold := newHold(time.Hour)
	if role != roleLock && len(command) > 0 {
		child := exec.Command(self()[0], command...)
		child.SysProcAttr = attributesOf(command[0])
		if child.Start() != nil {
			return 1
		}
	}
	fmt.Fprintln(conn, name, os.Getpid())
	go func() {
		for received := range signals {
			fmt.Fprintln(conn, received)
		}
	}()
	exit := make(chan int, 2)
	if role == roleLock {
		go func() { exit <- runLock(hold, command) }()
	}
	go func() {
		for orders := bufio.NewScanner(conn); orders.Scan(); {
			switch verb, argument, _ := strings.Cut(orders.Text(), " "); verb {
			case "exit":
				code, _ := strconv.Atoi(argument)
				exit <- code
			case "lose":
				hold.lose()
			case "renew":
				valid, _ := time.ParseDuration(argument)
				// The second renewal returns once the first has been sent to the guard.
				hold.renew(valid)
				hold.renew(valid)
				fmt.Fprintln(conn, "renewed")
			case "ignores-hangup":
				fmt.Fprintln(conn, ignoresHangup)
			default:
				fmt.Fprintln(conn, orders.Text())
			}
		}
		exit <- 1
	}()
	return <-exit
}

// runLock runs a job. Its command is the test binary, unless it is sh.
func runLock(hold *hold, command []string) int {
	if command[0] != "sh" {
		command = self(command...)
	}
	c := job.Command{Args: command, Stdin: os.Stdin, Stdout: os.Stdout, Stderr: os.Stderr, ForwardSignals: true}
	code, err := c.Run(context.Background(), hold)
	switch {
	case errors.Is(err, job.ErrLost):
		return exitLost
	case errors.Is(err, job.ErrInterrupted):
		job.DieOfInterrupt()
	case err != nil:
		panic(err)
	}
	return code
}

// hold is a job.Hold whose context does not end at its deadline, like that of a stopped process.
type hold struct {
	ctx  context.Context
	lose context.CancelFunc

	mu       sync.Mutex // guards the fields below
	deadline time.Time
	renewed  chan struct{}
	// asked receives a value when the current deadline has been read.
	asked chan struct{}
}

func newHold(valid time.Duration) *hold {
	h := &hold{deadline: time.Now().Add(valid), renewed: make(chan struct{}), asked: make(chan struct{}, 1)}
	h.ctx, h.lose = context.WithCancel(context.Background())
	return h
}

func (h *hold) Context() context.Context { return h.ctx }

func (h *hold) ValidUntil() (time.Time, <-chan struct{}) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.asked <- struct{}{}
	return h.deadline, h.renewed
}

// renew changes the deadline, and waits until it has been read.
func (h *hold) renew(valid time.Duration) {
	asked := make(chan struct{}, 1)
	h.mu.Lock()
	close(h.renewed)
	h.deadline, h.renewed, h.asked = time.Now().Add(valid), make(chan struct{}), asked
	h.mu.Unlock()
	<-asked
}

// stage is the test's side of the processes.
type stage struct {
	t        *testing.T
	listener *net.TCPListener
	actors   map[string]*actor
}

// actor is the connection to one process.
type actor struct {
	t     *testing.T
	name  string
	pid   int
	conn  net.Conn
	lines *bufio.Reader
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func newStage(t *testing.T) *stage {
	t.Parallel()
	listener, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	must(t, err)
	t.Cleanup(func() { _ = listener.Close() })
	return &stage{t: t, listener: listener, actors: make(map[string]*actor)}
}

func (s *stage) env() []string {
	return append(os.Environ(), addrVariable+"="+s.listener.Addr().String(), "SELF="+self()[0], "GORACE=atexit_sleep_ms=0")
}

// command returns a process in a new group, as a shell would start it.
func (s *stage) command(args ...string) *exec.Cmd {
	cmd := exec.Command(args[0], args[1:]...)
	cmd.Env, cmd.SysProcAttr = s.env(), attributesOf(roleGrouped)
	return cmd
}

// start starts a process, and returns a function that checks its exit code.
func (s *stage) start(cmd *exec.Cmd) (mustExit func(want int)) {
	must(s.t, cmd.Start())
	exited := make(chan struct{})
	go func() {
		defer close(exited)
		_ = cmd.Wait()
	}()
	s.t.Cleanup(func() {
		_ = cmd.Process.Kill()
		<-exited
	})
	return func(want int) {
		s.t.Helper()
		select {
		case <-exited:
		case <-time.After(testkit.Timeout):
			s.t.Fatal("the process has not exited")
		}
		if got := cmd.ProcessState.ExitCode(); got != want {
			s.t.Fatalf("the exit code is %d, want %d", got, want)
		}
	}
}

// lock starts a job whose processes each start the next one, and waits until all run.
func (s *stage) lock(names ...string) (mustExit func(want int)) {
	mustExit = s.start(s.command(self(append([]string{roleLock}, names...)...)...))
	s.actor(roleLock)
	for _, name := range names {
		s.actor(name)
	}
	return mustExit
}

// actor waits until a process has connected.
func (s *stage) actor(name string) *actor {
	s.t.Helper()
	for s.actors[name] == nil {
		must(s.t, s.listener.SetDeadline(time.Now().Add(testkit.Timeout)))
		conn, err := s.listener.Accept()
		must(s.t, err)
		s.t.Cleanup(func() { _ = conn.Close() })
		a := &actor{t: s.t, conn: conn, lines: bufio.NewReader(conn)}
		line, err := a.read()
		must(s.t, err)
		_, err = fmt.Sscan(line, &a.name, &a.pid)
		must(s.t, err)
		s.actors[a.name] = a
		if runtime.GOOS == "windows" {
			a.disconnectAtExit()
		}
	}
	return s.actors[name]
}

// disconnectAtExit makes up for Wine, whose server may keep the socket of a killed process open.
func (a *actor) disconnectAtExit() {
	process, err := os.FindProcess(a.pid)
	if err != nil {
		return // it has exited by itself
	}
	go func() {
		if _, err := process.Wait(); err == nil {
			time.Sleep(time.Second) // for its last lines
			_ = a.conn.Close()
		}
	}()
}

func (a *actor) read() (string, error) {
	if err := a.conn.SetReadDeadline(time.Now().Add(testkit.Timeout)); err != nil {
		return "", err
	}
	line, err := a.lines.ReadString('\n')
	return strings.TrimSpace(line), err
}

func (a *actor) order(line string) { _, _ = io.WriteString(a.conn, line+"\n") }

// mustReport checks the next line of the process.
func (a *actor) mustReport(want any) {
	a.t.Helper()
	if got, err := a.read(); got != fmt.Sprint(want) {
		a.t.Fatalf("%s reports %q (%v), want %q", a.name, got, err, want)
	}
}

func (a *actor) mustRun() {
	a.t.Helper()
	a.order("ping")
	a.mustReport("ping")
}

// mustEnd waits until the process has exited.
func (a *actor) mustEnd() {
	a.t.Helper()
	if line, err := a.read(); err == nil || errors.Is(err, os.ErrDeadlineExceeded) {
		a.t.Fatalf("%s still runs: %q (%v)", a.name, line, err)
	}
}

// mustHaveEnded checks that the processes have exited already: one that runs would answer.
func (s *stage) mustHaveEnded(names ...string) {
	s.t.Helper()
	for _, name := range names {
		s.actor(name).order("ping")
	}
	s.mustEnd(names...)
}

func (s *stage) mustEnd(names ...string) {
	s.t.Helper()
	for _, name := range names {
		s.actor(name).mustEnd()
	}
}
