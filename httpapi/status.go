package httpapi

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"time"

	"github.com/quorate/quorate"
)

const (
	statusPath = "/v1/status"
	livePath   = "/livez"
	readyPath  = "/readyz"
)

// readyTimeout bounds a readiness check. Probes wait for one second by default.
const readyTimeout = 500 * time.Millisecond

// live serves GET /livez.
func (s *Server) live(w http.ResponseWriter, r *http.Request) {
	sendJSON(w, struct {
		Live bool `json:"live"`
	}{true})
}

// ready serves GET /readyz.
func (s *Server) ready(w http.ResponseWriter, r *http.Request) {
	if err := readiness(&s.config, r); err != nil {
		if _, refused := s.login(r); refused != nil {
			err = errors.New("log in to see why")
		}
		s.fail(w, nil, quorate.Errorf(quorate.CodeUnavailable, "the node is not ready: %v", err))
		return
	}
	sendJSON(w, struct {
		Ready bool `json:"ready"`
	}{true})
}

// readiness returns why the node is not ready. With the parameter local it needs no leader.
func readiness(config *Config, r *http.Request) error {
	if r.URL.Query().Has("local") {
		return config.LocallyReady()
	}
	ctx, cancel := context.WithTimeout(r.Context(), readyTimeout)
	defer cancel()
	return config.Ready(ctx)
}

// status serves GET /v1/status.
func (s *Server) status(w http.ResponseWriter, r *http.Request) {
	hashed, err := s.wantsHash(r)
	if err != nil {
		s.fail(w, nil, err)
		return
	}
	if hashed && refuseForeignRead(w, r) {
		return
	}
	timeout, err := readTimeout(r.Header)
	if err != nil {
		s.fail(w, nil, err)
		return
	}
	ctx, cancel := context.WithTimeout(r.Context(), timeout)
	defer cancel()
	status, err := json.Marshal(s.config.Status(ctx))
	if err == nil && hashed {
		status, err = s.withHash(r.Context(), timeout, status)
	}
	if err != nil {
		s.fail(w, nil, err)
		return
	}
	sendJSON(w, json.RawMessage(status))
}

// wantsHash reports whether a request for the status asks for the content hash.
func (s *Server) wantsHash(r *http.Request) (bool, error) {
	text, ok, err := parameter(r.URL, "content_hash")
	if !ok || err != nil {
		return false, err
	}
	hashed, err := strconv.ParseBool(text)
	switch {
	case err != nil:
		return false, quorate.Errorf(quorate.CodeInvalid, "parameter content_hash is %.40q, not true or false", text)
	case hashed && s.config.ContentHash == nil:
		return false, quorate.Errorf(quorate.CodeInvalid, "this node has no content hash")
	}
	return hashed, nil
}

// withHash adds the content hash to the JSON object of a status. The timeout limits only the wait for a slot, because
// a large state takes minutes to read.
func (s *Server) withHash(ctx context.Context, timeout time.Duration, status []byte) ([]byte, error) {
	if err := s.users.CheckAdmin(ctx); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(s.closing, cancel)()
	if err := s.hashes.acquire(ctx, timeout); err != nil {
		return nil, err
	}
	defer s.hashes.release()
	hash, index, err := s.config.ContentHash(ctx)
	if err != nil && ctx.Err() != nil {
		return nil, quorate.Errorf(quorate.CodeUnavailable, "the request ended before the content hash was complete")
	}
	if err != nil {
		return nil, err
	}
	fields, ok := bytes.CutSuffix(status, []byte("}"))
	if !ok {
		return nil, fmt.Errorf("the status is %.40s, not a JSON object", status)
	}
	if len(fields) > len("{") {
		fields = append(fields, ',')
	}
	fields = appendString(append(fields, `"content_hash":`...), hash)
	fields = strconv.AppendUint(append(fields, `,"content_index":`...), index, 10)
	return append(fields, '}'), nil
}
