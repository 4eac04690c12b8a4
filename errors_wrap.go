package quorate

import (
	"errors"
	"fmt"
	"hash/fnv"
	"strings"
)

// An error of an operation reaches its caller as a code and a message, so errors.Is cannot compare
// pointers. It compares the code and the text of its target. A message shows the errors that were
// wrapped in the usual form, "context: %w", under the same code. Error.wraps has a digest of each
// other one, and package entry sends these digests with the message.

// wrappedMax bounds how many errors of one chain are looked at.
const wrappedMax = 32

// Is lets errors.Is find the errors that an operation has returned or wrapped, in any process and in
// a cached reply. Two errors match if they have the same code and message. A target of type *Error
// without a message matches every error with its code.
func (e *Error) Is(target error) bool {
	t, coded := target.(*Error)
	if e == nil || coded && t == nil {
		return false
	}
	id := identityOf(target)
	return e.shows(id) || e.wraps != "" && strings.Contains(e.wraps, id.digest())
}

// identity is what tells one error from another in each process.
type identity struct {
	code Code // "" if the error has none
	text string
}

func identityOf(err error) identity {
	e, coded := errors.AsType[*Error](err)
	switch {
	case !coded || e == nil:
		return identity{text: fmt.Sprint(err)} // which also accepts a nil pointer
	case err == error(e):
		return identity{e.Code, e.Message}
	}
	return identity{e.Code, err.Error()}
}

// digest returns a space and 16 hexadecimal digits.
func (id identity) digest() string {
	hash := fnv.New64a()
	fmt.Fprintf(hash, "%s\x00%s", id.code, id.text)
	return fmt.Sprintf(" %016x", hash.Sum64())
}

// shows reports whether the code and the message of e say that it is or wraps an error.
func (e *Error) shows(id identity) bool {
	if id.text == "" {
		return id.code == e.Code
	}
	// An error without a code gets one of these two.
	sameCode := id.code == e.Code || id.code == "" && (e.Code == CodeFailed || e.Code == CodeInvalid)
	before, found := strings.CutSuffix(e.Message, id.text)
	return sameCode && found && (before == "" || strings.HasSuffix(before, ": "))
}

// wrap records that e wraps a chain of errors. Its code and its message must be final.
func (e *Error) wrap(chain []error) {
	addDigest := func(digest string) {
		if !strings.Contains(e.wraps, digest) {
			e.wraps += digest
		}
	}
	add := func(id identity) {
		if !e.shows(id) {
			addDigest(id.digest())
		}
	}
	for i := 0; i < min(len(chain), wrappedMax); i++ {
		if chain[i] == nil {
			continue
		}
		inner, coded := chain[i].(*Error)
		if coded && inner == nil {
			continue
		}
		add(identityOf(chain[i]))
		if coded {
			add(identity{code: inner.Code})
			for digest := range strings.FieldsSeq(inner.wraps) { // it may come from another process
				addDigest(" " + digest)
			}
		}
		if !coded || inner.Code != CodePanicked { // the cause of a panic is not for callers
			chain = append(chain, unwrapAll(chain[i])...)
		}
	}
}

// unwrapAll returns the errors that err wraps directly, in a slice of its own.
func unwrapAll(err error) []error {
	switch err := err.(type) {
	case interface{ Unwrap() error }:
		return []error{err.Unwrap()}
	case interface{ Unwrap() []error }:
		return append([]error(nil), err.Unwrap()...)
	}
	return nil
}

// flatten returns a new *Error with the text of err. It is a copy of the first *Error in the chain of err.
// If there is none, it has the given code.
func flatten(err error, code Code) *Error {
	flat := &Error{Code: code}
	first, coded := errors.AsType[*Error](err)
	if coded {
		*flat = *first
	}
	if flat.Code == "" {
		flat.Code = code
	}
	if coded && err == error(first) {
		return flat
	}
	flat.Message, flat.wraps = err.Error(), ""
	flat.wrap([]error{err})
	if flat.Code != CodePanicked { // which keeps the stack for the log
		flat.cause = err
	}
	return flat
}

// withCause implements engine.Hooks.WithCause.
func withCause(err, cause error) error {
	e, ok := err.(*Error)
	if !ok || cause == nil {
		return err
	}
	caused := *e
	caused.cause = errors.Join(e.cause, cause)
	return &caused
}
