//go:build long

package chaos

import (
	"cmp"
	"fmt"
	"os"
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
	// proc is the latest run of the node.
	proc procs.Process
	// started is when the process was last started, or resumed. early is true if it was terminated soon
	// after.
	started time.Time
	early   bool
	// paused may be read by any goroutine.
	paused atomic.Bool
}

// endMax bounds a graceful shutdown: 10 s to transfer leadership and answer calls in progress, and
// 10 s to close.
const endMax = 25*time.Second + testkit.Timeout

// start runs the node. It does not wait until it is ready.
func (p *process) start() error {
	p.proc = procs.Process{Log: p.log}
	if p.own {
		program, err := os.Executable()
		if err != nil {
			return err
		}
		variable, err := p.config.variable()
		if err != nil {
			return err
		}
		p.proc.Path, p.proc.Env = program, append(os.Environ(), variable)
	} else {
		p.proc.Path, p.proc.Args = cmp.Or(p.program, binary), p.config.args()
		p.proc.Env = append([]string{}, p.env...) // without the user's settings, such as QUORATE_JOIN
	}
	err := p.proc.Start()
	p.started = time.Now()
	return p.wrap(err)
}

// wrap adds the index of the node to an error, unless it is nil.
func (p *process) wrap(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("node %d: %w", p.index, err)
}

// alive returns nil if the process runs, paused or not.
func (p *process) alive() error { return p.wrap(p.proc.Alive()) }

// serving reports whether the node runs and is not paused.
func (p *process) serving() bool { return p.alive() == nil && !p.paused.Load() }

// kill sends SIGKILL and waits.
func (p *process) kill() error {
	defer p.paused.Store(false)
	return p.wrap(p.proc.Kill())
}

// earlyMax bounds the start of a program on a busy machine.
const earlyMax = 5 * time.Second

// terminate sends SIGTERM. It does not wait.
func (p *process) terminate() error {
	p.early = time.Since(p.started) < earlyMax
	return p.proc.Terminate()
}

// awaitEnd waits until a terminated node has exited.
func (p *process) awaitEnd() error {
	defer p.paused.Store(false)
	err := p.proc.Wait(endMax)
	if p.early && procs.KilledByTerminate(err) {
		return nil // the program had not installed its handler yet
	}
	return p.wrap(err)
}

// pause stops the process, and resume continues it.
func (p *process) pause() error {
	p.paused.Store(true)
	return p.proc.Pause()
}

func (p *process) resume() error {
	err := p.proc.Resume()
	p.started = time.Now() // it may have been paused before it installed its signal handler
	p.paused.Store(false)
	return err
}
