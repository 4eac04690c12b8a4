// Package chanmutex provides a mutex that may be held during I/O. testing/synctest does not advance time while a goroutine
// waits for a sync.Mutex.
package chanmutex

// Mutex is a channel with room for one holder.
type Mutex chan struct{}

// New returns an unlocked mutex.
func New() Mutex { return make(Mutex, 1) }

// Lock waits for the mutex.
func (m Mutex) Lock() { m <- struct{}{} }

// Unlock releases the mutex.
func (m Mutex) Unlock() { <-m }

// TryLock locks the mutex if it is free, and reports whether it did.
func (m Mutex) TryLock() bool {
	select {
	case m <- struct{}{}:
		return true
	default:
		return false
	}
}
