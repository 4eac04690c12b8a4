package httpapi

import (
	"bytes"
	"context"
	"encoding/json"
	"io"
	"math"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/base/inner"
	"github.com/quorate/quorate/internal/base/session"
	"github.com/quorate/quorate/internal/base/share"
	"github.com/quorate/quorate/internal/calls/callreply"
	"github.com/quorate/quorate/internal/rowtool/bulk"
	"github.com/quorate/quorate/internal/stats"
	"github.com/quorate/quorate/internal/types/jsonwire"
	"github.com/quorate/quorate/rows"
)

const (
	rowsPath    = "/v1/rows/"
	restorePath = rowsPath + "restore"
	// batchPath is how the command line runs a file: see package bulk. It is no API.
	batchPath = rowsPath + "batch"
)

// rowsRequest is a request to a route of Config.Rows.
type rowsRequest struct {
	*http.Request
	id      quorate.CallID
	timeout time.Duration
	memory  *share.Account
}

// rowsRoute returns the handler of POST /v1/rows/{verb}.
func (s *Server) rowsRoute(verb string) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		request := rowsRequest{
			Request: r.WithContext(stats.WithSource(r.Context(), stats.Source{API: stats.HTTP})),
			memory:  s.memory.Account(share.Host(r.RemoteAddr)),
		}
		defer request.memory.Close()
		result, err := s.serveRows(w, request, verb)
		switch body, isBinary := result.(binaryBody); {
		case err == nil && isBinary:
			w.Header().Set("Content-Type", "application/octet-stream")
			w.Header().Set("Content-Length", strconv.Itoa(len(body)))
			_, _ = w.Write(body) // an error means that the client is gone
		case err == nil:
			sendJSON(w, result)
		case verb == "get":
			s.fail(w, nil, err)
		default:
			sendFailure(w, failureOf(s.config.Log, err))
		}
	}
}

func (s *Server) serveRows(w http.ResponseWriter, r rowsRequest, verb string) (any, error) {
	id, err := readID(r.Header)
	if err != nil {
		return nil, err
	}
	r.id = quorate.CallID(session.Unquote(string(id)))
	if r.timeout, err = readTimeout(r.Header); err != nil {
		return nil, err
	}
	switch verb {
	case "restore":
		return s.restoreRows(w, r)
	case "batch":
		return s.answerBatch(w, r)
	}
	return s.editRow(r, verb)
}

func (s *Server) editRow(r rowsRequest, verb string) (any, error) {
	var body struct {
		rows.Key
		rows.Change
	}
	var fields any = &body
	switch verb {
	case "get":
		fields = &body.Key
	case "delete":
		fields = &struct {
			*rows.Key
			*rows.Condition
		}{&body.Key, &body.Condition}
	}
	if err := r.decode(fields, bodyLimit(s.config.Service)); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(r.Context(), r.timeout)
	defer cancel()
	var previous json.RawMessage
	var err error
	switch verb {
	case "get":
		return s.config.Rows.Get(ctx, body.Key)
	case "put":
		previous, err = s.config.Rows.Put(ctx, r.id, body.Key, body.Change)
	case "patch":
		return s.config.Rows.Patch(ctx, r.id, body.Key, body.Change)
	default:
		previous, err = s.config.Rows.DeleteIf(ctx, r.id, body.Key, body.Condition)
	}
	return map[string]json.RawMessage{"previous": previous}, err
}

// decode reads the body into a struct. An ignored field or parameter could be meant as a safeguard, so there must be none.
func (r rowsRequest) decode(into any, limit int64) error {
	if r.URL.RawQuery != "" {
		return quorate.Errorf(quorate.CodeInvalid, "%s has no query parameters", r.URL.Path)
	}
	text, err := readBody(new(bytes.Buffer), r.Request, limit, r.memory)
	if err != nil {
		return err
	}
	members, err := jsonwire.Object(text)
	for name := range members { // encoding/json ignores case, so "IF" would replace "if"
		if lower := strings.ToLower(name); lower != name && members[lower] != nil {
			err = &jsonwire.DuplicateFieldError{Name: lower}
		}
	}
	if err == nil {
		decoder := json.NewDecoder(bytes.NewReader(text))
		decoder.DisallowUnknownFields()
		err = decoder.Decode(into)
	}
	if err != nil {
		return quorate.Errorf(quorate.CodeInvalid, "the body must be an object with table and key, and for put and patch with row: %v", err)
	}
	return nil
}

// untilClosing returns the context of a request that has no deadline. The node limits each of its transactions.
func (s *Server) untilClosing(w http.ResponseWriter, r rowsRequest) (_ context.Context, done func()) {
	ctx, cancel := context.WithCancel(r.Context())
	stop := context.AfterFunc(s.closing, cancel)
	return ctx, func() {
		stop()
		cancel()
		_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(responseTimeout)) // a server of the user's own may have no deadlines
	}
}

func (s *Server) restoreRows(w http.ResponseWriter, r rowsRequest) (any, error) {
	options := rows.RestoreOptions{Overwrite: r.URL.RawQuery == "overwrite=true"}
	if !options.Overwrite && r.URL.RawQuery != "" && r.URL.RawQuery != "overwrite=false" {
		return nil, quorate.Errorf(quorate.CodeInvalid, "the only parameter of %s is overwrite, true or false", restorePath)
	}
	if !r.memory.Grow(bulk.BytesMax) { // the lines of one transaction, whatever the size of the body
		return nil, callreply.ErrNoMemory
	}
	ctx, done := s.untilClosing(w, r)
	defer done()
	return s.config.Rows.Restore(ctx, r.id, restoreBody{r.Request}, options)
}

// restoreBody gives the errors of a body their codes.
type restoreBody struct{ request *http.Request }

// Read implements io.Reader.
func (b restoreBody) Read(p []byte) (int, error) {
	n, err := b.request.Body.Read(p)
	if err := checkCharset(b.request, p[:n]); err != nil {
		return 0, err
	}
	if err != nil && err != io.EOF {
		err = bodyError(err)
	}
	return n, err
}

// answerBatch returns the encoded bulk.Answer for an encoded bulk.Request.
func (s *Server) answerBatch(w http.ResponseWriter, r rowsRequest) (binaryBody, error) {
	switch size := r.ContentLength; {
	case size < 0:
		return nil, quorate.Errorf(quorate.CodeInvalid, "%s needs the header Content-Length", batchPath)
	case size > rows.RestoreBytesMax || !r.memory.CouldHold(size):
		return nil, quorate.Errorf(quorate.CodeTooLarge, "%d bytes of rows are too much for one transaction on this node", size)
	case !r.memory.Grow(int(size)):
		return nil, callreply.ErrNoMemory
	}
	body := make([]byte, r.ContentLength)
	if _, err := io.ReadFull(r.Body, body); err != nil {
		return nil, bodyError(err)
	}
	var request bulk.Request
	if err := bulk.Decode(body, &request); err != nil {
		return nil, err
	}
	ctx, done := s.untilClosing(w, r)
	defer done()
	answer, err := inner.Of(s.config.Rows).Answer(ctx, string(r.id), &request)
	if err != nil {
		return nil, err
	}
	return bulk.Encode(answer), nil
}

// binaryBody is a result that is sent as it is.
type binaryBody []byte

// bodyLimitOf returns the limit of the body of a request. A restore keeps its lines on disk, and a batch has its own limit.
func (s *Server) bodyLimitOf(r *http.Request) int64 {
	if r.URL.Path == restorePath || r.URL.Path == batchPath {
		return math.MaxInt64
	}
	return bodyLimit(s.config.Service)
}
