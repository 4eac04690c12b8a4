package httpapi

import (
	"context"
	"net/http"
	"time"

	"github.com/quorate/quorate"
)

// verifyPath has two segments after /v1, so it takes no name from a service.
const verifyPath = "/v1/integrity/verify"

// verify serves POST /v1/integrity/verify. The timeout of the request limits only the wait for a slot and the audit, because
// a large state takes hours.
func (s *Server) verify(w http.ResponseWriter, r *http.Request) {
	if r.URL.RawQuery != "" || r.ContentLength != 0 && !readRequest(w, r, new(struct{})) {
		s.fail(w, nil, quorate.Errorf(quorate.CodeInvalid, "%s has no query parameters, and its body is empty or {}", verifyPath))
		return
	}
	timeout, err := readTimeout(r.Header)
	if err != nil {
		s.fail(w, nil, err)
		return
	}
	control := http.NewResponseController(w)
	_ = control.SetReadDeadline(time.Time{}) // a server of the user's own may have no deadlines
	_ = control.SetWriteDeadline(time.Time{})
	result, err := s.runVerify(r.Context(), timeout)
	_ = control.SetWriteDeadline(time.Now().Add(responseTimeout))
	if err != nil {
		s.fail(w, nil, err)
		return
	}
	sendJSON(w, result)
}

// runVerify calls Config.Verify for an administrator. It ends early if the server shuts down or the user loses that right.
func (s *Server) runVerify(request context.Context, timeout time.Duration) (any, error) {
	ctx, cancel := context.WithCancel(request)
	defer cancel()
	defer context.AfterFunc(s.closing, cancel)()
	admitting, admitted := context.WithTimeout(ctx, timeout)
	defer admitted()
	if err := s.users.Administer(admitting, "verify"); err != nil {
		return nil, err
	}
	if err := s.verifications.acquire(admitting, timeout); err != nil {
		return nil, err
	}
	defer s.verifications.release()
	// The users are unknown for a moment if the verification makes this node replace its state.
	ctx, stop := whileAllowed(ctx, func() bool { return s.users.CheckAdmin(request) == nil || s.users.Available() != nil })
	defer stop()
	return s.config.Verify(ctx)
}
