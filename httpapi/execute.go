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
	"github.com/quorate/quorate/internal/calls/usercode"
	"github.com/quorate/quorate/internal/core"
	"github.com/quorate/quorate/internal/stats"
	"github.com/quorate/quorate/internal/sys/httpserver"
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

// staleParameter has the age of the state that a query tolerates.
const staleParameter = "stale"

// endpoint is what a route calls for one request.
type endpoint struct {
	// name is that of the operation, with its database. op is nil if the service has no operation with that name.
	name string
	op   *quorate.Operation
	// declared is nil for a built-in route.
	declared *declaredCall
	// parameters and settings are the results of splitQuery for a declared route without a body, and otherwise nil.
	parameters url.Values
	settings   *url.URL
}

// executeNamed runs the operation that the path names in any case.
func (s *Server) executeNamed(w http.ResponseWriter, r *http.Request) {
	op, ok := s.lookup(r.PathValue("name"))
	if !ok {
		s.refuseRoute(w, r)
		return
	}
	_, database := splitName(r.PathValue("name"))
	s.execute(w, r, endpoint{name: core.QualifiedName(op.Name(), database), op: op})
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
func (s *Server) execute(w http.ResponseWriter, r *http.Request, e endpoint) {
	op, pool := e.op, s.memory
	if r.ContentLength >= 0 && r.ContentLength <= bridge.UpkeepBytesMax && bridge.Service(s.config.Service).IsUpkeep(op.Name(), nil) {
		pool = s.upkeepMemory
	}
	memory := pool.Account(share.Host(r.RemoteAddr))
	defer memory.Close()
	call, reply, err := s.run(w, r, e, memory)
	httpserver.AnnounceStop(w, r)
	if err == nil {
		err = reply.Err
	}
	if isStranger(err) {
		sendFailure(w, s.ownLoginFailure(err))
		return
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
	_, reply, err := s.run(w, r, endpoint{name: strings.ToUpper(name)}, memory)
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

// run runs the call of a request.
func (s *Server) run(w http.ResponseWriter, r *http.Request, e endpoint, memory *share.Account) (call quorate.Call, reply quorate.Reply, err error) {
	raw := bridge.Raw(&call)
	call.Name, raw.Database = core.SplitName(e.name)
	call.Caller = quorate.CallerOf(r.Context())
	call.TraceParent = cmp.Or(quorate.TraceParentOf(r.Context()), core.TraceParent(r.Header.Get("Traceparent")))
	raw.Memory, raw.Port, raw.Packed = memory, share.Port(r.RemoteAddr), true
	raw.Overtime, raw.Shows = s.overtime, true
	bridge.SetOrigin(&call, acl.OriginOf(r.Context()))
	bridge.Bind(e.op, &call)
	timeout, wait, err := s.readSettings(r, e, &call)
	if err != nil {
		timeout = s.member.ReplyWait // for the lookup of a retry
	}
	ctx, cancel := context.WithTimeout(stats.WithSource(r.Context(), stats.Source{API: stats.HTTP}), wait+timeout)
	defer cancel()
	draft, err := s.readCall(w, r, e, &call, err)
	// A call that is refused may be a retry, which the Executor answers.
	if err != nil && raw.Refusal == nil {
		return call, reply, err
	}
	if wait > 0 {
		if limit := s.wrappers.extendDeadlines(w, r, wait+responseTimeout); limit > 0 {
			wait = min(wait, limit)
		}
		raw.Wait = &core.Wait{Max: wait, Patience: timeout}
		var release func()
		ctx, release = s.member.EndWaitsWith(ctx, s.closing) // Shutdown does not wait for a change
		defer release()
	}
	replies := s.config.Executor.Execute(ctx, []quorate.Call{call})
	if len(replies) != 1 {
		return call, reply, fmt.Errorf("the executor gave %d replies to one call", len(replies))
	}
	reply = replies[0]
	if e.declared != nil && err == nil && quorate.CodeOf(reply.Err) == quorate.CodeIDReused {
		reply = e.declared.recallFromHandler(ctx, call, draft, reply)
	}
	if reply.Err == nil {
		reply.Value, reply.Err = s.guard.Shown(e.op, &call, reply.Value)
	}
	return call, reply, nil
}

// checkOvertime ends a long query once Shutdown is called.
func (s *Server) checkOvertime() error {
	if s.closing.Err() != nil {
		return retry.ErrQueryStopped
	}
	return nil
}

// readCall sets the arguments of a call, unless its settings are invalid. Only a declared route has a draft.
func (s *Server) readCall(w http.ResponseWriter, r *http.Request, e endpoint, call *quorate.Call, invalid error) (args.Draft, error) {
	buffer := s.buffer()
	defer s.release(buffer)
	var input []byte
	var draft args.Draft
	if invalid == nil {
		input, invalid = s.readInput(r, e, call, buffer)
	}
	if invalid == nil {
		draft, invalid = s.readArgs(r, e, call, input)
	}
	if e.declared == nil {
		return draft, invalid
	}
	return e.declared.complete(w, r, e, call, draft, input, invalid)
}

// readInput returns the text with the arguments of a request, or nil with an error. The text is a JSON object, or the query string of
// a declared route without a body. After an error, it sets the refusal of a call that may be a retry.
func (s *Server) readInput(r *http.Request, e endpoint, call *quorate.Call, buffer *bytes.Buffer) ([]byte, error) {
	input, err := readBody(buffer, r, bodyLimit(s.config.Service), bridge.Raw(call).Memory)
	if call.ID != "" && mayHaveBeenRead(err) {
		callargs.RefuseGuessed(call, args.NoGuess(), err)
	}
	if err == nil && e.declared != nil {
		input, err = e.declared.input(r, call, input, e.parameters)
	}
	if err != nil {
		return nil, err
	}
	return input, nil
}

// readArgs sets the arguments of a call to those in its input, or for a declared route begins a draft with them. After an error,
// it sets the refusal of a call that may be a retry.
func (s *Server) readArgs(r *http.Request, e endpoint, call *quorate.Call, input []byte) (draft args.Draft, err error) {
	switch {
	case e.op == nil:
		err = s.noRoute(r)
	case e.declared != nil:
		draft, err = usercode.FromJSON(s.guard, e.op, call, input, func(input []byte) (args.Draft, error) { return e.declared.read(input, e.parameters) })
	default:
		bridge.Raw(call).Args, err = s.guard.ArgsFromJSON(e.op, call, input)
	}
	if quorate.CodeOf(err) == quorate.CodeTooSlow && call.ID != "" { // a guess would run the same unmarshaler
		callargs.RefuseGuessed(call, args.NoGuess(), err)
	} else if err != nil && call.ID != "" {
		callargs.RefuseJSON(call, e.op, e.asJSON(input), err)
	}
	return draft, err
}

// readSettings sets the id and the staleness of the call, and returns its timeout and how long it may wait.
func (s *Server) readSettings(r *http.Request, e endpoint, call *quorate.Call) (timeout, wait time.Duration, err error) {
	id, err := readID(r.Header)
	if err != nil {
		return 0, 0, err
	}
	if e.op == nil || e.op.Writes() {
		call.ID = id // repeating a query has no effect
	}
	if e.op != nil {
		if call.StaleMax, err = readStale(cmp.Or(e.settings, r.URL), e.op); err != nil {
			return 0, 0, err
		}
	}
	if timeout, err = readTimeoutOr(r.Header, s.member.ReplyWait); err != nil {
		return 0, 0, err
	}
	wait, err = readWait(r.Header)
	return timeout, wait, err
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
	text, ok, err := parameter(address, staleParameter)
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
