package cli

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"runtime"
	"strconv"
	"time"

	"github.com/quorate/quorate/lease"
)

// runHolding runs a command. It passes on the end of interrupt, and kills the command when the hold ends.
func (p *program) runHolding(interrupt context.Context, hold *lease.Hold, command []string) error {
	runtime.LockOSThread() // on Linux, the command is killed with the thread that has started it
	defer runtime.UnlockOSThread()
	child := exec.CommandContext(hold.Context(), command[0], command[1:]...)
	child.Stdin, child.Stdout, child.Stderr = p.in, p.out, p.log
	child.Env = append(os.Environ(), p.variable("lock-token")+"="+strconv.FormatUint(hold.Token(), 10))
	child.WaitDelay = time.Second // for output that its children keep open
	input, isFile := p.in.(*os.File)
	stop := superviseChild(child, isFile && isTerminal(input))
	err := child.Start()
	if err != nil && hold.Context().Err() == nil {
		return cannotStart(err)
	}
	if err == nil {
		defer context.AfterFunc(interrupt, stop)()
		_ = child.Wait() // its state says how it has ended
	}
	if hold.Context().Err() != nil {
		return unavailable(true, "the lock is lost, and the command was killed: %v", context.Cause(hold.Context()))
	}
	if code := exitCodeOf(child.ProcessState); code != exitOK {
		return &failure{exit: code, logged: true}
	}
	return nil
}

func cannotStart(err error) *failure {
	f := failed("start the command: %v", err)
	f.exit = exitCannotRun
	if errors.Is(err, exec.ErrNotFound) || errors.Is(err, os.ErrNotExist) {
		f.exit = exitNoCommand
	}
	return f
}
