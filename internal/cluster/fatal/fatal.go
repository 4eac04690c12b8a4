// Package fatal has the errors that stop a node, and says whether a restart helps.
package fatal

import "errors"

// Package node exports and documents these errors.
var (
	ErrPermanent = errors.New("a restart does not help")
	ErrRestart   = errors.New("restarting this node")
	ErrRemoved   = Permanent(errors.New("this node was removed from its cluster"))
	ErrOutdated  = Permanent(errors.New("the data directory of this node is an older copy"))
	ErrRecovered = Permanent(errors.New("this node's cluster was recovered without it"))
)

// Permanent returns an error that wraps err and ErrPermanent, and has only the text of err.
func Permanent(err error) error { return permanentError{err} }

type permanentError struct{ error }

func (p permanentError) Is(target error) bool { return target == ErrPermanent }
func (p permanentError) Unwrap() error        { return p.error }
