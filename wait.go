package quorate

import (
	"time"

	"github.com/quorate/quorate/internal/engine"
)

// Blocked returns the error with which a command or query reports that it cannot proceed yet:
//
//	return Job{}, quorate.Blocked(ErrEmpty)
//
// As with any error, the writes of the operation are undone. A caller without the option Wait gets err
// immediately. With Wait, the operation runs again whenever a row or range that it has read changes.
func Blocked(err error) error { return BlockedUntil(time.Time{}, err) }

// BlockedUntil is Blocked for an operation that also runs again when View.Now reaches until. If until is
// the zero time, it is equivalent to Blocked.
func BlockedUntil(until time.Time, err error) error {
	if err == nil {
		err = Errorf(CodeConflict, "the operation is blocked")
	}
	return &engine.Blocked{Err: err, Until: until}
}

// Wait lets a command or query wait while it returns Blocked, for up to d and at most WaitMax. After that, or
// shortly before the deadline of the context, the operation runs one last time and its reply is final. With
// Once, only the final reply is cached.
//
// Callers are served in the order in which they began to wait, in the log entry of the write that unblocks them.
// A call whose context is canceled stops waiting and has no effect. If it was being committed at that moment, the
// caller still gets the result.
//
// Without a deadline, the call is retried for 5 s beyond d. A call with this option must be the
// only call passed to Execute.
func Wait(d time.Duration) Option {
	return func(c *Call) {
		c.raw.Wait = nil
		if d > 0 {
			c.raw.Wait = &engine.Wait{Max: d}
		}
	}
}

// checkWait refuses a wait over the limit.
func checkWait(call *Call) error {
	if wait := call.raw.Wait; wait != nil && wait.Max > WaitMax {
		return Errorf(CodeInvalid, "a wait of %v is over the limit of %v: use a shorter wait and call again when it ends", wait.Max, WaitMax)
	}
	return nil
}
