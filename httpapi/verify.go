package httpapi

import (
	"context"
	"fmt"
	"net/http"
	"time"

	"github.com/quorate/quorate/internal/base/inner"
)

// These paths have two segments after /v1, so they take no name from a service.
const (
	verifyPath = "/v1/integrity/verify"
	choosePath = "/v1/integrity/choose"
)

// verify serves POST /v1/integrity/verify.
func (s *Server) verify(w http.ResponseWriter, r *http.Request) {
	if err := readEmptyRequest(w, r, verifyPath); err != nil {
		s.fail(w, nil, err)
		return
	}
	s.serveUnlimited(w, r, "verify", s.config.Verify)
}

// choose serves POST /v1/integrity/choose.
func (s *Server) choose(w http.ResponseWriter, r *http.Request) {
	member, err := readMember(w, r)
	if err != nil {
		s.fail(w, nil, err)
		return
	}
	s.serveUnlimited(w, r, fmt.Sprintf("choose-copy %.128q", member), func(ctx context.Context) (any, error) {
		return memberRequest{member}, s.config.ChooseCopy(ctx, member)
	})
}

// serveUnlimited answers with the result of an action that reads the whole state. The timeout of the request limits only the
// wait for a slot and the audit, because a large state takes hours.
func (s *Server) serveUnlimited(w http.ResponseWriter, r *http.Request, action string, work func(context.Context) (any, error)) {
	timeout, err := readTimeout(r.Header)
	if err != nil {
		s.fail(w, nil, err)
		return
	}
	control := http.NewResponseController(w)
	_ = control.SetReadDeadline(time.Time{}) // a server of the user's own may have no deadlines
	_ = control.SetWriteDeadline(time.Time{})
	result, err := s.runUnlimited(r.Context(), timeout, action, work)
	_ = control.SetWriteDeadline(time.Now().Add(responseTimeout))
	if err != nil {
		s.fail(w, nil, err)
		return
	}
	sendJSON(w, result)
}

// runUnlimited runs an action for an administrator. It ends early if the server shuts down or the user loses that right.
func (s *Server) runUnlimited(request context.Context, timeout time.Duration, action string, work func(context.Context) (any, error)) (any, error) {
	ctx, cancel := context.WithCancel(request)
	defer cancel()
	defer context.AfterFunc(s.closing, cancel)()
	admitting, admitted := context.WithTimeout(ctx, timeout)
	defer admitted()
	if err := inner.Of(s.users).Administer(admitting, action); err != nil {
		return nil, err
	}
	if err := s.verifications.acquire(admitting, timeout); err != nil {
		return nil, err
	}
	defer s.verifications.release()
	// The users are unknown for a moment if the verification makes this node replace its state.
	ctx, stop := whileAllowed(ctx, func() bool { return s.users.CheckAdmin(request) == nil || inner.Of(s.users).Available() != nil })
	defer stop()
	return work(ctx)
}
