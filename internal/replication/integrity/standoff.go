package integrity

import (
	"context"
	"time"

	"github.com/quorate/quorate/internal/transport"
)

// hasLastCopy reports whether another member knows that it is damaged, and each of the rest is damaged too or lacks entries
// that only a snapshot can replace. No comparison can find a majority then until this node has sent its state, which a
// suspect node does not do.
func (m *Monitor) hasLastCopy() bool {
	ctx, cancel := context.WithTimeout(m.ctx, prepareTimeouts*m.parts.ElectionTimeout)
	defer cancel()
	members, first := m.parts.Group.Members(), m.parts.WAL.FirstIndex()
	conditions, _ := conditionMethod.askAll(ctx, m, members, struct{}{})
	anyDamaged := false
	for _, member := range members {
		c, answered := conditions[member.ID]
		if member.ID == m.parts.Self {
			continue
		}
		if !answered {
			c.Damaged = m.isUnstartable(member.ID)
			answered = c.Damaged
		}
		if !answered || !c.Damaged && c.Index+1 >= first {
			return false
		}
		anyDamaged = anyDamaged || c.Damaged
	}
	return anyDamaged
}

// unstartableTime is for how long NoteUnstartable counts. Such a node asks several times a second.
const unstartableTime = 10 * time.Second

// NoteUnstartable is called when a member says that it cannot start, because its data is damaged.
func (m *Monitor) NoteUnstartable(member transport.NodeID) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.unstartable[member] = time.Now()
}

func (m *Monitor) isUnstartable(member transport.NodeID) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return time.Since(m.unstartable[member]) < unstartableTime
}
