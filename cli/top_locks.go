package cli

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/cli/internal/remote"
	"github.com/quorate/quorate/cli/internal/screen"
	"github.com/quorate/quorate/internal/calls/extension"
	"github.com/quorate/quorate/internal/text/shellword"
)

const (
	// topLocks bounds the locks on the screen, and lockColumns the width of each name.
	topLocks, lockColumns = 5, 40
	// locksEvery is the number of screens for each query of the locks, which may count 50,000 claims.
	locksEvery = 5
)

// lockPanel is what top knows about the locks. Without a summary or an error, the cluster cannot list locks.
type lockPanel struct {
	summary *extension.LocksSummary
	err     error
}

// readLocks asks for the locks that the user may see.
func (p *program) readLocks(ctx context.Context, nodes *remote.Flags) lockPanel {
	ctx, cancel := context.WithTimeout(ctx, min(nodes.Timeout, remote.PollTimeout))
	defer cancel()
	s, err := nodes.Open(ctx)
	if err != nil {
		return lockPanel{err: err}
	}
	defer s.Close()
	summary, err := p.locks.Overview(s.Context, s.Client)
	switch {
	case err == nil:
		return lockPanel{summary: &summary}
	case quorate.CodeOf(err) == quorate.CodeUnknownOperation:
		// The nodes may run a release of the service that does not include lease.Service yet.
		return lockPanel{}
	}
	return lockPanel{err: err}
}

// lockLines returns the totals, the locks with the longest waits, and the command that frees the first lock.
func (t *topScreen) lockLines() []screen.Line {
	if t.locks.err != nil {
		return []screen.Line{labeled(rankFact, "locks", "cannot be listed: "+t.locks.err.Error())}
	}
	s := t.locks.summary
	if s == nil {
		return nil
	}
	totals := fmt.Sprintf("%d held, %d contended, %d queued", s.Held, s.Contended, s.Queued)
	if s.Partial {
		totals += " among the first names; there are more"
	}
	lines := []screen.Line{labeled(rankFact, "locks", totals)}
	for i, l := range s.Locks[:min(len(s.Locks), topLocks)] {
		line := labeled(rankLaterLock, "", describeLock(l))
		if l.Queued == 0 {
			line.Rank, line.Optional = rankEvent+i, true
		}
		lines = append(lines, line)
		if i == 0 && l.Queued > 0 && len(l.Holders) > 0 {
			lines[0].Rank = rankHeadline
			lines[1].Rank = rankFirstLock
			lines = append(lines, wrapped(rankFirstStep, "", "if it is stuck: "+t.breakCommand(l.Holders[0])))
		}
	}
	return lines
}

func describeLock(l extension.LockSummary) string {
	text := screen.Size{Columns: lockColumns}.Clip(screen.Escape(l.Name)) + ":"
	if len(l.Holders) > 0 {
		text += fmt.Sprintf(" %s by %s", l.Holders[0].State, describeClaim(l.Holders[0]))
	}
	if l.Held > 1 {
		text += fmt.Sprintf(" and by %d more", l.Held-1)
	}
	if len(l.Queue) > 0 {
		text += fmt.Sprintf("; %d queued, first %s", l.Queued, describeClaim(l.Queue[0]))
	}
	return text
}

func describeClaim(c extension.Claim) string {
	who := cmp.Or(c.Host, fmt.Sprint("session ", c.Session))
	if c.Process != 0 {
		who += fmt.Sprintf("[%d]", c.Process)
	}
	return fmt.Sprintf("%s for %v", who, c.Age.Truncate(time.Second))
}

// breakCommand returns the command that takes a lock away. It has the token, so that it cannot hit a later holder.
func (t *topScreen) breakCommand(holder extension.Claim) string {
	p := t.program
	name := holder.Name
	if !shellword.IsPlain(name) {
		name = shellword.Escape(name) + " --escaped"
	}
	return fmt.Sprintf("%s %s --name %s --token %d%s", p.Typed(), p.commandOf["LEASE.BREAK"], name, holder.Token, t.flags)
}
