package httpapi

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/base/inner"
	"github.com/quorate/quorate/internal/base/share"
	"github.com/quorate/quorate/internal/stats"
	"github.com/quorate/quorate/internal/types/jsonwire"
	"github.com/quorate/quorate/rows"
)

// A list is complete only if its last line says so, because a proxy may end a broken response as if it were whole:
//
//	{"table":"jobs","key":1,"row":{…}}
//	{"end":{"rows":1}}
//
// After a failure, the last line is not JSON, so that a program such as jq fails too, and the response lacks its last chunk:
//
//	error: {"error":"the node is stopping","code":"unavailable"}

const (
	listPath = rowsPath + "list"
	sqlPath  = rowsPath + "sql"
)

// listBytesMax bounds the body of a request for a list: three keys of 4 KiB, with six bytes for each escaped byte.
const listBytesMax = 128 << 10

// listRows serves POST /v1/rows/list.
func (s *Server) listRows(w http.ResponseWriter, r *http.Request) {
	var query rows.Query
	const fields = "table, and optionally index, totals, key, from, to, backward and limit"
	s.stream(w, r, &query, fields, "application/jsonl", func(ctx context.Context, body *listWriter) error {
		count, err := s.config.Rows.List(ctx, query, body)
		if err == nil {
			_, _ = body.write(fmt.Appendf(nil, `{"end":{"rows":%d}}`+"\n", count)) // an error means that the client is gone
		}
		return err
	})
}

// listSQL serves POST /v1/rows/sql. The last line of a complete script is its commit.
func (s *Server) listSQL(w http.ResponseWriter, r *http.Request) {
	var query struct {
		Tables []string `json:"tables"`
	}
	s.stream(w, r, &query, "no field, or with tables", "application/sql", func(ctx context.Context, body *listWriter) error {
		return s.config.Rows.SQL(ctx, body, query.Tables...)
	})
}

// stream reads the body of a request into query, which has some fields, and then has write send a list of a media type.
func (s *Server) stream(w http.ResponseWriter, r *http.Request, query any, fields, media string, write func(context.Context, *listWriter) error) {
	if err := s.admitList(r, query, fields); err != nil {
		s.fail(w, nil, err)
		return
	}
	defer s.lists.release()
	ctx, cancel := context.WithCancel(stats.WithSource(r.Context(), stats.Source{API: stats.HTTP}))
	defer cancel()
	defer context.AfterFunc(s.closing, cancel)()
	wasAdmin := s.users.CheckAdmin(r.Context()) == nil
	checkRights := func() error {
		if wasAdmin { // the list may have hidden fields
			return s.users.CheckAdmin(r.Context())
		}
		_, err := inner.Of(s.users).CheckReader(r.Context())
		return err
	}
	ctx, stop := whileAllowed(ctx, func() bool { return checkRights() == nil })
	defer stop()

	body := &listWriter{response: w, media: media, ended: ctx}
	err := write(ctx, body)
	if err == nil {
		return
	}
	if s.closing.Err() != nil {
		err = quorate.Errorf(quorate.CodeUnavailable, "the node is stopping: list the rows through another node")
	} else if refusal := checkRights(); refusal != nil && ctx.Err() != nil {
		err = refusal
	}
	if !body.begun {
		s.fail(w, nil, err)
		return
	}
	if !body.broken {
		failure := s.failed(nil, err)
		control := http.NewResponseController(w) // its errors mean that the client is gone, or that a server of the user lacks the method
		_ = control.SetWriteDeadline(time.Now().Add(lastWordsTimeout))
		_, _ = w.Write(failure.append([]byte("error: ")))
		_ = control.Flush()
	}
	panic(http.ErrAbortHandler)
}

// admitList reads a query, and takes one of the slots for lists.
func (s *Server) admitList(r *http.Request, query any, fields string) error {
	timeout, err := readTimeout(r.Header)
	if err != nil {
		return err
	}
	if r.URL.RawQuery != "" {
		return quorate.Errorf(quorate.CodeInvalid, "%s has no query parameters", r.URL.Path)
	}
	memory := s.memory.Account(share.Host(r.RemoteAddr))
	defer memory.Close()
	text, err := readBody(new(bytes.Buffer), r, listBytesMax, memory)
	if err != nil {
		return err
	}
	if _, err = jsonwire.Object(text); err == nil {
		decoder := json.NewDecoder(bytes.NewReader(text))
		decoder.DisallowUnknownFields()
		err = decoder.Decode(query)
	}
	if err != nil {
		return quorate.Errorf(quorate.CodeInvalid, "the body must be an object with %s: %v", fields, err)
	}
	return s.lists.acquire(r.Context(), timeout)
}

// lastWordsTimeout is how long the client of a list that has ended early has to take what is still being written.
const lastWordsTimeout = 200 * time.Millisecond

// listWriter writes the body of a list.
type listWriter struct {
	response http.ResponseWriter
	media    string
	// ended interrupts a Write, so that a client that does not read holds up no stop.
	ended context.Context
	// broken is set once the client is gone.
	begun, broken bool
}

// Write implements io.Writer.
func (l *listWriter) Write(p []byte) (int, error) {
	interrupted := make(chan struct{})
	stop := context.AfterFunc(l.ended, func() {
		defer close(interrupted)
		_ = http.NewResponseController(l.response).SetWriteDeadline(time.Now().Add(lastWordsTimeout)) // a server of the user's own may have no deadlines
	})
	n, err := l.write(p)
	if !stop() {
		<-interrupted // the response must not be used after its handler
	}
	return n, err
}

// write gives the client responseTimeout for each progressBytes, until the list has ended.
func (l *listWriter) write(p []byte) (written int, err error) {
	if !l.begun {
		l.begun = true
		l.response.Header().Set("Content-Type", l.media)
		l.response.Header().Set("Cache-Control", "no-store")
		l.response.WriteHeader(http.StatusOK)
	}
	control := http.NewResponseController(l.response)
	for piece := range slices.Chunk(p, progressBytes) {
		_ = control.SetWriteDeadline(time.Now().Add(responseTimeout))
		if l.ended.Err() != nil { // after the line above, which may have undone the interruption
			_ = control.SetWriteDeadline(time.Now().Add(lastWordsTimeout))
		}
		n, err := l.response.Write(piece)
		if written += n; err != nil {
			l.broken = true
			return written, err
		}
	}
	return written, nil
}
