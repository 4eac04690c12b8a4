//go:build long

package chaos

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"sync/atomic"
	"time"

	"github.com/quorate/quorate/internal/test/procs"
	"github.com/quorate/quorate/internal/test/testkit"
)

// process is one node. Its methods must be called from the goroutine of the test.
type process struct {
	index  int
	config nodeConfig
	// own runs this test binary instead of the program.
	own bool
	// program is the program to run instead of the one under test, or "".
	program string
	// env is the whole environment of the program.
	env []string
	log string
	cmd *exec.Cmd // nil while it does not run
	// started is when the process was last started, or resumed. early is true if it was terminated soon
	// after.
	started time.Time
	early   bool
	// paused may be read by any goroutine.
	paused atomic.Bool
	ended  chan struct{} // closed when the process has exited
	err    error         // of the process, set before ended is closed
}

// endMax bounds a graceful shutdown: 10 s to transfer leadership and answer calls in progress, and
// 10 s to close.
const endMax = 25*time.Second + testkit.Timeout

// start runs the node. It does not wait until it is ready.
func (p *process) start() error {
	log, err := os.OpenFile(p.log, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	defer log.Close()
	cmd, err := p.command()
	if err != nil {
		return err
	}
	cmd.Stdout, cmd.Stderr = log, log
	procs.KillWithParent(cmd)
	if err := cmd.Start(); err != nil {
		return fmt.Errorf("start node %d: %w", p.index, err)
	}
	p.cmd, p.ended, p.started = cmd, make(chan struct{}), time.Now()
	go func(ended chan struct{}) {
		p.err = cmd.Wait()
		close(ended)
	}(p.ended)
	return nil
}

func (p *process) command() (*exec.Cmd, error) {
	if !p.own {
		cmd := exec.Command(cmp.Or(p.program, binary), p.config.args()...)
		cmd.Env = append([]string{}, p.env...) // without the user's settings, such as QUORATE_JOIN
		return cmd, nil
	}
	program, err := os.Executable()
	if err != nil {
		return nil, err
	}
	variable, err := p.config.variable()
	cmd := exec.Command(program)
	cmd.Env = append(os.Environ(), variable)
	return cmd, err
}

// alive reports whether the process runs, paused or not.
func (p *process) alive() bool {
	if p.cmd == nil {
		return false
	}
	select {
	case <-p.ended:
		return false
	default:
		return true
	}
}

// serving reports whether the node runs and is not paused.
func (p *process) serving() bool { return p.alive() && !p.paused.Load() }

// kill sends SIGKILL and waits.
func (p *process) kill() error {
	err := p.cmd.Process.Kill() // for a process that is ending, each system has other errors
	select {
	case <-p.ended:
	case <-time.After(testkit.Timeout):
		return errors.Join(fmt.Errorf("node %d was killed, and has not exited", p.index), err)
	}
	p.gone()
	return nil
}

// gone records that the process has exited.
func (p *process) gone() {
	p.cmd = nil
	p.paused.Store(false)
}

// earlyMax bounds the start of a program on a busy machine.
const earlyMax = 5 * time.Second

// terminate sends SIGTERM. It does not wait.
func (p *process) terminate() error {
	p.early = time.Since(p.started) < earlyMax
	return terminate(p.cmd.Process)
}

// awaitEnd waits until a terminated node has exited.
func (p *process) awaitEnd() error {
	select {
	case <-p.ended:
	case <-time.After(endMax):
		return fmt.Errorf("node %d has not exited after %v", p.index, endMax)
	}
	p.gone()
	// The signal kills a program that has not installed its handler yet.
	early := p.early && endedBySignal(p.err)
	if p.err != nil && !early {
		return fmt.Errorf("node %d exited with: %w", p.index, p.err)
	}
	return nil
}

// pause stops the process, and resume continues it.
func (p *process) pause() error {
	p.paused.Store(true)
	return pause(p.cmd.Process)
}

func (p *process) resume() error {
	err := resume(p.cmd.Process)
	p.started = time.Now() // it may have been paused before it installed its signal handler
	p.paused.Store(false)
	return err
}
