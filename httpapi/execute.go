package httpapi

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/acl"
	"github.com/quorate/quorate/internal/base/share"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/calls/callargs"
	"github.com/quorate/quorate/internal/calls/retry"
	"github.com/quorate/quorate/internal/core"
	"github.com/quorate/quorate/internal/stats"
	"github.com/quorate/quorate/internal/text/notation"
	"github.com/quorate/quorate/internal/types/args"
)

// Limits of one request.
const (
	// bodyBytesSmall is the size up to which the memory of a body or response is used again.
	bodyBytesSmall = 64 << 10

	timeoutMin     = time.Millisecond
	timeoutMax     = time.Minute
	timeoutDefault = 5 * time.Second
)

// timeoutHeader has the time limit of a request.
const timeoutHeader = "Quorate-Timeout"

// executeNamed runs the operation that the path names in any case.
func (s *Server) executeNamed(w http.ResponseWriter, r *http.Request) {
	op, ok := s.lookup(r.PathValue("name"))
	if !ok {
		s.refuseRoute(w, r)
		return
	}
	_, database := splitName(r.PathValue("name"))
	s.execute(w, r, op, database)
}

// splitName returns the operation and the database in a segment of a path, such as get or get@3.
func splitName(segment string) (name string, database int) {
	return core.SplitName(strings.ToUpper(strings.TrimSuffix(segment, "@0")))
}

// lookup finds a command or query by its name in any case.
func (s *Server) lookup(name string) (*quorate.Operation, bool) {
	name, database := splitName(name)
	op, ok := bridge.OperationIn(s.config.Service, name, database)
	return op, ok && bridge.Operation(op).Info().WatchedTable == ""
}

// execute serves one request for an operation.
func (s *Server) execute(w http.ResponseWriter, r *http.Request, op *quorate.Operation, database int) {
	pool := s.memory
	if r.ContentLength >= 0 && r.ContentLength <= bridge.UpkeepBytesMax && bridge.Service(s.config.Service).IsUpkeep(op.Name(), nil) {
		pool = s.upkeepMemory
	}
	memory := pool.Account(share.Host(r.RemoteAddr))
	defer memory.Close()
	call, reply, err := s.run(w, r, core.QualifiedName(op.Name(), database), op, memory)
	if err == nil {
		err = reply.Err
	}
	if err != nil {
		f := s.failed(op, err)
		if call.ID != "" {
			f = f.repeatable()
		}
		sendFailure(w, f)
		return
	}
	s.succeed(w, reply, call.StaleMax > 0)
}

// recallUnknown answers a request with an id for an operation that this release lacks, if another release
// may have applied it. It reports whether it did.
func (s *Server) recallUnknown(w http.ResponseWriter, r *http.Request) bool {
	name := strings.TrimPrefix(strings.TrimPrefix(r.URL.Path, "/v1/"), "/")
	if r.Method != http.MethodPost || r.Header.Get(idHeader) == "" || name == "" || strings.Contains(name, "/") {
		return false
	}
	memory := s.memory.Account(share.Host(r.RemoteAddr))
	defer memory.Close()
	_, reply, err := s.run(w, r, strings.ToUpper(name), nil, memory)
	switch {
	case err != nil || retry.NeverApplied(reply):
		return false
	case reply.Err != nil:
		sendFailure(w, failureOf(s.config.Log, reply.Err).repeatable())
	default:
		s.succeed(w, reply, false)
	}
	return true
}

// run runs the call of a request. op is nil if the service has no operation with the name.
func (s *Server) run(w http.ResponseWriter, r *http.Request, name string, op *quorate.Operation, memory *share.Account) (call quorate.Call, reply quorate.Reply, err error) {
	call.Name, bridge.Raw(&call).Database = core.SplitName(name)
	call.Caller = quorate.CallerOf(r.Context())
	call.TraceParent = cmp.Or(quorate.TraceParentOf(r.Context()), core.TraceParent(r.Header.Get("Traceparent")))
	bridge.SetOrigin(&call, acl.OriginOf(r.Context()))
	bridge.Bind(op, &call)
	timeout, err := s.readSettings(r, op, &call)
	if err != nil {
		return call, reply, err
	}
	wait, err := readWait(r.Header)
	if err != nil {
		return call, reply, err
	}
	ctx, cancel := context.WithTimeout(stats.WithSource(r.Context(), stats.Source{API: stats.HTTP}), wait+timeout)
	defer cancel()
	// A call that is refused may be a retry, which the Executor answers.
	if err := s.readArgs(r, op, &call, memory); err != nil && bridge.Raw(&call).Refusal == nil {
		return call, reply, err
	}
	if wait > 0 {
		bridge.Raw(&call).Wait = &core.Wait{Max: wait, Patience: timeout}
		outlast(w, wait)
		defer context.AfterFunc(s.closing, cancel)() // Shutdown does not wait for a change
	}
	replies := s.config.Executor.Execute(ctx, []quorate.Call{call})
	if len(replies) != 1 {
		return call, reply, fmt.Errorf("the executor gave %d replies to one call", len(replies))
	}
	reply = replies[0]
	if reply.Err == nil {
		reply.Value, reply.Err = s.guard.Shown(op, &call, reply.Value)
	}
	return call, reply, nil
}

// readArgs sets the arguments of a call to those in the body. After an error, it sets the refusal of a call that
// may be a retry.
func (s *Server) readArgs(r *http.Request, op *quorate.Operation, call *quorate.Call, memory *share.Account) (err error) {
	raw := bridge.Raw(call)
	raw.Memory, raw.Port = memory, share.Port(r.RemoteAddr)
	raw.Packed = true
	buffer := s.buffer()
	defer s.release(buffer)
	body, err := readBody(buffer, r, bodyLimit(s.config.Service), memory)
	if call.ID != "" && mayHaveBeenRead(err) {
		callargs.RefuseGuessed(call, args.NoGuess(), err)
	}
	if err != nil {
		return err
	}
	if op == nil {
		err = s.noRoute(r)
	} else {
		raw.Args, err = s.guard.ArgsFromJSON(op, call, body)
	}
	if quorate.CodeOf(err) == quorate.CodeTooSlow && call.ID != "" { // a guess would run the same unmarshaler
		callargs.RefuseGuessed(call, args.NoGuess(), err)
	} else if err != nil && call.ID != "" {
		callargs.RefuseJSON(call, op, body, err)
	}
	return err
}

// readSettings sets the id and the staleness of the call and returns its timeout.
func (s *Server) readSettings(r *http.Request, op *quorate.Operation, call *quorate.Call) (timeout time.Duration, err error) {
	id, err := readID(r.Header)
	if err != nil {
		return 0, err
	}
	if op == nil {
		call.ID = id
		return readTimeoutOr(r.Header, s.member.ReplyWait)
	}
	if op.Writes() {
		call.ID = id // repeating a query has no effect
	}
	if call.StaleMax, err = readStale(r.URL, op); err != nil {
		return 0, err
	}
	return readTimeoutOr(r.Header, s.member.ReplyWait)
}

func readTimeout(h http.Header) (time.Duration, error) { return readTimeoutOr(h, timeoutDefault) }

func readTimeoutOr(h http.Header, otherwise time.Duration) (time.Duration, error) {
	text, ok, err := single(h, timeoutHeader)
	if !ok || err != nil {
		return otherwise, err
	}
	timeout, ok := parseDuration(text)
	if !ok || timeout < timeoutMin || timeout > timeoutMax {
		return 0, quorate.Errorf(quorate.CodeInvalid,
			"header %s is %.40q, not a duration from %v to %v such as 500ms", timeoutHeader, text, timeoutMin, timeoutMax)
	}
	return timeout, nil
}

// readStale returns the age in the parameter stale, 0 without it.
func readStale(address *url.URL, op *quorate.Operation) (time.Duration, error) {
	text, ok, err := parameter(address, "stale")
	if !ok || err != nil {
		return 0, err
	}
	if op.Writes() {
		return 0, quorate.Errorf(quorate.CodeInvalid, "%s is a command: only a query can have the parameter stale", op.Name())
	}
	age, ok := parseDuration(text)
	if !ok || age <= 0 {
		return 0, quorate.Errorf(quorate.CodeInvalid, "parameter stale is %.40q, not a positive duration below 292 years such as 500ms", text)
	}
	return age, nil
}

// parseDuration reads a duration, or plain milliseconds.
func parseDuration(text string) (time.Duration, bool) {
	if d, ok := notation.Milliseconds(text); ok {
		return d, true
	}
	d, err := notation.Duration(text)
	return d, err == nil
}

// single returns a header that must not be repeated.
func single(h http.Header, name string) (value string, ok bool, err error) {
	values := h[name]
	if len(values) == 0 {
		return "", false, nil
	}
	if len(values) > 1 {
		return "", false, quorate.Errorf(quorate.CodeInvalid, "header %s is given %d times", name, len(values))
	}
	return values[0], true, nil
}

// parameter returns the only parameter that the request may have.
func parameter(address *url.URL, known string) (value string, ok bool, err error) {
	if address.RawQuery == "" {
		return "", false, nil
	}
	given, err := url.ParseQuery(address.RawQuery)
	if err != nil {
		return "", false, quorate.Errorf(quorate.CodeInvalid, "the query parameters are malformed")
	}
	values := given[known]
	switch {
	case len(values) != 1 || len(given) != 1:
		return "", false, quorate.Errorf(quorate.CodeInvalid, "the only query parameter is %s, once", known)
	default:
		return values[0], true, nil
	}
}

// buffer is an empty buffer, to be released.
func (s *Server) buffer() *bytes.Buffer { return s.buffers.Get().(*bytes.Buffer) }

// release keeps a buffer for the next request unless it has grown large:
// few do, and each would stay large forever.
func (s *Server) release(b *bytes.Buffer) {
	if b.Cap() <= bodyBytesSmall {
		b.Reset()
		s.buffers.Put(b)
	}
}
