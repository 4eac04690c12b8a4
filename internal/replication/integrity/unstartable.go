package integrity

import (
	"time"

	"github.com/quorate/quorate/internal/replication/transport"
)

// unstartableTime is for how long NoteUnstartable counts. Such a node asks several times a second.
const unstartableTime = 10 * time.Second

// NoteUnstartable is called when a member says that it cannot start, because its data is damaged.
func (m *Monitor) NoteUnstartable(member transport.NodeID) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.unstartable[member] = time.Now()
}

// IsUnstartable reports whether a member has said so a moment ago.
func (m *Monitor) IsUnstartable(member transport.NodeID) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return time.Since(m.unstartable[member]) < unstartableTime
}
