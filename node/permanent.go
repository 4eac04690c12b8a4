package node

import (
	"errors"
	"fmt"
	"strings"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/quorate/quorate/internal/level"
	"github.com/quorate/quorate/internal/storage"
	"github.com/quorate/quorate/internal/storage/wal"
)

// ErrPermanent is wrapped by the error of a node that would stop again after each restart, until
// an operator changes its data directory or its configuration: it was removed, its data is
// outdated, diverged, damaged or a copy, or belongs to another service, cluster or release.
var ErrPermanent = errors.New("a restart does not help")

// permanentError is an error that is ErrPermanent without its text.
type permanentError struct{ error }

// Is reports whether target is ErrPermanent.
func (p permanentError) Is(target error) bool { return target == ErrPermanent }

// Unwrap returns the error.
func (p permanentError) Unwrap() error { return p.error }

// damageError is the error of a file of package node that is missing or not what was written.
type damageError struct{ error }

// explain adds what to do to an error of the data directory.
func (c Config) explain(err error) error {
	_, damaged := errors.AsType[damageError](err)
	switch {
	case vfs.IsNoSpaceError(err):
		old := ""
		if folders := c.oldData(); len(folders) > 0 {
			old = fmt.Sprintf(" (%s has old data, which the next start deletes)", strings.Join(folders, ", "))
		}
		return fmt.Errorf("the disk with the data directory %s is full%s: free some space on it, and start the node again with the same command: %w", c.Dir, old, err)
	case errors.Is(err, level.ErrNewer), errors.Is(err, ErrShape):
		return permanentError{err}
	case damaged, errors.Is(err, wal.ErrCorrupt), errors.Is(err, storage.ErrDamaged), errors.Is(err, ErrDiverged), errors.Is(err, ErrOutdated):
		return permanentError{fmt.Errorf("%w; move %s away and start the node again with --join, and it gets the data from the other members; "+
			"if there are none, restore a backup", err, c.Dir)}
	}
	return err
}
