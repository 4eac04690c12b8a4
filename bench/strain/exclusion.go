package main

import (
	"fmt"
	"sync"
)

// exclusion checks that a lock has one holder at a time, and that its tokens rise. The zero value is a free lock.
type exclusion struct {
	// mu guards the fields below.
	mu      sync.Mutex
	holders int
	token   uint64
	// violation is the first one, or nil.
	violation error
}

// enter is called after the lock was granted.
func (e *exclusion) enter(token uint64) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.holders++
	if e.violation == nil && (e.holders > 1 || token <= e.token) {
		e.violation = fmt.Errorf("exclusion violated: token %d follows token %d, and the lock has %d holders", token, e.token, e.holders)
	}
	e.token = token
}

// leave is called before the lock is released.
func (e *exclusion) leave() {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.holders--
}

// err returns the first violation, or nil.
func (e *exclusion) err() error {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.violation
}
