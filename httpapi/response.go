package httpapi

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"runtime/debug"
	"strconv"
	"strings"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/calls/callreply"
	"github.com/quorate/quorate/internal/calls/retry"
	"github.com/quorate/quorate/internal/sys/crosssite"
	"github.com/quorate/quorate/internal/sys/httpserver"
	"github.com/quorate/quorate/internal/types/packed"
	"github.com/quorate/quorate/values"
)

// StatusOf returns the HTTP status of an error, and 200 for nil. A code that package quorate does not
// define belongs to a service. It means that the state did not allow the call, and maps to 409
// unless RegisterStatus has given it another status.
//
// An error whose outcome is unknown has 504 instead of 503, and 409 instead of a registered status: common HTTP
// clients repeat any request after 503 or 429, and would apply a command twice.
func StatusOf(err error) int {
	if err == nil {
		return http.StatusOK
	}
	if !quorate.OutcomeUnknown(err) {
		return statusOfCode(quorate.CodeOf(err))
	}
	status := builtInStatus(quorate.CodeOf(err))
	if status == http.StatusServiceUnavailable {
		return http.StatusGatewayTimeout
	}
	return status
}

// builtInStatus is statusOfCode without RegisterStatus.
func builtInStatus(code quorate.Code) int {
	switch code {
	case quorate.CodeInvalid:
		return http.StatusBadRequest
	case quorate.CodeTooLarge:
		return http.StatusRequestEntityTooLarge
	case quorate.CodeUnknownOperation, quorate.CodeNotFound:
		return http.StatusNotFound
	case quorate.CodeUnauthenticated:
		return http.StatusUnauthorized
	case quorate.CodeForbidden, crossOrigin:
		return http.StatusForbidden
	case quorate.CodeIDReused:
		return http.StatusUnprocessableEntity
	case quorate.CodeUnavailable, quorate.CodeOverloaded, quorate.CodeTooStale:
		return http.StatusServiceUnavailable
	case quorate.CodeInternal, quorate.CodePanicked, quorate.CodeTooSlow:
		return http.StatusInternalServerError
	}
	return http.StatusConflict
}

// Codes of this API alone. No Executor returns them.
const (
	methodNotAllowed quorate.Code = "method_not_allowed"
	crossOrigin      quorate.Code = crosssite.Code
)

// failure is the response to a request that failed.
type failure struct {
	// showsNoValue is true if an error without a value has the field value, as null.
	showsNoValue bool
	status       int
	err          quorate.Error
	// effect is true if the request could have had an effect. The response then has the
	// outcome.
	effect bool
	// ownLogin is true if the application checks the login, and not Quorate.
	ownLogin bool
}

// internalError replaces errors without a code.
var internalError = quorate.Error{Code: quorate.CodeInternal, OutcomeUnknown: true, Message: "internal error; see the node's log"}

// failureOf returns the failure of a request that could have had an effect, and has no id. An error without a code
// goes to the log and not to the caller.
func failureOf(log *slog.Logger, err error) failure {
	e, ok := errors.AsType[*quorate.Error](err)
	if !ok {
		log.Error("internal error", "error", err)
		e = &internalError
	}
	f := failure{status: StatusOf(e), err: *e, effect: true}
	f.err.OutcomeUnknown = quorate.OutcomeUnknown(e)
	return f
}

// repeatable returns the failure for a request that is safe to repeat: it has an id, or changes nothing.
func (f failure) repeatable() failure {
	f.status = statusOfCode(f.err.Code)
	return f
}

// ofQuery returns the failure for a request that changes nothing.
func (f failure) ofQuery() failure {
	f = f.repeatable()
	f.err.OutcomeUnknown, f.effect = false, f.isTemporary()
	return f
}

// failed returns the failure of a request. op is nil if it was not for an operation.
func (s *Server) failed(op *quorate.Operation, err error) failure {
	f := failureOf(s.config.Log, err)
	f.showsNoValue = f.err.Code == quorate.CodeConflict && callreply.ConflictHasValue(op)
	if op == nil || !op.Writes() {
		return f.ofQuery()
	}
	return f
}

// append appends the failure as JSON.
func (f *failure) append(dst []byte) []byte {
	dst = appendString(append(dst, `{"error":`...), f.err.Error())
	dst = appendString(append(dst, `,"code":`...), string(f.err.Code))
	if f.err.Field != "" {
		dst = appendString(append(dst, `,"field":`...), f.err.Field)
	}
	if f.effect {
		dst = appendString(append(dst, `,"outcome":`...), retry.Outcome(f.err.OutcomeUnknown))
	}
	if f.showsNoValue || f.err.Value.Kind() != values.KindNone {
		var err error
		if dst, err = f.err.Value.AppendJSON(append(dst, `,"value":`...)); err != nil {
			panic(fmt.Errorf("write an error as JSON: %w", err))
		}
	}
	return append(dst, "}\n"...)
}

// appendString appends text as a JSON string.
func appendString(dst []byte, text string) []byte {
	quoted, err := values.Bytes(strings.ToValidUTF8(text, "\uFFFD")).AppendJSON(dst)
	if err != nil { // cannot happen
		return append(dst, `""`...)
	}
	return quoted
}

// appendReply appends a reply without an error as JSON, with its age if aged is true.
func appendReply(dst []byte, reply quorate.Reply, aged bool) ([]byte, error) {
	dst, err := reply.Value.AppendJSON(append(dst, valueField...))
	if err != nil {
		return nil, err
	}
	return appendRest(dst, reply, aged), nil
}

// valueField is the beginning of a reply.
const valueField = `{"value":`

// appendRest appends what follows the value.
func appendRest(dst []byte, reply quorate.Reply, aged bool) []byte {
	dst = strconv.AppendUint(append(dst, `,"revision":`...), reply.Revision, 10)
	if aged {
		dst = appendString(append(dst, `,"age":`...), reply.Age.Round(ageUnit).String())
	}
	return append(dst, "}\n"...)
}

// ageUnit is the resolution of the age of a reply.
const ageUnit = time.Microsecond

// succeed sends a reply without an error.
func (s *Server) succeed(w http.ResponseWriter, reply quorate.Reply, aged bool) {
	if packed.Memory(reply.Value) > bodyBytesSmall {
		sendLarge(w, reply, aged)
		return
	}
	answer := s.buffer()
	defer s.release(answer)
	body, err := appendReply(answer.AvailableBuffer(), reply, aged)
	if err != nil {
		panic(fmt.Errorf("write a value as JSON: %w", err))
	}
	answer.Write(body) // the buffer keeps its size
	send(w, http.StatusOK, body)
}

// sendLarge sends a reply in pieces. Until a client has read them, the server keeps the value, and not
// its JSON, which can be six times as large.
func sendLarge(w http.ResponseWriter, reply quorate.Reply, aged bool) {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(http.StatusOK) // a router may have preset another status
	_, err := io.WriteString(w, valueField)
	if err == nil {
		err = reply.Value.WriteJSON(extendingWriter{w})
	}
	if err == nil {
		_, err = w.Write(appendRest(nil, reply, aged))
	}
	if err != nil {
		panic(http.ErrAbortHandler) // the client is gone, or must not take this for a complete response
	}
}

// fail sends an error. op is nil if the request was not for an operation.
func (s *Server) fail(w http.ResponseWriter, op *quorate.Operation, err error) {
	sendFailure(w, s.failed(op, err))
}

func sendFailure(w http.ResponseWriter, f failure) {
	if f.err.Code == quorate.CodeOverloaded && f.isTemporary() { // some clients repeat any request with this header
		w.Header().Set("Retry-After", "1")
	}
	if errors.Is(&f.err, quorate.ErrClosed) {
		w.Header().Set("Connection", "close") // so that the retry reaches another node
	}
	switch {
	case f.status != http.StatusUnauthorized:
	case !f.ownLogin:
		w.Header().Set("WWW-Authenticate", `Basic realm="quorate", charset="UTF-8"`)
	case w.Header().Get("WWW-Authenticate") == "":
		w.Header().Set("WWW-Authenticate", "Bearer") // Basic would make a browser ask for a password
	}
	send(w, f.status, f.append(nil))
}

// sendJSON sends v as JSON.
func sendJSON(w http.ResponseWriter, v any) {
	body, err := json.Marshal(v)
	if err != nil {
		panic(fmt.Errorf("write an answer as JSON: %w", err))
	}
	send(w, http.StatusOK, append(body, '\n'))
}

// send sends a JSON body.
func send(w http.ResponseWriter, status int, body []byte) {
	w.Header().Set("Content-Type", "application/json")
	w.Header().Set("Content-Length", strconv.Itoa(len(body)))
	w.WriteHeader(status)
	_, _ = w.Write(body) // an error means that the client is gone
}

// sendPanic sends an internal error if the handler panicked. The outcome of the call is unknown.
func (s *Server) sendPanic(w http.ResponseWriter, r *http.Request) {
	p := recover()
	if p == nil {
		return
	}
	if p == http.ErrAbortHandler {
		panic(p)
	}
	s.config.Log.Error("panic in a request", "path", r.URL.Path, "panic", fmt.Sprint(p), "stack", string(debug.Stack()))
	if w.Header().Get("Content-Length") != "" { // set by send
		panic(http.ErrAbortHandler) // the client must not take a partial response for a complete one
	}
	sendFailure(w, failure{status: http.StatusInternalServerError, err: internalError, effect: true})
}

// discardBytesMax bounds what is read of the body of a request that was refused, for each MiB of the size limit.
const discardBytesMax = 64 << 20

// discardRest returns a function that sends the response and then reads the rest of the body. Many
// clients read no response before they have sent all of the body: they would only see that the
// connection is closed.
func (s *Server) discardRest(w http.ResponseWriter, r *http.Request) func() {
	control := http.NewResponseController(w)
	if r.Header.Get("Expect") != "" || control.EnableFullDuplex() != nil {
		return func() {} // the client waits for the response, or this is not HTTP/1
	}
	return func() {
		if control.Flush() == nil {
			_, _ = io.CopyN(io.Discard, r.Body, int64(bridge.Scaled(s.config.Service, discardBytesMax))) // the client may be gone
		}
	}
}

// harden limits the body of each request, and prevents browsers from guessing the type of a
// response and proxies from caching it. declared is true for a declared route, which sets its own deadlines in any server.
func (s *Server) harden(next http.Handler, declared bool) http.Handler {
	noSniff, noStore := []string{"nosniff"}, []string{"no-store"} // shared by all responses
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header()["X-Content-Type-Options"], w.Header()["Cache-Control"] = noSniff, noStore
		if r.ContentLength == 0 {
			httpserver.Arrived(r.Context())
		}
		if r.Body == nil { // a test has made the request with http.NewRequest
			r.Body = http.NoBody
		}
		// A copy, because the server checks the body of the original request for Expect: 100-continue.
		// With a changed body, it would read all of it before it sends a refusal.
		limited := &struct {
			request http.Request
			body    trackedBody
		}{*r, trackedBody{http.MaxBytesReader(w, r.Body, s.bodyLimitOf(r)), r}}
		limited.request.Body = &limited.body
		if r.ContentLength < 0 || r.ContentLength > bodyBytesSmall {
			defer s.discardRest(w, r)()
			if declared || r.Context().Value(connKey{}) != nil { // otherwise a server of the user's own keeps its deadline
				limited.request.Body = &extendingBody{ReadCloser: &limited.body, control: http.NewResponseController(w)}
			}
		}
		next.ServeHTTP(w, &limited.request)
	})
}
