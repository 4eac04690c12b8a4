// Package level numbers the sets of formats that a cluster stores and sends.
//
// It keeps one rule: a release reads the formats of every level up to Max, and writes those of its cluster's level,
// which is at least WrittenMin. Only an operator raises the level beyond WrittenMin, once every member supports it.
// Until then each node can go back to its previous release.
//
// A level only permits more than the level before it, so a state of a lower level needs no conversion. The level is part
// of the replicated state (storage.Meta), and a log entry raises it. docs/internals/formats.md lists the levels and
// their formats.
package level

import (
	"errors"
	"fmt"
)

// The level is in the description of the state, and not in a row. An older release would store a row without reading it, but
// refuses an unknown description or kind of entry. A node writes the level to node.json before its state reaches it, because
// every release reads that file first. Members report their level in responses, since a member drops unknown fields of the
// profiles that it passes on. A restored cluster keeps the level of its state, so a backup from before the raise remains a way
// back.

const (
	// First is the level of an empty state, and of data that names none.
	First = 1
	// WrittenMin is the lowest level whose formats this release writes.
	//
	// Stored(v0.6.0): a cluster may be at a lower level. The first entry of a leader of this release raises it.
	WrittenMin = 4
	// UserReplies is the first level at which a cached reply is stored under its user.
	UserReplies = 5
	// Voters is the first level at which the state has the number of voters.
	Voters = 5
	// PreviousMax is the highest level that the previous release supports. A node that supports less is too old for a rolling upgrade.
	PreviousMax = 5
	// Max is the highest level that this release supports.
	Max = 5
)

// ErrNewer is wrapped by the errors for data of a newer release. Such data is not damaged, and must be
// kept as it is.
var ErrNewer = errors.New("written by a newer version of the program")

// NewerFormat returns the error for a version of a format above the highest one that this release reads.
func NewerFormat(format string, version, highest int) error {
	return fmt.Errorf("%w: %s has format %d, and this release reads up to %d", ErrNewer, format, version, highest)
}

// unsupportedError says that something is at a level that this release does not support.
type unsupportedError struct{ error }

// Is reports whether target is ErrNewer.
func (unsupportedError) Is(target error) bool { return target == ErrNewer }

// Unsupported returns an ErrNewer for something at a higher level. example is the version of a program that supports the level, or "".
func Unsupported(what string, found, supported int, example string) error {
	release := "a newer version"
	if example != "" && example != "(devel)" {
		release += fmt.Sprintf(", such as %+.80q", example)
	}
	return unsupportedError{fmt.Errorf("%s is at cluster level %d, and this release supports up to level %d: run %s",
		what, found, supported, release)}
}
