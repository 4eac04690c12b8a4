package node

import (
	"fmt"
	"strings"
	"sync"
	"time"
)

// stopMarkLifetime is how long the mark of MarkStopping lasts. The command prestop renews it every second. That command relies
// on a lifetime far below its own 30 s, so that it disregards the mark of a hook that was killed.
const stopMarkLifetime = 10 * time.Second

// stopMark says that the node was told to stop, and waits for other voters. It is never stored, so a restart clears it.
type stopMark struct {
	// mu guards the fields below.
	mu      sync.Mutex
	expires time.Time
	// awaited is the list of voters that was last logged.
	awaited string
}

// renew sets the mark, and reports whether it is new or awaits other voters than before.
func (m *stopMark) renew(awaited string) (changed bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	now := time.Now()
	changed = !now.Before(m.expires) || awaited != m.awaited
	m.expires = now.Add(stopMarkLifetime)
	m.awaited = awaited
	return changed
}

func (m *stopMark) isSet() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return time.Now().Before(m.expires)
}

// MarkStopping announces that the node will be stopped as soon as the awaited voters can serve. It sets Member.Stopping for
// 10 s, so call it repeatedly while you wait. The node logs the names whenever they change, and keeps serving and voting.
//
// The command prestop calls it, so that voters which were all told to stop do not wait for each other.
func (n innerNode) MarkStopping(awaited ...string) {
	names := fmt.Sprintf("%.1024s", strings.Join(awaited, ", "))
	if n.stopMark.renew(names) {
		n.config.Log.Warn("the node was told to stop, and waits until other voters can serve", "awaited", names)
	}
}
