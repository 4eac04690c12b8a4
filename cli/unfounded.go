package cli

import (
	"context"
	"encoding/json"
	"errors"
	"time"

	"github.com/quorate/quorate/internal/resp"
	"github.com/quorate/quorate/node"
)

// A node that has no cluster refuses each kind of request in another way, and no retry helps until somebody runs init. Its status
// has the one explanation, which says when to run init and when not to.

// unfoundedTimeout bounds the question for that status, after a command has failed.
const unfoundedTimeout = time.Second

// unfounded returns the failure of a command whose node has no cluster, or nil.
func unfounded(status node.Status) *failure {
	if status.Cluster != "" || status.NotReady == "" {
		return nil
	}
	return unavailable(false, "%s", status.NotReady)
}

// askUnfounded is unfounded for the status of the first node that answers.
func (r *clientFlags) askUnfounded(ctx context.Context) *failure {
	_, status, err := r.readStatus(ctx, unfoundedTimeout)
	if err != nil {
		return nil // the command's own failure stands
	}
	return unfounded(status)
}

// readStatus returns the status of the first node that answers.
func (r *clientFlags) readStatus(ctx context.Context, timeout time.Duration) (answer []byte, status node.Status, err error) {
	answer, err = r.ask(ctx, timeout, func(time.Duration) []byte { return resp.AppendCall(nil, "QUORATE", []byte("STATUS")) })
	if err != nil {
		if f, ok := errors.AsType[*failure](err); ok {
			return nil, status, f
		}
		return nil, status, unavailable(false, "%v", err)
	}
	if err := json.Unmarshal(answer, &status); err != nil {
		return nil, status, failed("the reply is not a valid status: %v", err)
	}
	return answer, status, nil
}
