package dump

import (
	"fmt"
	"strconv"
)

// Report is the result of an import, also of one that has failed.
type Report struct {
	// Stored counts the objects of a text, or the keys of Redis or etcd.
	Stored int
	// Expired counts what was not stored because its expiry had passed.
	Expired int
	// Warnings are about data that has arrived, or that the caller did not ask for.
	Warnings []string
}

// Position is a place in the source of an import or an export. The zero Position is the whole source.
type Position struct {
	// Line counts from 1. It is 0 for a key of a server or of etcd.
	Line int
	// Object counts all objects from 1. It is 0 unless an earlier object begins on the same line.
	Object int
	// Key is nil if it is unknown.
	Key *string
	// Database is that of the key in the cluster.
	Database int
}

// shownKeyMax is how many characters of a key a message shows.
const shownKeyMax = 256

// String returns a text such as `line 7, key "color"`, which has no control characters.
func (p Position) String() string {
	text := ""
	if p.Line > 0 {
		text += ", line " + strconv.Itoa(p.Line)
	}
	if p.Object > 0 {
		text += ", object " + strconv.Itoa(p.Object)
	}
	if p.Database != 0 {
		text += ", database " + strconv.Itoa(p.Database)
	}
	if p.Key != nil {
		shown := fmt.Sprintf("%.*s", shownKeyMax, *p.Key)
		text += ", key " + strconv.Quote(shown)
		if len(shown) < len(*p.Key) {
			text += "..."
		}
	}
	return text[min(len(text), len(", ")):]
}

// prefix returns the beginning of a message about the position.
func (p Position) prefix() string {
	if p == (Position{}) {
		return ""
	}
	return p.String() + ": "
}

// Omission is something in the source that was left out.
type Omission struct {
	Position
	// Reason says why. Without a position it also says what.
	Reason string
}

// String returns the position and the reason.
func (o Omission) String() string { return o.prefix() + o.Reason }

// StopError ends an import. Everything before its position is stored, expired or omitted.
type StopError struct {
	Position
	// Err is a *CallError if a call has failed. Otherwise it says why the input is invalid.
	Err error
	// Later is true if something after the position is stored.
	Later bool
}

// Error implements error.
func (e *StopError) Error() string { return e.prefix() + e.Err.Error() }

// Unwrap returns the cause.
func (e *StopError) Unwrap() error { return e.Err }

// keyError says why one key cannot be copied. The other keys are not affected.
type keyError struct {
	reason string
	// tooLarge is true if a smaller page may be read.
	tooLarge bool
}

// Error implements error.
func (e *keyError) Error() string { return e.reason }

func keyErrorf(format string, args ...any) *keyError {
	return &keyError{reason: fmt.Sprintf(format, args...)}
}
