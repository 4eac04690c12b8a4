package world

import (
	"errors"
	"slices"
	"time"

	"github.com/quorate/quorate/internal/test/sim/disk"
	"github.com/quorate/quorate/node"
)

// noteStart records the setting with which a node has started. The caller holds World.mu.
func (s *DiskState) noteStart(l *Process) {
	s.neverVote = l.NeverVote
	if l.NeverVote {
		s.startsAsObserver++
	} else {
		s.startsToVote++
	}
}

// StartsToVote counts how often a node has started without node.Config.NeverVote.
func (w *World) StartsToVote(id string) int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.Disks[id].startsToVote
}

// StartsAsObserver counts how often a node has started with node.Config.NeverVote.
func (w *World) StartsAsObserver(id string) int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.Disks[id].startsAsObserver
}

// Observers returns the members of a configuration that have no vote, and have last started with node.Config.NeverVote.
func (w *World) Observers(c disk.Configuration) (ids []string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, id := range c.Learners {
		if state := w.Disks[id]; state != nil && state.neverVote {
			ids = append(ids, id)
		}
	}
	return ids
}

// WithoutObservers returns a configuration with only the members that have a vote, or may get one.
func (w *World) WithoutObservers(c disk.Configuration) disk.Configuration {
	observers := w.Observers(c)
	c.Learners = slices.DeleteFunc(slices.Clone(c.Learners), func(id string) bool { return slices.Contains(observers, id) })
	return c
}

// RanSince reports whether a node runs, or has stopped after a moment.
func (w *World) RanSince(id string, moment time.Duration) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.Disks[id].stopped == 0 || w.Disks[id].stopped > moment
}

// needsOperator reports whether an observer that nobody has removed has stopped with an error after which no server restarts.
func (l *Process) needsOperator(err error) bool {
	w := l.Machine.World
	w.mu.Lock()
	defer w.mu.Unlock()
	_, asked := w.Requested[l.ID]
	return l.NeverVote && !asked && !errors.Is(err, node.ErrRestart)
}
