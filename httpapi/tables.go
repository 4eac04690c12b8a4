package httpapi

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"net/http"
	"net/url"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/base/share"
	"github.com/quorate/quorate/internal/bridge"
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
	// KeyFields and RowFields name the fields of a key and of a row, in their order, if that is shown as a struct.
	KeyFields []string `json:"key_fields,omitempty"`
	RowFields []string `json:"row_fields,omitempty"`
}

// tables serves GET /v1/tables.
func (s *Server) tables(w http.ResponseWriter, _ *http.Request) {
	service := bridge.Service(s.config.Service)
	sendJSON(w, struct {
		Tables  []string `json:"tables"`
		BuiltIn []string `json:"built_in,omitempty"`
	}{core.RowTables(service), core.BuiltInTables(service)})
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

// pageStart returns where a page begins: at a stored key, or at a key with the text of its leading fields.
func pageStart(address *url.URL) (from []byte, key []string, err error) {
	given, err := url.ParseQuery(address.RawQuery)
	switch {
	case err != nil:
		return nil, nil, quorate.Errorf(quorate.CodeInvalid, "the query parameters are malformed")
	case len(given) == 0, len(given) == 1 && given.Has("key"):
		return nil, given["key"], nil
	case len(given) > 1 || len(given["from"]) != 1:
		return nil, nil, quorate.Errorf(quorate.CodeInvalid, "the only query parameter is from, once, or key, once for each leading field")
	}
	if from, err = base64.RawURLEncoding.DecodeString(given.Get("from")); err != nil {
		return nil, nil, quorate.Errorf(quorate.CodeInvalid, "parameter from is %.40q, not the value of next from a previous page", given.Get("from"))
	}
	return from, nil, nil
}

func (s *Server) readRows(r *http.Request, memory *share.Account) (page rowPage, err error) {
	from, key, err := pageStart(r.URL)
	if err != nil {
		return page, err
	}
	ctx, cancel := context.WithTimeout(stats.WithSource(r.Context(), stats.Source{API: stats.HTTP}), timeoutDefault)
	defer cancel()
	if err := s.pages.acquire(ctx, timeoutDefault); err != nil {
		return page, err
	}
	defer s.pages.release()
	service, table := bridge.Service(s.config.Service), r.PathValue("name")
	page.Rows = []json.RawMessage{}
	page.KeyFields, page.RowFields = core.FieldNames(service, table)
	err = s.config.View(ctx, func(view *quorate.View) (err error) {
		// In the view, so that the node knows all changes of users.
		if err := s.users.CheckAdmin(ctx); err != nil {
			return err
		}
		if key != nil { // in the view too, since it may run an unmarshaler of the service
			if from, err = core.LeadingKey(service, table, key); err != nil {
				return err
			}
		}
		size, fits := 0, true
		err = core.ListRows(bridge.Handle(view), table, from, func(stored, line []byte) bool {
			if len(page.Rows) == pageRowsMax || size > pageBytesMax {
				page.Next = base64.RawURLEncoding.EncodeToString(stored)
				return false
			}
			page.Rows, size = append(page.Rows, line), size+len(line)
			fits = memory.Grow(callreply.Charge(memory, len(line), 2)) // the response is a copy
			return fits
		})
		if !fits {
			return callreply.ErrNoMemory
		}
		return err
	})
	return page, err
}
