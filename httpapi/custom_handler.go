package httpapi

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"reflect"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/calls/callargs"
	"github.com/quorate/quorate/internal/core"
	"github.com/quorate/quorate/internal/sys/httpserver"
)

// ReadArgs decodes the JSON body of a request into the command or query that operation points to. Names, defaults, error
// messages and the size limit are the same as for the built-in routes. An empty body counts as {}. A route that makes one call
// needs only Handle.
//
// The fields that JSON can set must be zero. Set each field that the caller must not choose, such as its user name or its rights,
// after ReadArgs. Give such a field a default, so that the body may omit it.
//
// The size limit is that of the service which has the operation. For any other struct it is the highest of the program's services.
func ReadArgs(r *http.Request, operation any) (err error) {
	var body []byte
	if t := reflect.TypeOf(operation); r.Body != nil && t != nil && t.Kind() == reflect.Pointer {
		limit := int64(core.SizeLimitOf(t.Elem())) * bodyBytesMax / quorate.ArgsBytesMax
		bounded := *r
		bounded.Body = http.MaxBytesReader(nil, r.Body, limit)
		if body, err = readBody(new(bytes.Buffer), &bounded, limit, nil); err != nil {
			return err
		}
		if len(body) == 0 && r.ContentLength > 0 {
			return errBodyTaken
		}
	}
	if len(body) == 0 {
		body = []byte("{}")
	}
	return callargs.Read(operation, body)
}

// WriteResult writes a result as {"value":…}, without a revision, or err with its status. The message of an error without
// a code is not sent to the caller; it is written to the default logger of package slog.
//
// An error describes one call, and the handler may have written with an earlier one. So the response never has the outcome
// not_applied. Nor has it the status 503, after which clients repeat a request: it has 504 and the outcome unknown instead. A route
// of Handle makes one call, and reports its exact outcome.
//
// The result may have any type that an operation may return, or be a map[string]any or []any of such values, also nested.
// Any other result, such as a struct with a field of type any, is logged and answered with the status 500. Its outcome
// is unknown, because the handler may have executed a command.
func WriteResult(w http.ResponseWriter, result any, err error) {
	var body []byte
	if err == nil {
		var value quorate.Value
		if value, err = showAny(reflect.ValueOf(result), 0); err == nil {
			body, err = value.AppendJSON([]byte(`{"value":`))
		}
		if err != nil {
			err = fmt.Errorf("httpapi.WriteResult cannot write a %T (pass a type that an operation may return, or a map[string]any of such values): %w", result, err)
		}
	}
	if err == nil {
		send(w, http.StatusOK, append(body, "}\n"...))
		return
	}
	sendFailure(w, handlerFailure(err))
}

// handlerFailure returns the failure of a request whose handler may have had other effects before the error.
func handlerFailure(err error) failure {
	f := failureOf(slog.Default(), err)
	if _, isRefusal := errors.AsType[httpserver.Refusal](err); isRefusal {
		return f
	}
	if f.isTemporary() {
		f.status, f.err.OutcomeUnknown = http.StatusGatewayTimeout, true
	}
	f.effect = f.err.OutcomeUnknown
	return f
}

// WriteError writes an error like WriteResult, except that a GET or HEAD is safe to repeat, and so may get the status 503. If the
// request is from an EventSource, which gives up permanently on any status other than 200, it writes a temporary error as an event
// instead. Use it in front of ServeWatch.
func WriteError(w http.ResponseWriter, r *http.Request, err error) {
	if r.Method != http.MethodGet && r.Method != http.MethodHead {
		sendFailure(w, handlerFailure(err))
		return
	}
	f := failureOf(slog.Default(), err)
	if acceptsEvents(r) {
		f = f.ofQuery()
	}
	_, isRefusal := errors.AsType[httpserver.Refusal](err)
	f.effect = f.effect && (isRefusal || f.err.OutcomeUnknown)
	sendFailureTo(w, r, f)
}
