// Package level numbers the sets of formats that a cluster stores and sends.
//
// It keeps one rule: a release reads the formats of every level up to Max, and writes those of its
// cluster's level. Only an operator raises that level, once every member supports it. Until then each
// node can go back to its previous release.
//
//	level 1   release v0.2.0
//	level 2   release v0.3.0; the level itself is recorded: in node.json, the state, log entries and backups;
//	          streams and databases 1 to 15 can be stored
//	level 3   release v0.4.0; rows and cached replies can be larger than 1,025 KiB
//	level 4   a stored reply leaves out what it repeats of the arguments of its call
//
// Releases v0.4.0 and v0.5.0 offer level 3 only if their service has raised the size limit. Later releases always offer Max.
//
// The level is part of the replicated state (storage.Meta), and a log entry raises it. docs/internals/formats.md lists
// the formats.
package level

import (
	"errors"
	"fmt"
)

const (
	// First is the level of data and of nodes that name none.
	First = 1
	// Usual is the level of a new cluster of releases v0.3.0 to v0.5.0 whose service has SizeLimitUsual.
	Usual = 2
	// LargeRows is the first level at which a higher size limit applies.
	LargeRows = 3
	// Echoes is the first level at which a stored reply may be an echo (entry.EchoEncoder).
	Echoes = 4
	// WrittenMin is the lowest level whose formats this release writes.
	WrittenMin = 4
	// Max is the highest level that this release supports.
	Max = 4
)

// SizeLimitUsual is the size limit that every release supports.
const SizeLimitUsual = 1 << 20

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
	switch level {
	case Usual:
		release += ", built with Quorate v0.3.0 or later"
	case LargeRows:
		release += ", built with a release of Quorate after v0.3.0"
	case Echoes:
		release += ", built with a release of Quorate after v0.5.0"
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
