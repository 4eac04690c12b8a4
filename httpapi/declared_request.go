package httpapi

import (
	"errors"
	"fmt"
	"net/http"
	"runtime/debug"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/acl"
	"github.com/quorate/quorate/internal/base/share"
	"github.com/quorate/quorate/internal/core"
)

// This file has what the declared routes of operations and of watches share. It takes the place of the built-in port, and of
// its login.

// admitDeclared does for a declared route what the built-in port does before its routes. If it returns true, release must be
// called after the request.
func (s *Server) admitDeclared(w http.ResponseWriter, r *http.Request, isUpkeep bool) (release func(), ok bool) {
	// The server may have no deadlines, or some that are too short for a call. Without a body, it is already reading in the
	// background, and a deadline would cancel the request. The errors mean that w supports no deadlines.
	control, now := http.NewResponseController(w), time.Now()
	if r.ContentLength != 0 {
		_ = control.SetReadDeadline(now.Add(receiveTimeout))
	}
	_ = control.SetWriteDeadline(now.Add(responseTimeout))

	if refuseForeignPage(w, r) || s.refuseOtherCluster(w, r) {
		return nil, false
	}
	return s.admitOverflowOf(w, r, isUpkeep)
}

// guarded calls a function of the application, and returns its panic as an error.
func guarded(prepare func() error) (err error) {
	defer func() {
		if p := recover(); p == http.ErrAbortHandler {
			panic(p)
		} else if p != nil {
			err = fmt.Errorf("panic in the function of a route: %v\n%s", p, debug.Stack())
		}
	}()
	return prepare()
}

// checkCaller refuses a name that no call can carry.
func checkCaller(caller string) error {
	if len(caller) > core.CallerBytesMax {
		return quorate.Errorf(quorate.CodeInvalid, "a caller of %d bytes is over the limit of %d", len(caller), core.CallerBytesMax)
	}
	return nil
}

// originOf returns the origin of the calls of a request.
//
// The limits are shared among addresses if a call has one, and otherwise among callers. Behind a proxy all requests have the
// same address, and the application vouches for the name of a caller. So only a call without a caller gets the address.
func originOf(r *http.Request, caller string) acl.Origin {
	origin := acl.OriginOf(r.Context())
	if caller == "" && origin.Address == "" {
		origin.Address = share.Host(r.RemoteAddr)
	}
	return origin
}

// refusalOf returns the error of a function of the application as the refusal of a call. The call has not run, whatever
// the error says about its own outcome. An error without a code goes to the log.
func (s *Server) refusalOf(err error) error {
	f := failureOf(s.config.Log, err)
	if f.err.OutcomeUnknown {
		return &quorate.Error{Code: f.err.Code, Message: f.err.Message, Field: f.err.Field, Value: f.err.Value}
	}
	return &f.err
}

// strangerError is the refusal of a request that the application's login does not accept.
type strangerError struct{ error }

func (e strangerError) Unwrap() error { return e.error }

// isStranger reports whether an error is a strangerError.
func isStranger(err error) bool {
	_, ok := errors.AsType[strangerError](err)
	return ok
}

// ownLoginFailure returns the failure for a request that lacks the application's login.
func (s *Server) ownLoginFailure(err error) failure {
	f := s.failed(nil, err)
	f.ownLogin = true
	return f
}
