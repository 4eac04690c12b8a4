// Package level numbers the sets of formats that a cluster stores and sends.
//
// It keeps one rule: a release reads the formats of every level up to Max, and writes those of its
// cluster's level. Only an operator raises that level, once every member supports it. Until then each
// node can go back to its previous release.
//
//	level 1   release v0.2.0
//	level 2   release v0.3.0; the level itself is recorded: in node.json, the state, log entries and backups;
//	          streams and databases 1 to 15 can be stored
//
// The level is part of the replicated state (storage.Meta), and a log entry raises it. docs/FORMATS.md lists
// the formats.
package level

import (
	"errors"
	"fmt"
)

const (
	// First is the level of data and of nodes that name none.
	First = 1
	// Max is the highest level that this release supports. New clusters begin at it.
	Max = 2
)

// ErrNewer is wrapped by the errors for data of a newer release. Such data is not damaged, and must be
// kept as it is.
var ErrNewer = errors.New("written by a newer version of the program")

// NewerFormat returns the error for a version of a format above the highest one that this release reads.
func NewerFormat(format string, version, highest int) error {
	return fmt.Errorf("%w: %s has format %d, and this release reads up to %d", ErrNewer, format, version, highest)
}

// Needs says which release supports a level. example is the version of a program that does, or "".
func Needs(level int, example string) string {
	release := "a newer version"
	if level == 2 {
		release = "a newer version, built with Quorate v0.3.0 or later"
	}
	if example == "" || example == "(devel)" {
		return release
	}
	return fmt.Sprintf("%s, such as %+.80q", release, example)
}

// unsupportedError says that something is at a level that this release does not support.
type unsupportedError struct{ error }

// Is reports whether target is ErrNewer.
func (unsupportedError) Is(target error) bool { return target == ErrNewer }

// Unsupported returns an ErrNewer for something at a higher level. example is the version of a program that supports the level, or "".
func Unsupported(what string, found, supported int, example string) error {
	return unsupportedError{fmt.Errorf("%s is at cluster level %d, and this release supports up to level %d: run %s",
		what, found, supported, Needs(found, example))}
}
