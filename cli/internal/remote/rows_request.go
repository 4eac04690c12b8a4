package remote

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/cli/internal/failure"
	"github.com/quorate/quorate/cli/internal/screen"
	"github.com/quorate/quorate/internal/base/sorting"
	"github.com/quorate/quorate/internal/calls/retry"
	"github.com/quorate/quorate/node"
)

// RowAnswerBytesMax bounds a response with one row, which takes up to six times its size with escapes.
const RowAnswerBytesMax = 8 * quorate.SizeLimitMax

// openBody returns a new reader of the body of a request, and its size.
type openBody func() (io.Reader, int64)

// TablesRoute is the RowsPost.Route of GET /v1/tables, which has no body.
const TablesRoute = "tables"

// batchWait is how long a node may take for the transaction of a batch, beyond the timeout.
const batchWait = 10 * time.Second

// RowsPost is a request to a route below /v1/rows/. All attempts have the same id.
type RowsPost struct {
	Route, id string
	Body      openBody
	end       time.Time
	// Receive, if not nil, reads the body of a response with status 200, which is then not returned.
	Receive func(io.ReadCloser)
}

// PostRows sends a request to one member after another, until one answers it or the time is over.
func (r *Flags) PostRows(ctx context.Context, route string, body openBody) (answer []byte, err error) {
	return r.SendRows(ctx, RowsPost{Route: route, Body: body})
}

// SendRows is PostRows for a request that lacks only its id and its end.
func (r *Flags) SendRows(ctx context.Context, post RowsPost) (answer []byte, err error) {
	if err := r.Check(); err != nil {
		return nil, err
	}
	members, err := r.leaderFirst(ctx)
	if err != nil {
		return nil, err
	}
	post.id = cmp.Or(r.ID, rand.Text())
	answer, last := r.sendToAny(ctx, members, post)
	if last == nil {
		return answer, nil
	}
	f := failure.OfCall(last, !slices.Contains([]string{"get", "list", "sql", TablesRoute}, post.Route))
	if f.MayHaveBeenApplied() && failure.IsTemporary(last.Code) {
		f.Message += "; repeat the command with " + screen.SameID(post.id) + ", under which it takes effect once"
		f.ID = post.id
	}
	return nil, f
}

// leaderFirst returns the members with an HTTP API.
func (r *Flags) leaderFirst(ctx context.Context) ([]node.Member, error) {
	members, err := r.AwaitHTTPMembers(ctx)
	sorting.Stable(members, func(a, b node.Member) int { return Rank(b) - Rank(a) })
	return members, err
}

// sendToAny tries some members in turn, until one answers or the time is over.
func (r *Flags) sendToAny(ctx context.Context, members []node.Member, post RowsPost) (answer []byte, last *quorate.Error) {
	post.end = time.Now().Add(r.Timeout)
	for unknown := false; len(members) > 0; members = members[1:] {
		if answer, last = r.postTo(ctx, members[0], post); last == nil {
			return answer, nil
		}
		unknown = unknown || last.OutcomeUnknown
		last.OutcomeUnknown = unknown
		// A program that embeds a node may leave out the routes for rows.
		if last.Code == quorate.CodeUnknownOperation {
			last.Message = "the HTTP API of " + members[0].Name + " does not serve this request: upgrade its program, or set httpapi.Config.Rows there"
			continue
		}
		if _, stranger := errors.AsType[strangerError](last); stranger {
			continue
		}
		if !failure.IsTemporary(last.Code) || !Pause(ctx, post.end) {
			break
		}
		members = append(members, members[0])
	}
	return nil, last
}

// postTo makes one attempt.
func (r *Flags) postTo(ctx context.Context, m node.Member, post RowsPost) ([]byte, *quorate.Error) {
	lost := func(err error) *quorate.Error {
		if _, stranger := errors.AsType[strangerError](err); stranger {
			return quorate.Errorf(quorate.CodeUnavailable, "%w", err)
		}
		return &quorate.Error{Code: quorate.CodeUnavailable, OutcomeUnknown: mayHaveArrived(err), Message: fmt.Sprintf("%s did not answer: %v", m.Name, err)}
	}
	method, path, content, size := http.MethodGet, "/v1/tables", io.Reader(http.NoBody), int64(0)
	if post.Route != TablesRoute {
		method, path = http.MethodPost, "/v1/rows/"+post.Route
		content, size = post.Body()
	}
	request, err := http.NewRequestWithContext(ctx, method, r.MemberURL(m, path), content)
	if err != nil {
		return nil, quorate.Errorf(quorate.CodeFailed, "%v", err)
	}
	request.ContentLength = size
	left := min(max(time.Until(post.end), PollInterval), changeTimeoutMax).Round(time.Millisecond)
	request.Header.Set("Content-Type", "application/json")
	if post.id != "" {
		request.Header.Set("Idempotency-Key", post.id)
	}
	request.Header.Set("Quorate-Timeout", left.String())
	within := left + time.Second // the node knows why it takes long, and must answer before
	if strings.HasPrefix(post.Route, "restore") {
		within = 0
	} else if post.Route == batchRoute { // it has several transactions if it is large
		request.Header.Set("Content-Type", "application/octet-stream")
		within += batchWait + time.Duration(size>>20)*time.Second
	}
	response, err := r.SendHTTP(m, request, within)
	if err != nil {
		return nil, lost(err)
	}
	defer response.Body.Close()
	if response.StatusCode == http.StatusOK && post.Receive != nil {
		post.Receive(response.Body)
		return nil, nil
	}
	body, err := io.ReadAll(io.LimitReader(response.Body, RowAnswerBytesMax))
	var refused failure.Problem
	switch {
	case err != nil:
		return nil, lost(err)
	case response.StatusCode == http.StatusOK:
		return body, nil
	case json.Unmarshal(body, &refused) != nil || refused.Code == "":
		return nil, lost(errors.New(response.Status))
	}
	return nil, &quorate.Error{Code: refused.Code, Message: refused.Message, OutcomeUnknown: refused.Outcome == retry.Outcome(true)}
}
