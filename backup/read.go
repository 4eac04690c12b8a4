package backup

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/klauspost/compress/zstd"

	"github.com/quorate/quorate/internal/base/level"
	"github.com/quorate/quorate/internal/base/logtime"
	"github.com/quorate/quorate/internal/calls/entry"
	"github.com/quorate/quorate/internal/state/statemachine"
)

// damageError is an error in the contents of a file that the store delivered without fault.
type damageError struct{ error }

// Unwrap returns the cause.
func (e damageError) Unwrap() error { return e.error }

func isDamage(err error) bool {
	_, ok := errors.AsType[damageError](err)
	return ok
}

// read calls parse with a file. Its error is a damageError unless the store failed or the format is newer.
func read(ctx context.Context, store Store, name string, parse func(io.Reader) error) error {
	file, err := store.Get(ctx, name)
	if err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	defer file.Close()
	source := &sourceReader{Reader: file}
	err = parse(source)
	switch {
	case err == nil:
		return nil
	case source.err != nil:
		err = source.err
	case !errors.Is(err, level.ErrNewer):
		err = damageError{err}
	}
	return fmt.Errorf("%s: %w", name, err)
}

// sourceReader remembers the error of its reader, which a parser cannot tell from an incomplete file.
type sourceReader struct {
	io.Reader
	err error
}

// Read implements io.Reader.
func (s *sourceReader) Read(p []byte) (int, error) {
	n, err := s.Reader.Read(p)
	if err != nil && err != io.EOF {
		s.err = err
	}
	return n, err
}

// replay reads segments in order, and skips what it has read before.
type replay struct {
	store Store
	// last is the last entry that was read, and revision the revision of the state after it.
	last, revision uint64
	// segments is history.segments, in which read looks for the entries of a damaged segment. It is nil to verify a file.
	segments []segment
}

// read calls visit with the new entries of a segment until it returns false, and reports whether it never did.
// The log time is zero for an entry without effect.
//
// Segments may overlap, so damage is an error only from the first entry that no sound segment has.
func (r *replay) read(ctx context.Context, name segment, visit func(e entry.Archived, written logtime.State) bool) (more bool, err error) {
	more, err = r.readFile(ctx, name, visit)
	if !isDamage(err) {
		return more, err
	}
	damage := err
	for _, other := range r.segments {
		next := max(r.last+1, name.first)
		if other == name || next > name.last || next < other.first || next > other.last {
			continue
		}
		more, err = r.readFile(ctx, other, visit)
		if isDamage(err) {
			damage = err
		} else if err != nil || !more {
			return more, err
		}
	}
	if r.last < name.last {
		return true, damage
	}
	return true, nil
}

// readFile is read without the other segments.
func (r *replay) readFile(ctx context.Context, name segment, visit func(e entry.Archived, written logtime.State) bool) (more bool, err error) {
	more = true
	err = read(ctx, r.store, name.String(), func(file io.Reader) error {
		unpacked, err := zstd.NewReader(file, zstd.WithDecoderConcurrency(1))
		if err != nil {
			return err
		}
		defer unpacked.Close()
		entries := bufio.NewReader(unpacked)
		for index := name.first; index <= name.last && more; index++ {
			e, err := entry.ReadArchived(entries)
			if err == nil && e.Index != index {
				err = fmt.Errorf("found entry %d instead", e.Index)
			}
			if err == nil && index <= r.last {
				continue
			}
			var written logtime.State
			if err == nil {
				written, err = r.advance(e)
			}
			if err != nil {
				return fmt.Errorf("read log entry %d: %w", index, err)
			}
			more = visit(e, written)
		}
		return nil
	})
	return more, err
}

// advance moves past an entry, and returns when it was written; zero if it has no effect.
func (r *replay) advance(e entry.Archived) (written logtime.State, err error) {
	if len(e.Data) > 0 {
		h, _, err := entry.Read(e.Data)
		if err != nil {
			return written, err
		}
		before := r.revision
		if h.Term == e.Term { // an entry of an earlier term may name a state that was never committed
			before = max(before, h.Base)
		}
		_, after, err := statemachine.Forwarded(statemachine.Entry(e), before)
		if err != nil {
			return written, err
		}
		r.revision = after
		if r.revision != before && !h.NoOp {
			written = logtime.State{Time: h.Time, Term: h.Term, Offset: h.Offset}
		}
	}
	r.last = e.Index
	return written, nil
}

// lastWrite returns the log time of the last write in a segment; zero if it has none. If the segment is damaged, lastWrite
// looks for its entries in others.
func lastWrite(ctx context.Context, store Store, name segment, others ...segment) (last logtime.State, err error) {
	log := replay{store: store, segments: others}
	_, err = log.read(ctx, name, func(_ entry.Archived, written logtime.State) bool {
		if written.Time != 0 {
			last = written
		}
		return true
	})
	return last, err
}

func latest(a, b time.Time) time.Time {
	if b.After(a) {
		return b
	}
	return a
}
