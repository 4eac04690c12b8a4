package cli

import (
	"cmp"
	"context"
	"errors"
	"os"
	"os/exec"
	"strconv"

	"github.com/quorate/quorate/cli/internal/failure"
	"github.com/quorate/quorate/cli/internal/screen"
	"github.com/quorate/quorate/internal/calls/extension"
	"github.com/quorate/quorate/internal/sys/job"
)

// runHolding runs a command until all of its processes have exited. It passes on the end of interrupt, and kills the
// processes when the hold ends.
func (p *program) runHolding(interrupt context.Context, hold extension.Hold, command []string) error {
	code, err := job.Command{
		Args:  command,
		Env:   append(os.Environ(), p.Variable("lock-token")+"="+strconv.FormatUint(hold.Token(), 10)),
		Stdin: p.In, Stdout: screen.Unescaped(p.Out), Stderr: screen.Unescaped(p.Log),
		ForwardSignals: p.OwnsSignals,
	}.Run(interrupt, hold)
	switch {
	case errors.Is(err, job.ErrLost):
		// The job may be killed at its deadline just before a renewal succeeds, and then the context has no cause.
		cause := cmp.Or(context.Cause(hold.Context()), p.locks.ErrLapsed)
		return failure.Unavailable(true, "the lock is lost, and the command was killed: %v", cause)
	case errors.Is(err, job.ErrInterrupted):
		p.interrupted = true
		return &failure.Error{Exit: code, Logged: true}
	case err != nil:
		return cannotStart(err)
	case code != failure.ExitOK:
		return &failure.Error{Exit: code, Logged: true}
	}
	return nil
}

func cannotStart(err error) *failure.Error {
	f := failure.New("start the command: %v", err)
	f.Exit = exitCannotRun
	if errors.Is(err, exec.ErrNotFound) || errors.Is(err, os.ErrNotExist) {
		f.Exit = exitNoCommand
	}
	return f
}
