package quorate

import (
	"errors"
	"fmt"
	"hash/fnv"
	"slices"
	"strings"

	"github.com/quorate/quorate/internal/core"
)

// Code identifies a kind of error. Services define codes of their own.
type Code string

// Codes that map to an HTTP status and a prefix in the Redis protocol.
const (
	CodeInvalid          Code = "invalid"           // malformed arguments
	CodeTooLarge         Code = "too_large"         // over one of the limits
	CodeUnknownOperation Code = "unknown_operation" // not in the service
	CodeUnauthenticated  Code = "unauthenticated"   // no valid login
	CodeForbidden        Code = "forbidden"         // the caller lacks the right
	CodeNotFound         Code = "not_found"         // no such key or row
	CodeConflict         Code = "conflict"          // the state is not the expected one
	CodeWrongType        Code = "wrong_type"        // the key holds another kind of value
	CodeOverflow         Code = "overflow"          // the result does not fit an int64
	CodeIDReused         Code = "id_reused"         // the CallID belongs to a different call
	CodeTooStale         Code = "too_stale"         // the state is older than Stale allows
	CodeUnavailable      Code = "unavailable"       // no leader or no majority in time
	CodeOverloaded       Code = "overloaded"        // a queue is full; retry later
	CodeTooSlow          Code = "too_slow"          // a command ran longer than TxTimeMax, or a query beyond its deadline
	CodeFailed           Code = "failed"            // the operation returned an error without a code
	CodePanicked         Code = "panicked"          // the operation panicked
	CodeInternal         Code = "internal"          // an error inside the node
)

// ErrClosed is found by errors.Is in the error of a call through a client, node or server that has been closed, or has
// stopped permanently. The code is still CodeUnavailable, and the outcome of a call that was already sent is still unknown. Waits
// and watches fail with it earlier, as soon as their node or their HTTP server begins to stop.
//
// It concerns only the Executor that the caller holds. A client does not report it for a node that has closed, nor does a
// server for a node that it restarts. Likewise, your own Executor must not return the ErrClosed of a node that it can replace.
var ErrClosed error = errClosed

var errClosed = core.ErrClosed

// CodeOf returns the code of err. It is "" for nil, and CodeInternal if err has no code.
func CodeOf(err error) Code {
	if err == nil {
		return ""
	}
	if e, ok := errors.AsType[*Error](err); ok {
		return e.Code
	}
	return CodeInternal
}

// OutcomeUnknown reports whether a call that failed with err may have taken effect. It is false for
// errors that operations return: their writes are undone.
func OutcomeUnknown(err error) bool {
	e, ok := errors.AsType[*Error](err)
	return ok && e.OutcomeUnknown
}

// Error describes why a call failed. To return data with an error, an operation uses With: unlike an error type of the
// service, the data reaches its callers.
type Error struct {
	Code           Code
	Message        string
	Field          string // the invalid argument, such as "jobs[2].queue"
	Value          Value  // data for the caller, with any code; for CodeConflict, the value that was found
	OutcomeUnknown bool   // if false, the call did not take effect and never will

	cause error  // never leaves this process
	wraps string // digests of the errors that it wraps, and its values of core.Reason
}

// Errorf returns an error with a code, for commands and queries to return. It formats as fmt.Errorf does,
// and wraps the operands of %w. If any wrapped error has an unknown outcome, so does the returned error.
//
// A caller can test for the error with errors.Is, even if the operation has wrapped it:
//
//	var ErrEmpty = quorate.Errorf("empty", "the queue is empty")
func Errorf(code Code, format string, args ...any) *Error {
	if !slices.ContainsFunc(args, func(arg any) bool { _, ok := arg.(error); return ok }) {
		// This saves an allocation. If it passed args itself, go vet would refuse %w in callers.
		return &Error{Code: code, Message: fmt.Sprintf(format, args[0:]...)}
	}
	return withCode(code, fmt.Errorf(format, args...))
}

// withCode returns a result of fmt.Errorf with a code.
func withCode(code Code, formatted error) *Error {
	wrapped := unwrapAll(formatted)
	e := &Error{Code: code, Message: formatted.Error(), OutcomeUnknown: slices.ContainsFunc(wrapped, OutcomeUnknown)}
	switch {
	case len(wrapped) == 1:
		e.cause = wrapped[0]
	case len(wrapped) > 1:
		e.cause = formatted
	}
	e.wrap(wrapped)
	return e
}

// Error returns the message, or the code if there is none.
func (e *Error) Error() string {
	if e.Message == "" {
		return string(e.Code)
	}
	return e.Message
}

// Unwrap returns the cause, if it is known in this process. The errors that a command or query has wrapped
// reach no caller of Do or Ask, on any node, so inspect its error with errors.Is, CodeOf and Value rather than errors.As.
func (e *Error) Unwrap() error {
	if e == nil {
		return nil
	}
	return e.cause
}

// Retryable reports whether a call that failed with err may be retried: another attempt cannot apply it twice,
// and may succeed, later or through another node. Do and Ask retry automatically until their context ends, so
// Retryable is for the clients of your own protocol.
//
// A call is idempotent if it is a query, or if every attempt has the same id: see Once. Any other call is not
// retryable once its outcome is unknown.
//
// Retryable decides by the code. If an operation itself returns a code such as CodeUnavailable, a retry under
// the same id gets that error again. The exception is ErrClosed from a client, which is not retryable. From a node or a
// server it is, because another node can serve your client.
func Retryable(err error, idempotent bool) bool {
	return retryableByCode(err, idempotent) && !errors.Is(err, core.ErrClientClosed)
}

func retryableByCode(err error, idempotent bool) bool {
	unknown := OutcomeUnknown(err)
	if unknown && !idempotent {
		return false
	}
	switch CodeOf(err) {
	case CodeUnavailable, CodeOverloaded, CodeTooStale:
		return true
	case CodeInternal:
		return unknown // the reply was lost in one node, and another node may have it
	}
	return false
}

// The status codes of gRPC, as numbered in google/rpc/code.proto.
const (
	grpcOK                 = 0
	grpcUnknown            = 2
	grpcInvalidArgument    = 3
	grpcNotFound           = 5
	grpcAlreadyExists      = 6
	grpcPermissionDenied   = 7
	grpcResourceExhausted  = 8
	grpcFailedPrecondition = 9
	grpcAborted            = 10
	grpcOutOfRange         = 11
	grpcUnimplemented      = 12
	grpcInternal           = 13
	grpcUnavailable        = 14
	grpcUnauthenticated    = 16
)

// GRPCCode returns the gRPC status code for the error of a call. See Retryable for the meaning of idempotent.
//
//	status.Error(codes.Code(quorate.GRPCCode(err, request.Id != "")), err.Error())
//
// The code is UNAVAILABLE or RESOURCE_EXHAUSTED if and only if its error code makes the call retryable. It is UNKNOWN if the call
// may have taken effect and is not retryable. See docs/reference/errors.md for the full mapping.
func GRPCCode(err error, idempotent bool) uint32 {
	switch {
	case err == nil:
		return grpcOK
	case !OutcomeUnknown(err):
		return grpcCodeOf(CodeOf(err))
	case retryableByCode(err, idempotent):
		return grpcUnavailable
	}
	return grpcUnknown
}

// grpcCodeOf returns the status code of a call that has not taken effect.
func grpcCodeOf(code Code) uint32 {
	switch code {
	case CodeInvalid, CodeTooLarge:
		return grpcInvalidArgument
	case CodeUnknownOperation:
		return grpcUnimplemented
	case CodeUnauthenticated:
		return grpcUnauthenticated
	case CodeForbidden:
		return grpcPermissionDenied
	case CodeNotFound:
		return grpcNotFound
	case CodeConflict:
		return grpcAborted
	case CodeOverflow:
		return grpcOutOfRange
	case CodeIDReused:
		return grpcAlreadyExists
	case CodeUnavailable, CodeTooStale:
		return grpcUnavailable
	case CodeOverloaded:
		return grpcResourceExhausted
	case CodeTooSlow, CodePanicked, CodeInternal:
		return grpcInternal
	}
	return grpcFailedPrecondition
}

// An error of an operation reaches its caller as a code and a message, so errors.Is cannot compare
// pointers. It compares the code and the text of its target. A message shows the errors that were
// wrapped in the usual form, "context: %w", under the same code. Error.wraps has a digest of each
// other one, and package entry sends these digests with the message.

// wrappedMax bounds how many errors of one chain are looked at.
const wrappedMax = 32

// Is lets errors.Is find the errors that an operation has returned or wrapped, in any process and in
// a cached reply. Two errors match if they have the same code and message. A target of type *Error
// without a message matches every error with its code.
//
// A message that ends with ": " and the message of another error with the same code counts as wrapping that error. Up to 32
// wrapped errors are found, and the Is methods of a service's own error types are not called.
func (e *Error) Is(target error) bool {
	t, coded := target.(*Error)
	if e == nil || coded && t == nil {
		return false
	}
	if target == ErrClosed || target == core.ErrClientClosed {
		return false // what another process has closed does not concern this one, so only a cause counts
	}
	id := identityOf(target)
	if e.Code == id.code && core.EndsWithDuplicates(e.Message, id.text) {
		return true // Mixed(v0.7.0): see that function
	}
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

// flatten returns an Error with the text of err. It is a copy of the first *Error in the chain of err.
// If there is none, it has the given code.
func flatten(err error, code Code) Error {
	flat := Error{Code: code}
	first, coded := errors.AsType[*Error](err)
	if coded {
		flat = *first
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
