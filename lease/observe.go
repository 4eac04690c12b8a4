package lease

import (
	"context"
	"errors"
	"iter"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/base/backoff"
)

// Observe yields the leader of an election, and then each new leader. While there is no leader, the Holder is
// zero. A leader that comes and goes while the loop is busy is skipped.
//
// Observe waits through outages. It ends with the error of ctx, or with a permanent error, such as CodeForbidden or
// quorate.ErrClosed.
func Observe(ctx context.Context, on quorate.Executor, name string) iter.Seq2[Holder, error] {
	return func(yield func(Holder, error) bool) {
		// Without the deadline of ctx, which would end each wait a little early.
		calls, stop := context.WithCancel(context.WithoutCancel(ctx))
		defer stop()
		defer context.AfterFunc(ctx, stop)()
		query := Holders{Name: name}
		for ctx.Err() == nil {
			roster, err := quorate.Ask(calls, on, query, quorate.Wait(quorate.WaitMax))
			switch {
			case err == nil:
				var leader Holder
				if len(roster.Holders) > 0 {
					leader = roster.Holders[0]
				}
				if !yield(leader, nil) {
					return
				}
				query.Seen = &roster.Version
			case errors.Is(err, errUnchanged):
			case isTransient(err):
				backoff.Sleep(ctx, retryPause)
			default:
				yield(Holder{}, err)
				return
			}
		}
		yield(Holder{}, ctx.Err())
	}
}
