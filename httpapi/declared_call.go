package httpapi

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"net/url"
	"reflect"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/base/session"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/calls/callargs"
	"github.com/quorate/quorate/internal/calls/callreply"
	"github.com/quorate/quorate/internal/core"
	"github.com/quorate/quorate/internal/types/args"
)

// This file has what a declared route adds to the built-in route of an operation, which is in execute.go:
//
//  1. The caller's JSON lacks some fields, and may come from query parameters (input).
//  2. The path and the application's function complete the arguments, and the function names the caller (complete).
//
// The function runs last, so nothing in the request can replace what it sets.

// prepareFunc is the function of Handle. op points to the command or query.
type prepareFunc func(r *http.Request, op any) (caller string, err error)

// declaredCall is the route of Handle. It is immutable.
type declaredCall struct {
	server  *Server
	at      location
	op      *quorate.Operation
	prepare prepareFunc // may be nil
	codec   *args.Partial
	// inJSON and inPath are copies of op that have only those of its arguments. They are never executed.
	inJSON, inPath *quorate.Operation
	// pathNames has the wildcard for each argument of inPath.
	pathNames []string
	// needsBody is true if the body has a required field.
	needsBody bool
}

func newDeclaredCall(s *Server, pattern string, kind reflect.Type, prepare prepareFunc, sets []string) (*declaredCall, error) {
	at, err := parsePattern(pattern)
	if err != nil {
		return nil, err
	}
	sets, named := splitSets(sets)
	op := bridge.Service(s.config.Service).OperationOfType(kind)
	switch {
	case kind.Kind() == reflect.Pointer:
		return nil, fmt.Errorf("%s is a pointer: declare the route for %s", kind, kind.Elem())
	case op == nil:
		return nil, fmt.Errorf("service %s has no operation of type %s: add quorate.Write[%[2]s](…) or quorate.Read[%[2]s](…) to its Define", s.config.Service.Name(), kind)
	case op.Writes() && at.method == http.MethodGet:
		return nil, fmt.Errorf("%s is a command, and browsers and proxies repeat a GET at will: use POST", op.Name())
	case prepare == nil && len(sets) > 0:
		return nil, fmt.Errorf("no function sets the fields %q: pass one", sets)
	}
	whole, ok := op.Signature().Codec.(*args.StructCodec)
	if !ok {
		return nil, fmt.Errorf("%s can run any operation: declare a route for each of those", op.Name())
	}
	d := &declaredCall{server: s, at: at, prepare: prepare}
	d.op, _ = bridge.OperationIn(s.config.Service, op.Name(), op.Database()) // the service has it
	if d.codec, err = args.NewPartial(whole, kind, sets, at.wildcards); err != nil {
		return nil, err
	}
	if err := d.checkWildcards(named); err != nil {
		return nil, err
	}
	d.needsBody = at.hasBody() && d.codec.RequiresJSON()
	if !at.hasBody() {
		if err := d.codec.CheckParameters(staleParameter); err != nil {
			return nil, fmt.Errorf("with %s the arguments are query parameters, but %w: use POST", at.method, err)
		}
	}
	d.inJSON, d.inPath = withCodec(*d.op, d.codec.StructCodec), withCodec(*d.op, d.codec.Path)
	for _, argument := range d.codec.Path.Arguments() {
		d.pathNames = append(d.pathNames, argument.Name)
	}
	return d, nil
}

// withCodec returns a copy of an operation with another codec.
func withCodec(op quorate.Operation, codec args.Codec) *quorate.Operation {
	bridge.Operation(&op).Signature().Codec = codec
	return &op
}

func (d *declaredCall) location() location { return d.at }

// takesBody reports whether the body can have a field.
func (d *declaredCall) takesBody() bool { return d.at.hasBody() && !d.codec.TakesNothing() }

// serve serves one request.
func (d *declaredCall) serve(w http.ResponseWriter, r *http.Request) {
	s := d.server
	defer s.sendPanic(w, r)
	release, admitted := s.admitDeclared(w, r, r.ContentLength <= bridge.UpkeepBytesMax && bridge.Service(s.config.Service).IsUpkeep(d.op.Name(), nil))
	if !admitted {
		return
	}
	defer release()
	if (d.needsBody || r.ContentLength != 0) && s.refuseForm(w, r) {
		return
	}
	e := endpoint{name: d.op.Name(), op: d.op, declared: d}
	if !d.at.hasBody() {
		e.parameters, e.settings = splitQuery(r.URL)
	}
	s.execute(w, r, e)
}

// input returns the text with the caller's arguments, which is a JSON object or the query string. It removes the arguments that
// repeat the path from body and from parameters.
func (d *declaredCall) input(r *http.Request, call *quorate.Call, body []byte, parameters url.Values) ([]byte, error) {
	switch {
	case len(body) == 0 && r.ContentLength > 0 && d.takesBody():
		return nil, errBodyTaken // with defaults in place of its fields, the call would do something else
	case len(body) == 0 && d.at.hasBody() && !d.needsBody:
		return []byte("{}"), nil
	case d.at.hasBody():
		return body, d.dropRepeatedMembers(r, call, body)
	case len(body) > 0:
		return nil, quorate.Errorf(quorate.CodeInvalid, "this route takes no body with %s: send the arguments as query parameters", d.at.method)
	}
	return []byte("?" + r.URL.RawQuery), d.dropRepeatedParameters(r, call, parameters)
}

// read begins the command or query of a request with the arguments in its JSON, or in its query parameters.
func (d *declaredCall) read(input []byte, parameters url.Values) (draft args.Draft, err error) {
	if d.at.hasBody() {
		draft, err = d.codec.Read(d.op.Name(), input)
	} else {
		draft, err = d.codec.ReadParameters(d.op.Name(), parameters)
	}
	return draft, core.ArgsError(err)
}

// sharedKeyBytesMin is the length of the shortest key on a route without a caller: that of a UUID without its hyphens. All visitors
// share their keys there, so a counter or a word would give one visitor the reply of another.
const sharedKeyBytesMin = 32

var errShortSharedKey = quorate.Errorf(quorate.CodeInvalid, "this route names no caller, so all visitors share their keys, and the header %s must be "+
	"a random value of at least %d bytes: send a UUID, or let the function of httpapi.Handle return a caller", idHeader, sharedKeyBytesMin)

// complete gives a call its remaining arguments, its caller and its id. invalid is why the request is refused so far, or nil if
// draft has its JSON. input is nil unless it has been read. Like readArgs, it sets the refusal of a call that may be a retry.
//
// It returns the command or query, which is valid unless there is an error.
func (d *declaredCall) complete(w http.ResponseWriter, r *http.Request, e endpoint, call *quorate.Call, draft args.Draft, input []byte, invalid error) (args.Draft, error) {
	if input != nil && r.ContentLength != 0 {
		// A handler in front of this one may have read the body, so that the server has not ended the deadline for it.
		_ = http.NewResponseController(w).SetReadDeadline(time.Time{})
	}
	raw := bridge.Raw(call)
	mayBeRetry := invalid == nil || raw.Refusal != nil
	if invalid != nil && call.ID == "" && d.op.Writes() {
		// The key may be too long for a route. A handler with CallID, which this route may have replaced, accepts it.
		call.ID, _ = readKey(r.Header)
		mayBeRetry = true
	}
	raw.Refusal, raw.Guessed = nil, false // without the right id, there must be no lookup
	if invalid != nil {
		draft = d.codec.Salvage(e.asJSON(input))
	}
	invalid = cmp.Or(invalid, d.addPath(r, call, draft))

	var caller string
	var refusal error
	if d.prepare != nil {
		refusal = guarded(func() (err error) {
			caller, err = d.prepare(r, draft.Operation)
			return err
		})
	}
	call.Caller = cmp.Or(caller, call.Caller)
	isAccepted := refusal == nil
	switch {
	case quorate.CodeOf(refusal) == quorate.CodeUnauthenticated:
		return draft, strangerError{refusal} // as on the built-in port, a stranger learns nothing about the arguments
	case invalid == nil && refusal != nil:
		refusal = d.server.refusalOf(refusal)
	default:
		refusal = invalid // the function may have refused only because it lacks arguments
	}
	if err := checkCaller(call.Caller); err != nil {
		return draft, cmp.Or(refusal, err)
	}
	if call.ID != "" && call.Caller == "" && len(session.Unquote(string(call.ID))) < sharedKeyBytesMin {
		return draft, cmp.Or[error](refusal, errShortSharedKey)
	}
	if call.ID != "" {
		call.ID = deriveID(call.ID, call.Caller, nil)
	}
	bridge.SetOrigin(call, originOf(r, call.Caller))
	if call.Caller != "" && !raw.Memory.MoveTo(call.Caller) {
		refusal = cmp.Or[error](refusal, callreply.ErrNoMemory)
	}
	if refusal == nil {
		var err error
		raw.Args, err = draft.Args()
		refusal = core.ArgsError(err)
	}
	if refusal != nil && mayBeRetry && call.ID != "" {
		// A function that refuses may return a name that the request has only claimed. Without a guess, the lookup cannot
		// return that caller's reply, and only makes the outcome unknown.
		guess, ok := args.NoGuess(), true
		if input != nil && isAccepted {
			guess, ok = draft.Guess(e.asJSON(input))
		}
		if ok {
			callargs.RefuseGuessed(call, guess, refusal)
		}
	}
	return draft, refusal
}

// addPath completes a draft with the arguments in the path, as far as they are valid, and with its defaults.
func (d *declaredCall) addPath(r *http.Request, call *quorate.Call, draft args.Draft) (invalid error) {
	var fromPath [][]byte
	if len(d.pathNames) > 0 {
		fromPath, invalid = d.server.guard.ArgsFromText(d.inPath, call, d.pathWords(r))
	}
	return cmp.Or(invalid, core.ArgsError(draft.Complete(fromPath)))
}

// recallFromHandler returns the reply to a call whose id belongs to another call, unless that is the same request as a handler
// with ReadArgs, CallID and Do has executed it. Such a handler sends the defaults of the arguments, and may name no caller. It only
// looks up replies, and the id contains the caller.
//
// Stored(v0.6.0): that release has no declared routes, so its data has such replies in the cache.
func (d *declaredCall) recallFromHandler(ctx context.Context, call quorate.Call, draft args.Draft, reused quorate.Reply) quorate.Reply {
	list, err := bridge.Operation(d.op).Encode(reflect.ValueOf(draft.Operation).Elem())
	if err != nil {
		return reused
	}
	raw := bridge.Raw(&call)
	raw.Args, raw.Refusal, raw.Wait = list, reused.Err, nil
	for _, call.Caller = range []string{call.Caller, raw.Login.Caller()} {
		replies := d.server.config.Executor.Execute(ctx, []quorate.Call{call})
		if len(replies) == 1 && (replies[0].Err == nil || replies[0].Revision != 0 && quorate.CodeOf(replies[0].Err) != quorate.CodeIDReused) {
			return replies[0]
		}
	}
	return reused
}
