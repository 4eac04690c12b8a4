package storage

import (
	"bytes"
	"io"

	"github.com/quorate/quorate/internal/base/level"
)

// Relabel returns a snapshot with another cluster level in its header, and everything after the header unchanged.
// The caller ensures that the records are valid at that level.
//
// Legacy(v0.5.0): only the backups for older callers need another level.
func Relabel(group uint64, snapshot io.Reader, to int) (io.Reader, error) {
	m, err := newDecoder(snapshot).header(group)
	if err != nil {
		return nil, err
	}
	m.raised = uint8(to - level.First)
	return io.MultiReader(bytes.NewReader(encodeHeader(group, m)), snapshot), nil
}
