package dump

import (
	"errors"
	"strconv"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/redis/collection"
)

const (
	// pageElementsMax is how many elements of a collection are read at once. Other clients of a Redis server wait
	// about a millisecond for so many.
	pageElementsMax = 1024
	// pageBytesUsual is the size that a page should have.
	pageBytesUsual = 4 << 20
	// attemptsMax is how often a collection is read that changes meanwhile.
	attemptsMax = 3
)

var (
	// errGone means that a key has expired or was deleted since it was listed.
	errGone = errors.New("the key no longer exists")
	// errChanged means that the pages of a collection do not fit together.
	errChanged = errors.New("the key has changed")
)

// pageSize is how many keys or elements to ask for, so that a reply has about pageBytesUsual.
type pageSize struct{ count, most int }

// adapt takes the size of the last reply.
func (s *pageSize) adapt(bytes int) {
	switch {
	case bytes > pageBytesUsual:
		s.count = max(s.count/(bytes/pageBytesUsual+1), 1)
	case bytes < pageBytesUsual/2:
		s.count = min(2*s.count, s.most)
	}
}

// shrink reports whether an error is that of a page that was too large, and a smaller page is possible.
func (s *pageSize) shrink(err error) bool {
	e, ok := errors.AsType[*keyError](err)
	lacksMemory := err != nil && quorate.CodeOf(err) == quorate.CodeOverloaded
	if !(ok && e.tooLarge || lacksMemory) || s.count == 1 {
		return false
	}
	s.count = max(s.count/8, 1)
	return true
}

// source is a server that has keys. Its methods may return errGone, errChanged or a *keyError.
type source interface {
	// open returns a whole key, or only the type of a collection whose pages must be read.
	open(key string) (p part, whole bool, err error)
	// readPage runs the result of pageCommand, or a command of copyStream.
	readPage(typ string, command []string) (page, error)
}

// page is some elements of a collection.
type page struct {
	elements []string
	// cursor is firstCursor after the last page, and for a list.
	cursor string
	expiry expiry
}

// keyOf returns the key of a command for readPage.
func keyOf(command []string) string {
	if command[0] == "XINFO" {
		return command[2]
	}
	return command[1]
}

const firstCursor = "0"

// scanCommands are the Redis commands that return some elements of a collection of each type.
var scanCommands = map[string]string{collection.Hash: "HSCAN", collection.Set: "SSCAN", collection.ZSet: "ZSCAN"}

// pageCommand returns the Redis command that reads about count elements: those of a list from an index on, and
// others from a cursor on.
func pageCommand(p part, cursor string, index, count int) []string {
	if p.typ == collection.List {
		return []string{"LRANGE", p.key, strconv.Itoa(index), strconv.Itoa(index + count - 1)}
	}
	return []string{scanCommands[p.typ], p.key, cursor, "COUNT", strconv.Itoa(count)}
}

// isLast reports whether no page follows one for which count elements were requested.
func (g page) isLast(typ string, count int) bool {
	return g.cursor == firstCursor && (typ != collection.List || len(g.elements) < count)
}

// copyKey writes the parts of a key. If it returns an error after it has written some, the last part is a
// deletion, so that no key stays incomplete.
func copyKey(from source, key string, write func(part) error) error {
	begun := false
	err := errChanged
	for attempt := 0; attempt < attemptsMax && err == errChanged; attempt++ {
		err = copyOnce(from, key, func(p part) error {
			err := write(p)
			begun = begun || err == nil
			return err
		})
	}
	if err == errChanged {
		err = keyErrorf("it has changed during each of %d attempts to read it; stop the writes to it", attemptsMax)
	}
	if err != nil && begun {
		if err := write(deletionOf(key)); err != nil {
			return err
		}
	}
	return err
}

func copyOnce(from source, key string, write func(part) error) error {
	p, whole, err := from.open(key)
	switch {
	case err != nil:
		return err
	case whole:
		return write(p)
	case p.typ == collection.Stream:
		return copyStream(from, p, write)
	}
	return copyPages(from, p, write)
}

// copyPages writes a collection page by page. A cursor misses no element that exists throughout. An index of a list
// does if the elements move, so each page of a list repeats the last element of the page before it.
func copyPages(from source, p part, write func(part) error) error {
	size := pageSize{count: partElementsMax, most: pageElementsMax}
	cursor, index := firstCursor, 0
	var overlap []string
	p.replaces = true
	for {
		count := len(overlap) + size.count
		got, err := from.readPage(p.typ, pageCommand(p, cursor, index-len(overlap), count))
		switch {
		case size.shrink(err):
			continue
		case err != nil:
			return err
		case len(got.elements)%widthOf(p.typ) != 0:
			return keyErrorf("a page of the %s has an odd number of values", p.typ)
		case len(overlap) > 0 && (len(got.elements) == 0 || got.elements[0] != overlap[0]),
			p.continues && got.expiry.isSet() != p.expiry.isSet():
			return errChanged
		}
		p.elements, p.expiry = got.elements[len(overlap):], got.expiry
		if len(p.elements) > 0 {
			if err := write(p); err != nil {
				return err
			}
			p.replaces, p.continues = false, true
		}
		if got.isLast(p.typ, count) {
			break
		}
		cursor = got.cursor
		if p.typ == collection.List {
			index += len(p.elements)
			overlap = got.elements[len(got.elements)-1:]
		}
		size.adapt(p.size())
	}
	if p.replaces { // no collection is empty
		return errChanged
	}
	return nil
}
