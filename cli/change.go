package cli

import (
	"context"
	"errors"
	"strconv"
	"strings"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/base/backoff"
	"github.com/quorate/quorate/internal/calls/retry"
	"github.com/quorate/quorate/internal/resp"
)

// changeTimeoutMax is the longest time that a node spends on a change of the cluster.
const changeTimeoutMax = time.Minute

// change sends a subcommand of QUORATE that is safe to repeat, until a node has executed it, the nodes refuse it
// permanently, or the time is over. The failure has the outcome of all attempts.
func (r *clientFlags) change(ctx context.Context, end time.Time, words ...string) (refused bool, f *failure) {
	command := changeQuestion(words...)
	err := retry.Change(func() error {
		_, unknown, err := r.askEach(ctx, time.Until(end), command)
		if err != nil {
			return attemptError(err, unknown)
		}
		return nil
	}, func() bool { return pause(ctx, end) })
	if err == nil {
		return false, nil
	}
	return quorate.CodeOf(err) != quorate.CodeUnavailable, changeFailure(err)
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

// attemptError converts an error of askEach. It has CodeUnavailable if another attempt may help.
func attemptError(err error, unknown bool) *quorate.Error {
	e := &quorate.Error{Code: quorate.CodeUnavailable, OutcomeUnknown: unknown, Message: err.Error()}
	if f, ok := errors.AsType[*failure](err); ok {
		e.Code = f.Code
	}
	if refused, ok := errors.AsType[*refusal](err); ok {
		prefix := refused.answer.Prefix()
		e.Message = strings.TrimPrefix(refused.answer.Text(), prefix+" ")
		if prefix != "UNKNOWN" && prefix != "TRYAGAIN" {
			e.Code = quorate.CodeFailed
		}
	}
	return e
}

// changeFailure returns the failure for an error of attemptError.
func changeFailure(err error) *failure {
	unknown := quorate.OutcomeUnknown(err)
	if unknown || quorate.CodeOf(err) == quorate.CodeUnavailable {
		return unavailable(unknown, "%v", err)
	}
	return failed("%v", err)
}

const (
	// pollTimeout bounds one question for the status while a command waits.
	pollTimeout = 2 * time.Second
	// pollInterval is the pause between two questions.
	pollInterval = 100 * time.Millisecond
)

// pause waits before another attempt, and returns false if there is no time for one.
func pause(ctx context.Context, end time.Time) bool {
	if time.Until(end) < 2*pollInterval {
		return false
	}
	return backoff.Sleep(ctx, pollInterval)
}
