package remote

import (
	"context"
	"errors"
	"strconv"
	"strings"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/cli/internal/failure"
	"github.com/quorate/quorate/internal/base/backoff"
	"github.com/quorate/quorate/internal/calls/retry"
	"github.com/quorate/quorate/internal/resp"
)

// changeTimeoutMax is the longest time that a node spends on a change of the cluster.
const changeTimeoutMax = time.Minute

// Change sends a subcommand of QUORATE that is safe to repeat, until a node has executed it, the nodes refuse it
// permanently, or the time is over. The failure has the outcome of all attempts.
func (r *Flags) Change(ctx context.Context, end time.Time, words ...string) (refused bool, f *failure.Error) {
	command := changeQuestion(words...)
	err := retry.Change(func() error {
		_, unknown, err := r.AskEach(ctx, time.Until(end), command)
		if err != nil {
			return AttemptError(err, unknown)
		}
		return nil
	}, func() bool { return Pause(ctx, end) })
	if err == nil {
		return false, nil
	}
	return quorate.CodeOf(err) != quorate.CodeUnavailable, ChangeFailure(err)
}

// changeQuestion returns a subcommand of QUORATE that ends with its timeout.
func changeQuestion(words ...string) question {
	return func(left time.Duration) []byte {
		var args [][]byte
		for _, word := range words {
			args = append(args, []byte(word))
		}
		left = min(left-left/10, changeTimeoutMax) // the node knows why it takes long, and must answer before
		return resp.AppendCall(nil, "QUORATE", append(args, strconv.AppendInt(nil, max(left.Milliseconds(), 1), 10))...)
	}
}

// AttemptError converts an error of AskEach. It has CodeUnavailable if another attempt may help.
func AttemptError(err error, unknown bool) *quorate.Error {
	e := &quorate.Error{Code: quorate.CodeUnavailable, OutcomeUnknown: unknown, Message: err.Error()}
	if f, ok := errors.AsType[*failure.Error](err); ok {
		e.Code = f.Code
	}
	if refused, ok := errors.AsType[*Refusal](err); ok {
		prefix := refused.Answer.Prefix()
		e.Message = strings.TrimPrefix(refused.Answer.Text(), prefix+" ")
		if prefix != "UNKNOWN" && prefix != "TRYAGAIN" {
			e.Code = quorate.CodeFailed
		}
	}
	return e
}

// ChangeFailure returns the failure for an error of AttemptError.
func ChangeFailure(err error) *failure.Error {
	unknown := quorate.OutcomeUnknown(err)
	if unknown || quorate.CodeOf(err) == quorate.CodeUnavailable {
		return failure.Unavailable(unknown, "%v", err)
	}
	return failure.New("%v", err)
}

const (
	// PollTimeout bounds one question for the status while a command waits.
	PollTimeout = 2 * time.Second
	// PollInterval is the pause between two questions.
	PollInterval = 100 * time.Millisecond
)

// Pause waits before another attempt, and returns false if there is no time for one.
func Pause(ctx context.Context, end time.Time) bool {
	if time.Until(end) < 2*PollInterval {
		return false
	}
	return backoff.Sleep(ctx, PollInterval)
}
