package job_test

import (
	"fmt"
	"io"
	"os"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/quorate/quorate/internal/test/testkit"
)

// statOf returns the state and the parent of a process.
func statOf(t *testing.T, pid int) (state string, parent int) {
	stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	must(t, err)
	fields := strings.Fields(string(stat[strings.LastIndexByte(string(stat), ')')+1:]))
	parent, err = strconv.Atoi(fields[1])
	must(t, err)
	return fields[0], parent
}

func TestRun_HelperKilled_KillsAll(t *testing.T) {
	for name, generations := range map[string]int{"relay": 1, "guard": 2} {
		t.Run(name, func(t *testing.T) {
			s := newStage(t)
			mustExit := s.lock(tangle...)
			helper := s.actor(tangle[0]).pid
			for range generations {
				_, helper = statOf(t, helper)
			}
			must(t, syscall.Kill(helper, syscall.SIGKILL))
			mustExit(128 + int(syscall.SIGKILL))
			s.mustHaveEnded(tangle...)
		})
	}
}

// terminal is an interactive shell on a pseudo-terminal.
type terminal struct {
	t      *testing.T
	master *os.File
	shown  testkit.Buffer
}

func (s *stage) terminal() *terminal {
	master, err := os.OpenFile("/dev/ptmx", os.O_RDWR|unix.O_NOCTTY, 0)
	if err != nil {
		s.t.Skipf("there are no pseudo-terminals: %v", err)
	}
	s.t.Cleanup(func() { _ = master.Close() })
	raw, err := master.SyscallConn() // after Fd, Close would wait for the read below
	must(s.t, err)
	var number uint32
	must(s.t, raw.Control(func(fd uintptr) {
		must(s.t, unix.IoctlSetPointerInt(int(fd), unix.TIOCSPTLCK, 0))
		number, err = unix.IoctlGetUint32(int(fd), unix.TIOCGPTN)
	}))
	must(s.t, err)
	slave, err := os.OpenFile(fmt.Sprint("/dev/pts/", number), os.O_RDWR|unix.O_NOCTTY, 0)
	must(s.t, err)
	defer slave.Close()
	shell := s.command("sh", "-i")
	shell.Env = append(shell.Env, "ENV=", "HISTFILE=")
	shell.Stdin, shell.Stdout, shell.Stderr = slave, slave, slave
	shell.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Setctty: true}
	s.start(shell)
	term := &terminal{t: s.t, master: master}
	go func() { _, _ = io.Copy(&term.shown, master) }()
	return term
}

func (term *terminal) press(keys string) {
	_, err := term.master.WriteString(keys)
	must(term.t, err)
}

func (term *terminal) mustShow(text string) {
	term.t.Helper()
	testkit.WaitFor(term.t, "the terminal shows "+text, func() error {
		if !strings.Contains(term.shown.String(), text) {
			return fmt.Errorf("it shows %q", term.shown.String())
		}
		return nil
	})
}

func (a *actor) mustStop() {
	a.t.Helper()
	testkit.WaitFor(a.t, a.name+" is stopped", func() error {
		if state, _ := statOf(a.t, a.pid); state != "T" {
			return fmt.Errorf("its state is %s", state)
		}
		return nil
	})
}

func TestTerminal_Keys(t *testing.T) {
	s := newStage(t)
	term := s.terminal()
	term.press(`"$SELF" lock worker </dev/null` + "\n")
	worker := s.actor("worker")
	for range 2 {
		term.press("\x03")
		worker.mustReport(syscall.SIGINT)
		s.mustHaveNoMoreSignals("worker")
	}
	term.press("\x1a")
	worker.mustStop()
	s.actor(roleLock).mustStop()
	term.press("bg\n")
	worker.mustRun()
	term.press("echo resumed $((1+1)); fg; echo code $?\n")
	term.mustShow("resumed 2")
	worker.order("exit 3")
	term.mustShow("code 3")
}

func TestTerminal_PromptsInAPipeline(t *testing.T) {
	s := newStage(t)
	term := s.terminal()
	// The reader, like a pager, uses the terminal while the job still runs.
	const command = `read a; read b </dev/tty; test -t 2 && echo $a-$b; exec "$SELF" worker`
	const reader = `read c; echo got $c; read d </dev/tty; echo got $c-$d`
	term.press(`echo piped | "$SELF" lock sh -c '` + command + `' | sh -c '` + reader + "'\n")
	s.actor(roleLock)
	term.press("first\n")
	term.mustShow("got piped-first")
	s.actor("worker")

	// A signal to the caller is not for the rest of the pipeline.
	s.actor(roleLock).signal(syscall.SIGTERM)
	s.actor("worker").mustReport(syscall.SIGTERM)
	term.press("second\n")
	term.mustShow("got piped-first-second")
}

func TestTerminal_Closed_ReachesTheWorker(t *testing.T) {
	s := newStage(t)
	term := s.terminal()
	term.press(`exec "$SELF" lock worker worker-2` + "\n")
	s.actor("worker")
	s.actor("worker-2")
	must(t, term.master.Close())
	s.actor("worker").mustReport(syscall.SIGHUP)
	s.actor("worker-2").mustReport(syscall.SIGHUP)
}

func TestRun_Interrupted_EndsWorkersAndTheCaller(t *testing.T) {
	s := newStage(t)
	mustExit := s.script(`sleep 600 & exec "$SELF" script`)
	s.actor("script")
	s.actor(roleLock).signal(syscall.SIGINT)
	mustExit(-1) // by a signal
}

func TestRun_SignalToAHelper_IsForwarded(t *testing.T) {
	s := newStage(t)
	s.script(`exec "$SELF" worker`)
	helper := s.actor("worker").pid
	for _, sig := range []syscall.Signal{syscall.SIGUSR1, syscall.SIGUSR2} {
		_, helper = statOf(t, helper)
		must(t, syscall.Kill(helper, sig))
		s.actor("worker").mustReport(sig)
	}
	s.mustHaveNoMoreSignals("worker")
}
