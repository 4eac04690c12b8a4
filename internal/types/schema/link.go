package schema

import (
	"crypto/sha256"
	"iter"

	"github.com/quorate/quorate/internal/types/index"
)

// A link tells a reference where its row has gone. It leads from the name of a renamed table to its new name, or from
// the key of a moved row to its new key. Only keys contain a zero byte. Links outlive their declarations.
//
//	00 "sl/f" digest of old  ->  new
//	00 "sl/b" digest of new  ->  old
//
// A digest is the first 16 bytes of SHA-256: the longest key of a row leaves no room for a prefix.
const (
	// LinkPrefix begins the keys of all links.
	LinkPrefix     = "\x00sl/"
	forwardPrefix  = LinkPrefix + "f"
	backwardPrefix = LinkPrefix + "b"
)

func linkKey(prefix string, end []byte) string {
	sum := sha256.Sum256(end)
	return prefix + string(sum[:16])
}

// Link stores a link, and reports whether it is new.
func Link(state index.State, from, to []byte) (changed bool) {
	if !store(state, linkKey(forwardPrefix, from), to) {
		return false
	}
	store(state, linkKey(backwardPrefix, to), from)
	return true
}

// Successor returns the name or key to which a link leads, or nil.
func Successor(state index.Reader, from []byte) []byte {
	return otherEnd(state, forwardPrefix, from)
}

// Predecessor returns the name or key from which a link leads, or nil.
func Predecessor(state index.Reader, to []byte) []byte {
	return otherEnd(state, backwardPrefix, to)
}

func otherEnd(state index.Reader, prefix string, end []byte) []byte {
	if other, found := state.Get([]byte(linkKey(prefix, end))); found {
		return other
	}
	return nil
}

// Links yields both ends of all links.
func Links(state index.Reader) iter.Seq2[[]byte, []byte] {
	return func(yield func(from, to []byte) bool) {
		for _, from := range state.Scan([]byte(backwardPrefix), prefixEnd(backwardPrefix)) {
			if !yield(from, Successor(state, from)) {
				return
			}
		}
	}
}
