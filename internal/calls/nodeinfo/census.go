package nodeinfo

import (
	"context"
	"encoding/json"

	"github.com/quorate/quorate"
)

// Census lets a server ask all other servers of its cluster about their clients, which are no part of the replicated state.
// Package respapi defines the questions and the answers.
type Census interface {
	// Ask returns the answers of the other servers, on this node and on all other members. If a member does not answer, Ask
	// returns the remaining answers and an error, whose text any user may see.
	Ask(ctx context.Context, question json.RawMessage) ([]json.RawMessage, error)
	// AskResponsive is Ask for a caller that cannot report an error. It waits at most a second, and leaves out a member that
	// has missed an earlier question until that member answers in time. It does not confirm that this node knows all members.
	// The question may be repeated, so it must change nothing.
	AskResponsive(ctx context.Context, question json.RawMessage) []json.RawMessage
	// Leave ends the questions to this server.
	Leave()
}

// AnswerFunc answers a question of another server. It may be called concurrently.
type AnswerFunc func(ctx context.Context, question json.RawMessage) (json.RawMessage, error)

type hasCensus interface{ JoinCensus(AnswerFunc) Census }

// JoinCensus adds a server to the census of the node behind an Executor. It returns nil without a node.
func JoinCensus(on quorate.Executor, answer AnswerFunc) Census {
	if node := find[hasCensus](on, nil); node != nil {
		return node.JoinCensus(answer)
	}
	return nil
}
