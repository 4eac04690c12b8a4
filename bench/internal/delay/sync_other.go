//go:build !linux

package delay

import (
	"errors"
	"fmt"
	"io"
	"time"
)

// Syncs returns errors.ErrUnsupported, because only Linux can delay the syncs of a process.
func Syncs(func() time.Duration, func() error) (io.Closer, error) {
	return nil, fmt.Errorf("delay syncs without Linux: %w", errors.ErrUnsupported)
}
