package httpapi

import (
	"bytes"
	"context"
	"encoding/base64"
	"encoding/json"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/base/inner"
	"github.com/quorate/quorate/internal/base/share"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/calls/callreply"
	"github.com/quorate/quorate/internal/core"
	"github.com/quorate/quorate/internal/rowtool"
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

// tableList is the response of GET /v1/tables.
type tableList struct {
	Tables  []string `json:"tables"`
	BuiltIn []string `json:"built_in,omitempty"`
	// The user may read no row of the Unreadable tables, and change no row of the ReadOnly tables.
	Unreadable []string                        `json:"unreadable,omitempty"`
	ReadOnly   []string                        `json:"read_only,omitempty"`
	Details    map[string]rowtool.TableDetails `json:"details"`
}

// tables serves GET /v1/tables.
func (s *Server) tables(w http.ResponseWriter, r *http.Request) {
	service := bridge.Service(s.config.Service)
	details := rowtool.DescribeTables(service)
	if _, err := inner.Of(s.users).CheckReader(r.Context()); err != nil { // like the rows, their fields may be more than the service shows its callers
		for name := range details {
			details[name] = rowtool.TableDetails{}
		}
	}
	list := tableList{Tables: core.RowTables(service), BuiltIn: core.BuiltInTables(service), Details: details}
	for _, name := range list.Tables {
		switch mayRead, mayChange := inner.Of(s.users).TableRights(r.Context(), name); {
		case !mayRead:
			list.Unreadable = append(list.Unreadable, name)
		case !mayChange:
			list.ReadOnly = append(list.ReadOnly, name)
		}
	}
	sendJSON(w, list)
}

// rows serves GET /v1/tables/{name}. It needs +@admin or +@rows: a service may show its callers less than its rows.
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

// pageQuery returns the rows that the parameters of a page select, and how many of them it may have.
func pageQuery(r *http.Request) (listing rowtool.Listing, limit int, err error) {
	given, err := url.ParseQuery(r.URL.RawQuery)
	if err != nil {
		return listing, 0, quorate.Errorf(quorate.CodeInvalid, "the query parameters are malformed")
	}
	listing, limit = rowtool.Listing{Table: r.PathValue("name")}, pageRowsMax
	for _, name := range slices.Sorted(maps.Keys(given)) {
		texts, valid := given[name], len(given[name]) == 1
		switch name {
		case "equal":
			listing.Equal.Texts, valid = texts, true
		case "key":
			listing.From.Texts, valid = texts, true
		case "to":
			listing.To.Texts, valid = texts, true
		case "index":
			listing.Index, valid = texts[0], valid && texts[0] != ""
		case "totals":
			listing.Totals, valid = texts[0], valid && texts[0] != ""
		case "backward":
			listing.Backward, err = strconv.ParseBool(texts[0])
		case "limit":
			limit, err = strconv.Atoi(texts[0])
			valid = valid && limit >= 1 && limit <= pageRowsMax
		case "from":
			listing.Cursor, err = base64.RawURLEncoding.DecodeString(texts[0])
		default:
			valid = false
		}
		if !valid || err != nil {
			return listing, 0, quorate.Errorf(quorate.CodeInvalid, "parameter %.40q is unknown, repeated or invalid: use index or totals, backward=true, "+
				"limit from 1 to %d, from with the value of next, and equal, key and to once for each leading field", name, pageRowsMax)
		}
	}
	return listing, limit, nil
}

func (s *Server) readRows(r *http.Request, memory *share.Account) (page rowPage, err error) {
	listing, limit, err := pageQuery(r)
	if err != nil {
		return page, err
	}
	ctx, cancel := context.WithTimeout(stats.WithSource(r.Context(), stats.Source{API: stats.HTTP}), timeoutDefault)
	defer cancel()
	if err := s.pages.acquire(ctx, timeoutDefault); err != nil {
		return page, err
	}
	defer s.pages.release()
	page.Rows = []json.RawMessage{}
	page.KeyFields, page.RowFields = listing.FieldNames(bridge.Service(s.config.Service))
	err = inner.Of(s.users).ViewRows(ctx, s.config.View, func(view *quorate.View, isAdmin bool) error {
		listing.Visible = !isAdmin
		size, fits := 0, true
		err := rowtool.ListRows(bridge.Handle(view), listing, func(position, line []byte) bool {
			if len(page.Rows) == limit || size > pageBytesMax {
				page.Next = base64.RawURLEncoding.EncodeToString(listing.CursorAt(position))
				return false
			}
			page.Rows, size = append(page.Rows, bytes.Clone(line)), size+len(line)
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
