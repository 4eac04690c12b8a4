package core

import "iter"

// Scan is the rows of a range, as a part of a handle. The zero Scan has none.
type Scan struct {
	view *Handle
	// rows yields slots, which its loop releases. It runs while the handle is locked.
	rows iter.Seq[*Slot]
}

// Each calls yield with each row, until that returns false. yield must not keep the slot.
func (s Scan) Each(yield func(*Slot) bool) {
	if s.rows == nil {
		return
	}
	l := loop{view: s.view}
	defer l.end()
	if !l.begin() {
		return
	}
	s.rows(func(row *Slot) bool {
		l.pause()
		more := yield(row)
		row.Release()
		return l.resume(more)
	})
}

// ScanState is ReadState.Scan for code that users may call with a handle that has ended.
func ScanState(view *Handle, start, end []byte) iter.Seq2[[]byte, []byte] {
	return view.guardScan(func() iter.Seq2[[]byte, []byte] { return view.state.Scan(start, end) })
}

// guardScan returns the scan of the state that begin makes, as a part of the handle.
func (h *Handle) guardScan(begin func() iter.Seq2[[]byte, []byte]) (seq iter.Seq2[[]byte, []byte]) {
	seq = func(func(key, value []byte) bool) {}
	defer h.leave()
	if !h.enter() {
		return seq
	}
	stored := begin()
	return func(yield func(key, value []byte) bool) {
		l := loop{view: h}
		defer l.end()
		if !l.begin() {
			return
		}
		stored(func(key, value []byte) bool {
			l.pause()
			return l.resume(yield(key, value))
		})
	}
}

// loop locks a handle while a scan advances, and unlocks it while the body of the user's loop runs.
type loop struct {
	view   *Handle
	locked bool
}

// begin reports whether the call is still running.
func (l *loop) begin() bool {
	l.locked = true
	return l.view.enter()
}

func (l *loop) pause() {
	l.locked = false
	l.view.mu.Unlock()
}

// resume reports whether the scan continues after a body that wants more rows or not.
func (l *loop) resume(more bool) bool {
	if more {
		return l.begin()
	}
	l.locked = true
	l.view.mu.Lock()
	return false
}

// end must be deferred. It leaves a panic of the body alone.
func (l *loop) end() {
	if l.locked {
		l.view.unlock(recover())
	}
}
