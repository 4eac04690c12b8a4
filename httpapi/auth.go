package httpapi

import (
	"cmp"
	"context"
	"net/http"
	"strings"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/acl"
	"github.com/quorate/quorate/internal/base/inner"
	"github.com/quorate/quorate/internal/base/share"
	"github.com/quorate/quorate/internal/sys/tlsconn"
)

const aclPath = "/v1/acl"

var (
	errNoLogin = quorate.Errorf(quorate.CodeUnauthenticated, "a login is required: send Authorization: Bearer TOKEN, or a user and password with Basic")
	errPlain   = quorate.Errorf(quorate.CodeInvalid, "this port requires TLS: use https://")
)

// lacksTLS reports whether a request came without the TLS that the server requires.
func (config *Config) lacksTLS(r *http.Request) bool {
	conn, ok := r.Context().Value(connKey{}).(*tlsconn.Conn)
	return ok && conn.TLS() == nil && !config.AlsoPlain
}

// login returns the context in which a request has the rights of its user.
func (s *Server) login(r *http.Request) (context.Context, error) {
	ctx, address := r.Context(), share.Host(r.RemoteAddr)
	if s.config.lacksTLS(r) {
		return nil, errPlain
	}
	if login := acl.OriginOf(ctx).Login; login != "" { // from a handler in front of this one
		return acl.WithOrigin(ctx, acl.Origin{Login: login, Address: address}), nil
	}
	header := r.Header.Get("Authorization")
	ours := header != "" && s.config.Users != nil
	if ours && !inner.Of(s.users).InUse() { // then it is for a proxy, unless another node has just added the first user
		refreshing, cancel := context.WithTimeout(ctx, readyTimeout)
		defer cancel()
		ours = inner.Of(s.users).Refresh(refreshing) == nil && inner.Of(s.users).InUse()
	}
	if !ours {
		unavailable := inner.Of(s.users).Available() // first: the users may arrive at any moment
		if session, ok := inner.Of(s.users).Anonymous(address); ok {
			return session.Context(ctx), nil
		}
		return nil, cmp.Or[error](unavailable, inner.Of(s.users).Available(), errNoLogin)
	}
	name, password, ok := r.BasicAuth()
	if scheme, token, _ := strings.Cut(header, " "); strings.EqualFold(scheme, "Bearer") {
		password, ok = strings.TrimSpace(token), true
	}
	if !ok {
		return nil, errNoLogin
	}
	// A client can end ctx by closing its half of the connection, and would skip the delay after each guess.
	session, err := s.users.Login(context.WithoutCancel(ctx), address, name, password)
	return session.Context(ctx), err
}

// aclCommand serves POST /v1/acl.
func (s *Server) aclCommand(w http.ResponseWriter, r *http.Request) {
	var request struct {
		Args []string `json:"args"`
	}
	misfit := quorate.Errorf(quorate.CodeInvalid, `the body must be {"args":["SETUSER","ann","on",…]}, up to %d bytes`, headerBytesMax)
	if err := readRequest(w, r, &request, misfit); err != nil {
		s.fail(w, nil, err)
		return
	}
	result, err := s.users.Command(r.Context(), request.Args...)
	if err != nil {
		sendFailure(w, failureOf(s.config.Log, err))
		return
	}
	sendJSON(w, struct {
		Value quorate.Value `json:"value"`
	}{result})
}
