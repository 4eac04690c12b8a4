package remote

import (
	"context"
	"encoding/json"
	"errors"
	"time"

	"github.com/quorate/quorate/cli/internal/failure"
	"github.com/quorate/quorate/internal/resp"
	"github.com/quorate/quorate/node"
)

// A node that has no cluster refuses each kind of request in another way, and no retry helps until somebody runs init. Its status
// has the one explanation, which says when to run init and when not to.

// unfoundedTimeout bounds the question for that status, after a command has failed.
const unfoundedTimeout = time.Second

// Unfounded returns the failure of a command whose node has no cluster, or nil.
func Unfounded(status node.Status) *failure.Error {
	if status.Cluster != "" || status.NotReady == "" {
		return nil
	}
	return failure.Unavailable(false, "%s", status.NotReady)
}

// AskUnfounded is unfounded for the status of the first node that answers.
func (r *Flags) AskUnfounded(ctx context.Context) *failure.Error {
	// A node in a cluster answers this question at once, whereas its status may wait for silent members.
	_, err := r.AskValue(ctx, unfoundedTimeout, func(time.Duration) []byte { return resp.AppendCall(nil, "QUORATE", []byte("CLUSTER")) })
	if _, isRefusal := errors.AsType[*Refusal](err); !isRefusal {
		return nil
	}
	_, status, err := r.ReadStatus(ctx, unfoundedTimeout)
	if err != nil {
		return nil // the command's own failure stands
	}
	return Unfounded(status)
}

// ReadStatus returns the status of the first node that answers.
func (r *Flags) ReadStatus(ctx context.Context, timeout time.Duration) (answer []byte, status node.Status, err error) {
	answer, err = r.Ask(ctx, timeout, func(time.Duration) []byte { return resp.AppendCall(nil, "QUORATE", []byte("STATUS")) })
	if err != nil {
		if f, ok := errors.AsType[*failure.Error](err); ok {
			return nil, status, f
		}
		return nil, status, failure.Unavailable(false, "%v", err)
	}
	if err := json.Unmarshal(answer, &status); err != nil {
		return nil, status, failure.New("the reply is not a valid status: %v", err)
	}
	return answer, status, nil
}
