package pki

import (
	"bytes"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/quorate/quorate/internal/base/logqueue"
	"github.com/quorate/quorate/internal/text/textfile"
)

// reloader holds the parsed contents of files, and parses them again when they change. It compares
// contents, since a file can be replaced without a new modification time.
type reloader[T any] struct {
	names []string
	parse func(contents [][]byte) (T, error)
	log   *slog.Logger
	// bytesMax bounds each file.
	bytesMax int
	// regular is false if a file is a pipe, as with <(command) in a shell. It can be read only once.
	regular bool

	// mu guards the fields below.
	mu       sync.Mutex
	value    T
	contents [][]byte // of value
	read     time.Time
	failure  string // the last error, so that it is logged once
}

func newReloader[T any](log *slog.Logger, bytesMax int, parse func([][]byte) (T, error), names ...string) (*reloader[T], error) {
	log, _ = logqueue.Wrap(log) // a handshake between nodes may log
	r := &reloader[T]{names: names, bytesMax: bytesMax, parse: parse, log: log}
	r.regular = !slices.ContainsFunc(names, textfile.IsSpecial)
	_, err := r.reload()
	return r, err
}

// current returns the newest valid value. It reads the files unless it did so within age.
func (r *reloader[T]) current(age time.Duration) T {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.regular || time.Since(r.read) < age {
		return r.value
	}
	changed, err := r.reload()
	switch {
	case err == nil:
		r.failure = ""
	case err.Error() != r.failure:
		r.failure = err.Error()
		r.log.Error("cannot reload the changed file; its old contents stay in use", "file", r.names[0], "error", err)
	}
	if changed {
		r.log.Info("reloaded", "file", r.names[0])
	}
	return r.value
}

func (r *reloader[T]) reload() (changed bool, err error) {
	r.read = time.Now()
	contents := make([][]byte, len(r.names))
	for i, name := range r.names {
		if r.regular && textfile.IsSpecial(name) {
			return false, fmt.Errorf("%s is no longer a regular file", name)
		}
		if contents[i], err = textfile.ReadBytes(name, r.bytesMax); err != nil {
			return false, err
		}
	}
	if slices.EqualFunc(contents, r.contents, bytes.Equal) {
		return false, nil
	}
	value, err := r.parse(contents)
	if err != nil {
		return false, err
	}
	r.value, r.contents = value, contents
	return true, nil
}
