package core

import (
	"errors"
	"fmt"
)

// ErrClosed is quorate.ErrClosed. It is only ever the cause of an error, and a cause never leaves its process: for a remote
// caller, a closed node is one node that cannot serve.
var ErrClosed = errors.New("the client, node or server is closed")

// ErrClientClosed is the ErrClosed of a client, which has no other node to try.
var ErrClientClosed = fmt.Errorf("%w", ErrClosed)

// closedCause is the cause that WithClosed gives to an error.
type closedCause struct {
	// closed is or wraps ErrClosed. before is the previous cause, and may be nil.
	closed, before error
}

// Error implements error.
func (c *closedCause) Error() string { return errors.Join(c.closed, c.before).Error() }

// Is finds ErrClosed.
func (c *closedCause) Is(target error) bool { return errors.Is(c.closed, target) }

// Unwrap returns the previous cause.
func (c *closedCause) Unwrap() error { return c.before }

// WithClosed returns a copy of a *quorate.Error in which errors.Is also finds closed, which is or wraps ErrClosed. The code,
// the message and the outcome stay as they are. It returns any other error as it is.
func WithClosed(err, closed error) error {
	e, coded := Hooks.ErrorOf(err)
	if err == nil || err != coded {
		return err
	}
	e.Cause = &closedCause{closed, e.Cause}
	return e.Err()
}

// WithoutClosed undoes WithClosed, for an Executor that outlives its node.
func WithoutClosed(err error) error {
	e, coded := Hooks.ErrorOf(err)
	cause, closed := e.Cause.(*closedCause)
	if !closed || err != coded {
		return err
	}
	e.Cause = cause.before
	return e.Err()
}
