package cli

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"time"

	"github.com/spf13/cobra"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/cli/internal/failure"
	"github.com/quorate/quorate/cli/internal/process"
	"github.com/quorate/quorate/cli/internal/remote"
	"github.com/quorate/quorate/cli/internal/settings"
	"github.com/quorate/quorate/internal/calls/extension"
)

// Exit codes of lock for a command that cannot start, as in a shell.
const (
	exitCannotRun = 126
	exitNoCommand = 127
)

// lockFlags is the flags of the command lock.
type lockFlags struct {
	nodes *remote.Flags
	ttl   settings.PositiveDuration
	wait  settings.PositiveDuration
	try   bool
	limit int
	value string
	// holdMin is 0 unless it is set.
	holdMin settings.PositiveDuration
}

// leaseCommands returns the commands of a service that includes package lease.
func (p *program) leaseCommands() []*cobra.Command {
	if p.locks == nil {
		return nil
	}
	f := &lockFlags{nodes: p.NewClientFlags(), ttl: settings.PositiveDuration(10 * time.Second)}
	cmd := &cobra.Command{
		Use:     "lock NAME [-- COMMAND [ARGUMENT...]]",
		GroupID: process.GroupClient,
		Short:   "Run a command while holding a lock",
		Long: `Wait for a lock, run a command, and release the lock when the command exits.
The command receives the fencing token in $` + p.Variable("lock-token") + `. Without a
command, print the token and hold the lock until interrupted.

The exit code is the command's exit code, 6 if others still hold the lock, or 4 if
the lock is lost. In that case the command and all processes that it has started are
killed before anyone else can acquire the lock or, after a break, a forced release
or a restore, at the next renewal. Signals are forwarded, and the lock is held until
all of those processes have exited.`,
		Example: "  " + p.Name + " lock report -- ./make-report.sh\n  " + p.Name + " lock uploads --limit 4 --wait 1m -- rsync -a in/ out/\n  " +
			p.Name + " lock nightly --try --hold-at-least 10m -- ./nightly.sh",
		RunE: func(cmd *cobra.Command, words []string) error {
			switch {
			case len(words) == 0 || cmd.ArgsLenAtDash() == 0:
				return settings.Missing(cmd, "NAME")
			case cmd.ArgsLenAtDash() > 1: // as in --try true -- JOB, which would run the program true
				return failure.Usage("%.64q stands between the name and --: put the whole command after --, and give a switch no value", words[1])
			case f.limit < 1 || f.limit > p.locks.HoldersMax:
				return failure.Usage("--limit is %d: must be from 1 to %d", f.limit, p.locks.HoldersMax)
			case f.try && (f.wait > 0 || f.limit != 1):
				return failure.Usage("--try cannot be combined with --wait or --limit")
			}
			return p.runLock(cmd.Context(), f, words[0], words[1:])
		},
	}
	flags := cmd.Flags()
	flags.Var(&f.ttl, "ttl", "how long the lock outlives this process, and how long an outage may last before the command is killed")
	flags.Var(&f.wait, "wait", "give up after waiting this long for the lock (default: no limit)")
	flags.BoolVar(&f.try, "try", false, "give up immediately if the lock is held")
	flags.IntVar(&f.limit, "limit", 1, "maximum number of concurrent holders")
	flags.Var(&f.holdMin, "hold-at-least", "keep the lock taken for this long after the grant, even if the command or this process ends sooner")
	flags.StringVar(&f.value, "value", "", "text that others see beside the holder")
	f.nodes.AddTo(cmd)
	return []*cobra.Command{cmd, p.locksCommand()}
}

// runLock holds a lock while a command runs, or until ctx ends if there is none.
func (p *program) runLock(ctx context.Context, f *lockFlags, name string, command []string) error {
	if len(command) > 0 {
		if _, err := exec.LookPath(command[0]); err != nil { // before it waits for hours
			return cannotStart(err)
		}
	}
	s, err := f.nodes.Open(ctx)
	if err != nil {
		return err
	}
	defer s.Close()
	opening, cancel := context.WithTimeout(s.Context, f.nodes.Timeout)
	defer cancel()
	session, err := p.locks.Keep(opening, s.Client, time.Duration(f.ttl))
	if err != nil {
		return s.Outcome(false, err) // a session that was opened after all expires
	}
	defer func() {
		closing, cancel := context.WithTimeout(context.WithoutCancel(ctx), f.nodes.Timeout)
		defer cancel()
		if err := session.Close(closing); err != nil {
			fmt.Fprintf(p.Log, "the lock could not be released and will expire: %v\n", err)
		}
	}()
	hold, err := f.acquire(ctx, session, name)
	switch {
	case ctx.Err() != nil:
		return failure.New("interrupted")
	case errors.Is(err, p.locks.ErrHeld), errors.Is(err, context.DeadlineExceeded) && f.wait > 0:
		return &failure.Error{Problem: failure.Problem{Message: fmt.Sprintf("the lock %q is held by %s", name, p.describeHolders(s, name)), Code: p.locks.ErrHeld.Code}, Exit: failure.ExitConflict}
	case errors.Is(err, p.locks.ErrEnded):
		return failure.Unavailable(false, "the session expired while waiting for the lock %q", name)
	case quorate.CodeOf(err) == quorate.CodeConflict:
		return &failure.Error{Problem: failure.Problem{Message: err.Error(), Code: p.locks.ErrHeld.Code}, Exit: failure.ExitConflict}
	case err != nil:
		return s.Outcome(false, err)
	case len(command) > 0:
		return p.runHolding(ctx, hold, command)
	}
	if _, err := fmt.Fprintln(p.Out, hold.Token()); err != nil {
		return failure.OfOutput(err)
	}
	select {
	case <-ctx.Done():
		return nil
	case <-hold.Context().Done():
		return failure.Unavailable(false, "the lock is lost: %v", context.Cause(hold.Context()))
	}
}

func (f *lockFlags) acquire(ctx context.Context, session extension.LockSession, name string) (extension.Hold, error) {
	if f.wait > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, time.Duration(f.wait))
		defer cancel()
	}
	return session.Acquire(ctx, extension.LockRequest{Name: name, Value: f.value, Limit: f.limit, Try: f.try, HoldMin: time.Duration(f.holdMin)})
}
