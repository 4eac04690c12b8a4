package backupfile

import (
	"context"
	"io"
	"time"
)

const (
	// readPauseRatio is the length of a pause relative to the work before it, so that a backup takes a
	// third of a processor. Compactions do the same.
	readPauseRatio = 2
	// readPauseMax is the maximum length of a pause. Work that took longer waited for the disk, or for
	// a processor.
	readPauseMax = 20 * time.Millisecond
)

// pausingReader pauses after each piece of work, so that calls are not delayed.
type pausingReader struct {
	ctx context.Context
	io.Reader
}

// Read implements io.Reader.
func (p *pausingReader) Read(b []byte) (int, error) {
	began := time.Now()
	n, err := p.Reader.Read(b)
	if worked := time.Since(began); worked >= time.Millisecond {
		time.Sleep(min(readPauseRatio*worked, readPauseMax))
	}
	if err == nil {
		err = p.ctx.Err()
	}
	return n, err
}
