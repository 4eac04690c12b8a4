//go:build unix

package job_test

import (
	"bytes"
	"context"
	"errors"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/quorate/quorate/internal/sys/job"
)

const hangup = syscall.SIGHUP

var (
	testedSignals = []syscall.Signal{syscall.SIGINT, syscall.SIGTERM, syscall.SIGHUP, syscall.SIGQUIT, syscall.SIGUSR1, syscall.SIGUSR2, syscall.SIGWINCH}
	// lastSignal is sent after the others. A duplicate of an earlier signal would be forwarded before it.
	lastSignal      = syscall.SIGALRM
	reportedSignals = []os.Signal{syscall.SIGINT, syscall.SIGTERM, syscall.SIGHUP, syscall.SIGQUIT, syscall.SIGUSR1, syscall.SIGUSR2, syscall.SIGWINCH, lastSignal}
)

func attributesOf(name string) *syscall.SysProcAttr {
	return &syscall.SysProcAttr{Setsid: strings.HasPrefix(name, roleDetached), Setpgid: strings.HasPrefix(name, roleGrouped)}
}

// startWatched starts a process, and returns a function that fails while a process has its output.
func (s *stage) startWatched(cmd *exec.Cmd) (findLeftovers func() error) {
	output, theirs, err := os.Pipe()
	must(s.t, err)
	s.t.Cleanup(func() { _ = output.Close() })
	cmd.Stdout = theirs
	s.start(cmd)
	must(s.t, theirs.Close())
	return func() error {
		must(s.t, output.SetReadDeadline(time.Now().Add(time.Second)))
		_, err := io.Copy(io.Discard, output)
		return err
	}
}

func (a *actor) signal(sig syscall.Signal) { must(a.t, syscall.Kill(a.pid, sig)) }

func (a *actor) signalGroup(sig syscall.Signal) { must(a.t, syscall.Kill(-a.pid, sig)) }

// mustHaveNoMoreSignals checks that the command receives nothing before lastSignal.
func (s *stage) mustHaveNoMoreSignals(command string) {
	s.t.Helper()
	s.actor(roleLock).signal(lastSignal)
	s.actor(command).mustReport(lastSignal)
}

func TestRun_GroupKilled_KillsAll(t *testing.T) {
	s := newStage(t)
	s.lock(tangle...)
	s.actor(roleLock).signalGroup(syscall.SIGKILL)
	s.mustEnd(tangle...)
}

func TestRun_Stopped_KillsAllAtTheDeadline(t *testing.T) {
	for name, stop := range map[string]func(*actor){
		"SIGSTOP":              func(a *actor) { a.signal(syscall.SIGSTOP) },
		"SIGSTOP to the group": func(a *actor) { a.signalGroup(syscall.SIGSTOP) },
		"SIGTSTP to the group": func(a *actor) { a.signalGroup(syscall.SIGTSTP) },
	} {
		t.Run(name, func(t *testing.T) {
			s := newStage(t)
			mustExit := s.lock(tangle...)
			lock := s.actor(roleLock)
			lock.order("renew 2s")
			lock.mustReport("renewed")
			stop(lock)
			s.mustEnd(tangle...)
			_ = syscall.Kill(-lock.pid, syscall.SIGCONT) // on a slow machine it has exited before it was stopped
			mustExit(exitLost)
		})
	}
}

func TestRun_DeadlinePassed_DoesNotStart(t *testing.T) {
	var out bytes.Buffer
	_, err := job.Command{Args: []string{"sh", "-c", "echo ran"}, Stdout: &out}.Run(t.Context(), newHold(0))
	if !errors.Is(err, job.ErrLost) || out.Len() > 0 {
		t.Errorf("the command prints %q, and the error is %v", &out, err)
	}
}

func TestRun_Signals_ArriveOnce(t *testing.T) {
	senders := map[string]func(*actor, syscall.Signal){"process": (*actor).signal, "group": (*actor).signalGroup}
	jobs := map[string][]string{"plain": {"worker"}, "nested": {"lock-inner", "worker"}}
	for target, send := range senders {
		for kind, names := range jobs {
			t.Run(target+","+kind, func(t *testing.T) {
				s := newStage(t)
				mustExit := s.lock(names...)
				for _, sig := range testedSignals {
					send(s.actor(roleLock), sig)
					s.actor("worker").mustReport(sig)
				}
				s.mustHaveNoMoreSignals("worker")
				s.actor("worker").order("exit 3")
				mustExit(3)
			})
		}
	}
}

// timeout signals its child and then the group. Here the caller is stopped meanwhile, so that no delay can separate the two.
func TestRun_SignalToProcessAndGroup_ArrivesOnce(t *testing.T) {
	s := newStage(t)
	s.lock("worker")
	lock := s.actor(roleLock)
	lock.signal(syscall.SIGSTOP)
	lock.signal(syscall.SIGTERM)
	lock.signalGroup(syscall.SIGTERM)
	s.actor("worker").mustReport(syscall.SIGTERM)
	lock.signal(syscall.SIGCONT)
	lock.mustRun()
	s.mustHaveNoMoreSignals("worker")
}

func TestRun_ScriptTerminated_WorkersGetTheSignal(t *testing.T) {
	for _, sig := range []syscall.Signal{syscall.SIGTERM, syscall.SIGHUP} {
		for _, worker := range []string{roleWorker, roleGrouped, roleDetached} {
			t.Run(sig.String()+","+worker, func(t *testing.T) {
				s := newStage(t)
				mustExit := s.lock("script", worker, "worker-2")
				s.actor(roleLock).signal(sig)
				s.mustEnd("script")
				s.actor(worker).mustReport(sig)
				s.actor("worker-2").mustReport(sig)
				s.mustHaveNoMoreSignals(worker)
				s.actor(worker).order("exit 0")
				s.actor("worker-2").order("exit 0")
				mustExit(128 + int(sig))
			})
		}
	}
}

func TestRun_OrphanInAnotherSession_GetsSignalsOfTheGroup(t *testing.T) {
	s := newStage(t)
	s.lock("worker", "script", "detached")
	s.actor("script").order("exit 0")
	s.mustEnd("script")
	s.actor(roleLock).signalGroup(syscall.SIGINT)
	s.actor("worker").mustReport(syscall.SIGINT)
	s.actor("detached").mustReport(syscall.SIGINT)
	s.mustHaveNoMoreSignals("worker")
}

func TestRun_Reload_ReachesOnlyTheCommand(t *testing.T) {
	s := newStage(t)
	s.lock("worker", "script")
	for _, sig := range []syscall.Signal{syscall.SIGHUP, syscall.SIGUSR1} {
		s.actor(roleLock).signal(sig)
		s.actor("worker").mustReport(sig)
	}
	s.mustHaveNoMoreSignals("worker")
	s.actor("script").mustRun()
}

func TestRun_Inherits(t *testing.T) {
	s := newStage(t)
	dir := t.TempDir()
	const command = `echo three >&3; echo nine >&9; { echo >&4; } 2>/dev/null && exit 1; printf %s "$0" >argument; exec "$SELF" worker`
	cmd := s.command("sh", "-c", `trap '' HUP; exec "$SELF" lock sh -c "$0" "$1" 3>3 9>9`, command, "\xff")
	cmd.Dir = dir
	s.start(cmd)
	s.actor("worker").order("ignores-hangup")
	s.actor("worker").mustReport(true)
	for name, want := range map[string]string{"3": "three\n", "9": "nine\n", "argument": "\xff"} {
		if got, err := os.ReadFile(filepath.Join(dir, name)); string(got) != want {
			t.Errorf("the file %s has %q (%v), want %q", name, got, err, want)
		}
	}
}

// The calling program keeps its other children, and may use streams that are not files.
func TestRun_Embedded(t *testing.T) {
	s := newStage(t)
	other := exec.Command("sh", "-c", "read line; exit 5")
	input, err := other.StdinPipe()
	must(t, err)
	mustExit := s.start(other)

	var out bytes.Buffer
	stop, cancel := context.WithCancel(t.Context())
	go func() {
		defer cancel()
		if conn, err := s.listener.Accept(); err == nil {
			cancel()
			_, _ = io.Copy(io.Discard, conn)
			_ = conn.Close()
		}
	}()
	command := job.Command{
		Args: []string{"sh", "-c", `read line; echo "$line"; exec "$SELF" script`},
		Env:  s.env(), Stdin: strings.NewReader("text\n"), Stdout: &out,
	}
	if code, err := command.Run(stop, newHold(time.Hour)); code != 128+int(syscall.SIGTERM) || err != nil || out.String() != "text\n" {
		t.Errorf("the command prints %q and exits with %d (%v)", &out, code, err)
	}
	must(t, input.Close())
	mustExit(5)
}

func TestRun_NotAProgram(t *testing.T) {
	path := filepath.Join(t.TempDir(), "text")
	must(t, os.WriteFile(path, []byte("#!/no/such/interpreter\n"), 0o700))
	if _, err := (job.Command{Args: []string{path}}).Run(t.Context(), newHold(time.Hour)); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("the error is %v", err)
	}
}

func TestRun_ScriptWithoutInterpreter(t *testing.T) {
	path := filepath.Join(t.TempDir(), "script")
	must(t, os.WriteFile(path, []byte("exit $1\n"), 0o700))
	if code, err := (job.Command{Args: []string{path, "7"}}).Run(t.Context(), newHold(time.Hour)); code != 7 || err != nil {
		t.Errorf("the exit code is %d (%v)", code, err)
	}
}

// script runs a shell script as a job without a terminal.
func (s *stage) script(text string) (mustExit func(want int)) {
	cmd := s.command(self(roleLock, "sh", "-c", text)...)
	cmd.SysProcAttr = attributesOf(roleDetached)
	return s.start(cmd)
}

func TestRun_NoTerminal_CommandLeadsItsGroup(t *testing.T) {
	newStage(t).script(`trap 'trap "" TERM; kill -TERM -$$ && exit 3' EXIT; :`)(3)
}

// The trap starts a worker after the processes have been listed.
func TestRun_Terminated_LateOrphanGetsTheSignal(t *testing.T) {
	s := newStage(t)
	mustExit := s.script(`trap 'trap - TERM; "$SELF" worker-late & "$SELF" worker-2; kill $$' TERM; "$SELF" script & wait`)
	s.actor("script")
	s.actor(roleLock).signal(syscall.SIGTERM)
	late := s.actor("worker-late")
	s.actor("worker-2").mustRun()
	s.actor("worker-2").order("exit 0")
	late.mustReport(syscall.SIGTERM)
	late.order("exit 0")
	mustExit(128 + int(syscall.SIGTERM))
}

func TestRun_SignalHandled_IsOwedOnlyInTheSession(t *testing.T) {
	s := newStage(t)
	s.script(`trap 'exit 143' TERM; "$SELF" script grouped & "$SELF" script-2 detached & wait`)
	for _, name := range []string{"script", "script-2", "grouped", "detached"} {
		s.actor(name)
	}
	s.actor(roleLock).signal(syscall.SIGTERM)
	s.actor("grouped").mustReport(syscall.SIGTERM)
	s.mustHaveNoMoreSignals("detached")
}
