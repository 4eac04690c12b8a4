package httpapi

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"net/http"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/base/share"
	"github.com/quorate/quorate/internal/calls/callreply"
	"github.com/quorate/quorate/internal/core"
	"github.com/quorate/quorate/internal/stats"
)

const tablesPath = "/v1/tables"

// A page ends after pageRowsMax rows, or with the row that takes it over pageBytesMax.
const (
	pageRowsMax  = 100
	pageBytesMax = 256 << 10
)

// rowPage is the response of GET /v1/tables/{name}.
type rowPage struct {
	Rows []json.RawMessage `json:"rows"`
	// Next is the parameter from of the next page; empty if there is none.
	Next string `json:"next,omitempty"`
}

// tables serves GET /v1/tables.
func (s *Server) tables(w http.ResponseWriter, _ *http.Request) {
	sendJSON(w, struct {
		Tables []string `json:"tables"`
	}{core.RowTables((*core.Service)(s.config.Service))})
}

// rows serves GET /v1/tables/{name}. It is for administrators: a service may show its callers less than its rows.
func (s *Server) rows(w http.ResponseWriter, r *http.Request) {
	memory := s.memory.Account(share.Host(r.RemoteAddr))
	defer memory.Close()
	page, err := s.readRows(r, memory)
	if err != nil {
		s.fail(w, nil, err)
		return
	}
	sendJSON(w, page)
}

func (s *Server) readRows(r *http.Request, memory *share.Account) (page rowPage, err error) {
	text, _, err := parameter(r.URL, "from")
	if err != nil {
		return page, err
	}
	from, err := base64.RawURLEncoding.DecodeString(text)
	if err != nil {
		return page, quorate.Errorf(quorate.CodeInvalid, "parameter from is %.40q, not the value of next from a previous page", text)
	}
	ctx, cancel := context.WithTimeout(stats.WithSource(r.Context(), stats.Source{API: stats.HTTP}), timeoutDefault)
	defer cancel()
	if err := s.pages.acquire(ctx, timeoutDefault); err != nil {
		return page, err
	}
	defer s.pages.release()
	page.Rows = []json.RawMessage{}
	err = s.config.View(ctx, func(view *quorate.View) error {
		// In the view, so that the node knows all changes of users.
		if err := s.users.CheckAdmin(ctx); err != nil {
			return err
		}
		size, fits := 0, true
		err := core.ListRows((*core.Handle)(view), r.PathValue("name"), from, func(key, line []byte) bool {
			if len(page.Rows) == pageRowsMax || size > pageBytesMax {
				page.Next = base64.RawURLEncoding.EncodeToString(key)
				return false
			}
			page.Rows, size = append(page.Rows, line), size+len(line)
			fits = memory.Grow(2 * len(line)) // the response is a copy
			return fits
		})
		if !fits {
			return callreply.ErrNoMemory
		}
		return err
	})
	return page, err
}
