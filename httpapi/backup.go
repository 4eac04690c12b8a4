package httpapi

import (
	"context"
	"net/http"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/base/inner"
)

const backupPath = "/v1/backup"

// backup serves GET /v1/backup. A response that could not be completed ends without the last chunk, so
// that no client takes it for a whole backup.
func (s *Server) backup(w http.ResponseWriter, r *http.Request) {
	if r.URL.RawQuery != "" {
		s.fail(w, nil, quorate.Errorf(quorate.CodeInvalid, "%s has no query parameters", backupPath))
		return
	}
	ctx, cancel := context.WithCancel(r.Context())
	defer cancel()
	defer context.AfterFunc(s.closing, cancel)()
	if err := inner.Of(s.users).Administer(ctx, "backup"); err != nil {
		s.fail(w, nil, err)
		return
	}
	ctx, stop := whileAllowed(ctx, func() bool { return s.users.CheckAdmin(r.Context()) == nil })
	defer stop()
	body := &backupWriter{ResponseWriter: w, control: http.NewResponseController(w)}
	switch err := s.config.Backup(ctx, body); {
	case err == nil:
	case !body.begun:
		s.fail(w, nil, err)
	default:
		s.config.Log.Warn("a backup could not be sent", "error", err)
		panic(http.ErrAbortHandler)
	}
}

// backupWriter writes a response that may take hours. Its client must read each piece within
// responseTimeout.
type backupWriter struct {
	http.ResponseWriter
	control *http.ResponseController
	begun   bool
}

// Write implements io.Writer.
func (b *backupWriter) Write(p []byte) (int, error) {
	body := extendingWriter{b.ResponseWriter}
	if b.begun {
		return body.Write(p)
	}
	b.begun = true
	b.Header().Set("Content-Type", "application/octet-stream")
	b.WriteHeader(http.StatusOK)
	n, err := body.Write(p)
	// A caller gives up unless the response begins within its timeout, and the second piece may take long.
	_ = b.control.Flush() // a server of the user's own may not flush
	_ = b.control.SetWriteDeadline(time.Time{})
	return n, err
}
