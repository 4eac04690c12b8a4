package integrity

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/quorate/quorate/internal/replication/transport"
)

// skipTimeouts is for how long a series skips a member that has not answered, in election timeouts.
const skipTimeouts = 30

// series compares one slice after another. A member that is silent or behind delays each slice for which it is asked by
// several election timeouts, so it is skipped for a while, unless the others cannot decide.
type series struct {
	monitor *Monitor
	// answering has the only members that are asked before skipUntil.
	answering []transport.NodeID
	skipUntil time.Time
}

// compare compares the next slice.
func (s *series) compare(ctx context.Context, request digestRequest) sliceResult {
	if time.Now().Before(s.skipUntil) {
		result := s.monitor.compareSlice(ctx, request, s.answering)
		if len(result.digests) == len(s.answering) && !result.isContested() {
			return result
		}
	}
	return s.compareOnAll(ctx, request)
}

// compareOnAll is compare without skipping a member.
func (s *series) compareOnAll(ctx context.Context, request digestRequest) sliceResult {
	m := s.monitor
	result := m.compareSlice(ctx, request, nil)
	s.answering, s.skipUntil = slices.Collect(maps.Keys(result.digests)), time.Time{}
	if result.incomplete {
		s.skipUntil = time.Now().Add(skipTimeouts * m.parts.ElectionTimeout)
	}
	return result
}
