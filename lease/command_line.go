package lease

import (
	"context"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/calls/extension"
	"github.com/quorate/quorate/internal/core"
)

// commandLine serves the commands lock, locks and top of package cli, which must not import this package.
var commandLine = bridge.Extend(core.Extension{Name: "lease.command_line", Value: &extension.Locks{
	Parts: definitions, HoldersMax: HoldersMax,
	ErrHeld: ErrHeld, ErrEnded: ErrEnded, ErrLapsed: ErrLapsed,
	Keep: keepForCommand, List: listForCommand, Overview: overviewForCommand,
}})

// commandSession implements extension.LockSession.
type commandSession struct{ session *Session }

func keepForCommand(ctx context.Context, on quorate.Executor, ttl time.Duration) (extension.LockSession, error) {
	session, err := Keep(ctx, on, ttl)
	if err != nil {
		return nil, err
	}
	return commandSession{session}, nil
}

func (s commandSession) Acquire(ctx context.Context, r extension.LockRequest) (extension.Hold, error) {
	hold, err := s.session.Acquire(ctx, Acquire{Name: r.Name, Value: r.Value, Limit: r.Limit, Try: r.Try, HoldMin: r.HoldMin})
	if err != nil {
		return nil, err
	}
	return hold, nil
}

func (s commandSession) Close(ctx context.Context) error { return s.session.Close(ctx) }

func listForCommand(ctx context.Context, on quorate.Executor, prefix, after string) (extension.ClaimPage, error) {
	page, err := quorate.Ask(ctx, on, Locks{Prefix: prefix, After: after})
	return extension.ClaimPage{Claims: claimsForCommand(page.Claims), Next: page.Next, More: page.More}, err
}

func overviewForCommand(ctx context.Context, on quorate.Executor) (extension.LocksSummary, error) {
	s, err := quorate.Ask(ctx, on, Overview{})
	summary := extension.LocksSummary{Held: s.Held, Contended: s.Contended, Queued: s.Queued, Partial: s.Partial}
	for _, l := range s.Locks {
		summary.Locks = append(summary.Locks, extension.LockSummary{
			Name: l.Name, Held: l.Held, Queued: l.Queued,
			Holders: claimsForCommand(l.Holders), Queue: claimsForCommand(l.Queue),
		})
	}
	return summary, err
}

func claimsForCommand(list []Claim) (converted []extension.Claim) {
	for _, c := range list {
		converted = append(converted, extension.Claim{
			Name: c.Name, State: string(c.State), Host: c.Host, Process: c.Process, User: c.User,
			Age: c.Age, Session: uint64(c.Session), Claim: c.Claim, Token: c.Token, Value: c.Value,
		})
	}
	return converted
}
