package replica

import (
	"context"
	"log/slog"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal"
	"github.com/quorate/quorate/internal/base/backoff"
)

// auditRetry is the wait after a step of an audit has failed.
const auditRetry = time.Second

// auditGarbage looks once in each term that this node leads for garbage without a note: what a leader of release v0.2.0
// has left, or a restore of rows. It only reads unless it finds some.
func (p *proposer) auditGarbage(ctx context.Context, log *slog.Logger) {
	for audited := uint64(0); ctx.Err() == nil; {
		changed := p.group.Changed()
		if term, err := p.group.LeaderTerm(); err == nil && term != audited {
			audited = term
			for _, c := range p.machine.Collectors() {
				p.audit(ctx, c, term, log)
			}
		}
		select {
		case <-ctx.Done():
		case <-changed:
		}
	}
}

// audit runs the audit of a collector to its end, or to that of the term. It takes at most half of a processor.
func (p *proposer) audit(ctx context.Context, c internal.Collector, term uint64, log *slog.Logger) {
	for from := uint64(0); ; {
		began := time.Now()
		note, next, err := p.machine.Audit(c, from)
		pause := time.Since(began)
		if err == nil && note != nil {
			err = p.batch.Do(ctx, []quorate.Call{*note})[0].Err
		}
		switch {
		case err != nil:
			log.Debug("garbage collection scan failed; retrying", "error", err)
			pause = auditRetry
		case next == 0:
			return
		default:
			from = next
		}
		if !backoff.Sleep(ctx, pause) {
			return
		}
		if now, _ := p.group.LeaderTerm(); now != term {
			return
		}
	}
}
