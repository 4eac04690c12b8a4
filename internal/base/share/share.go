// Package share divides what is limited among callers, so that the one that holds most is refused
// first.
package share

import "sync"

// perFree is how many times as much as is free a caller may hold. One caller alone gets three
// quarters of a pool, the next one three quarters of the rest, and so on: there is always some left
// for a new one. Nobody has to know how many callers there are.
const perFree = 3

// Fair reports whether a caller may hold so much while that much is free.
func Fair(held, free int64) bool { return free >= 0 && held <= perFree*free+1 }

// Pool is something limited: places, bytes, or ids.
type Pool struct {
	limit int64

	// mu guards the fields below.
	mu   sync.Mutex
	used int64
	held map[string]int64 // by caller, without zeros
	// texts is the long texts that accounts hold, by their memory.
	texts map[*byte]heldText
}

// NewPool returns a pool with so many units.
func NewPool(limit int64) *Pool {
	return &Pool{limit: limit, held: make(map[string]int64), texts: make(map[*byte]heldText)}
}

// Take gives a caller n units, or none, and then returns false. It never waits.
func (p *Pool) Take(caller string, n int64) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.take(caller, n)
}

// take is Take while mu is held.
func (p *Pool) take(caller string, n int64) bool {
	if !Fair(p.held[caller]+n, p.limit-p.used-n) {
		return false
	}
	p.used += n
	p.held[caller] += n
	return true
}

// Used returns how many units all callers hold.
func (p *Pool) Used() int64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.used
}

// Return takes n units back from a caller.
func (p *Pool) Return(caller string, n int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.giveBack(caller, n)
}

// giveBack is Return while mu is held.
func (p *Pool) giveBack(caller string, n int64) {
	p.used -= n
	if p.held[caller] -= n; p.held[caller] == 0 {
		delete(p.held, caller)
	}
}
