package backup

import "time"

// SetClock replaces the wall clock. It must be called before Run.
func (s *Scheduler) SetClock(now func() time.Time) { s.now = now }
