package dump

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"io"

	"github.com/quorate/quorate"
)

// importKeysMax is how many keys are stored at once, and importBytesMax how many bytes of JSON.
const importKeysMax, importBytesMax = 256, 512 << 10

// LineError ends an import. All lines before Line are stored.
type LineError struct {
	// Line counts from 1.
	Line int
	// Err is a *CallError if a batch that begins at Line failed. Otherwise it says why Line is invalid.
	Err error
}

// Error implements error.
func (e *LineError) Error() string { return fmt.Sprintf("line %d: %v", e.Line, e.Err) }

// Unwrap returns the cause.
func (e *LineError) Unwrap() error { return e.Err }

// Import stores the keys in all lines of r, and returns the number of stored lines. An error is a
// *LineError, unless r cannot be read.
func (c Cluster) Import(ctx context.Context, r io.Reader) (stored int, err error) {
	lines := bufio.NewScanner(r)
	lines.Buffer(nil, lineBytesMax)
	var calls []quorate.Call
	size, at := 0, 0
	first := 1 // line of the first call
	flush := func() error {
		for _, reply := range c.execute(ctx, calls...) {
			if reply.Err != nil && quorate.CodeOf(reply.Err) != quorate.CodeNotFound {
				return &LineError{first, &CallError{reply.Err}}
			}
		}
		stored += len(calls)
		calls = calls[:0]
		size = 0
		first = at + 1
		return nil
	}
	for lines.Scan() {
		at++
		line := bytes.TrimSpace(lines.Bytes())
		if len(line) == 0 {
			continue
		}
		call, err := c.Executor.Service().ParseCall(operationOf(line), line)
		if err != nil {
			if flushErr := flush(); flushErr != nil {
				return stored, flushErr
			}
			return stored, &LineError{at, err}
		}
		calls = append(calls, call)
		size += len(line)
		if len(calls) == importKeysMax || size >= importBytesMax {
			if err := flush(); err != nil {
				return stored, err
			}
		}
	}
	if err := flush(); err != nil {
		return stored, err
	}
	return stored, lines.Err()
}
