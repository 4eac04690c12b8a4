package remote

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"io"
	"slices"
	"sync"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/cli/internal/failure"
	"github.com/quorate/quorate/internal/rowtool/bulk"
	"github.com/quorate/quorate/node"
)

// batchRoute takes the requests of package bulk.
const batchRoute = "batch"

// batchRoundsMax is how often a batch is sent to the members, each time for up to the timeout. A run of an hour must not end
// because one election was slow.
const batchRoundsMax = 4

// BatchSender returns the bulk.Send of the cluster. Check must have been called. It asks for the members only until it knows the leader.
func (r *Flags) BatchSender() bulk.Send {
	return (&batchSender{flags: r}).send
}

type batchSender struct {
	flags *Flags
	// mu guards the fields below, and lets one goroutine ask for the members.
	mu sync.Mutex
	// members has the leader first. It is nil if that may have changed.
	members []node.Member
	// answered is true once a member has answered a batch.
	answered bool
}

func (s *batchSender) send(ctx context.Context, id string, request *bulk.Request) (*bulk.Answer, error) {
	body := bulk.Encode(request)
	post := RowsPost{Route: batchRoute, id: id, Body: func() (io.Reader, int64) { return bytes.NewReader(body), int64(len(body)) }}
	unknown := false
	for round := 1; ; round++ {
		encoded, failed := s.try(ctx, post)
		answer := new(bulk.Answer)
		if failed == nil && bulk.Decode(encoded, answer) != nil {
			failed = &quorate.Error{Code: quorate.CodeInternal, OutcomeUnknown: true, Message: "the answer of the node cannot be read"}
		}
		wasReachable := s.note(failed == nil, answer.Remote)
		if failed == nil {
			return answer, nil
		}
		unknown = unknown || failed.OutcomeUnknown && request.Phase == bulk.Commit
		if failed.OutcomeUnknown = unknown; !wasReachable || round == batchRoundsMax || !failure.IsTemporary(failed.Code) || ctx.Err() != nil {
			return nil, failed
		}
	}
}

// note notes the result of a round, and reports whether the cluster has ever answered.
func (s *batchSender) note(answered, byFollower bool) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !answered || byFollower {
		s.members = nil
	}
	s.answered = s.answered || answered
	return s.answered
}

func (s *batchSender) try(ctx context.Context, post RowsPost) ([]byte, *quorate.Error) {
	members, err := s.knownMembers(ctx)
	if err != nil {
		code := quorate.CodeFailed
		if failed, ok := errors.AsType[*failure.Error](err); ok {
			code = cmp.Or(failed.Code, code)
		}
		return nil, &quorate.Error{Code: code, Message: err.Error()}
	}
	return s.flags.sendToAny(ctx, members, post)
}

func (s *batchSender) knownMembers(ctx context.Context) (_ []node.Member, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.members == nil {
		s.members, err = s.flags.leaderFirst(ctx)
	}
	return slices.Clone(s.members), err
}
