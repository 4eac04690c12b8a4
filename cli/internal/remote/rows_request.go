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
	members, err := r.AwaitHTTPMembers(ctx)
	if err != nil {
		return nil, err
	}
	sorting.Stable(members, func(a, b node.Member) int { return Rank(b) - Rank(a) }) // the leader first
	post.id, post.end = cmp.Or(r.ID, rand.Text()), time.Now().Add(r.Timeout)
	var last *quorate.Error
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
	f := failure.OfCall(last, post.Route != "get" && post.Route != "list")
	if f.MayHaveBeenApplied() && failure.IsTemporary(last.Code) {
		f.Message += "; repeat the command with " + screen.SameID(post.id) + ", under which it takes effect once"
		f.ID = post.id
	}
	return nil, f
}

// postTo makes one attempt.
func (r *Flags) postTo(ctx context.Context, m node.Member, post RowsPost) ([]byte, *quorate.Error) {
	lost := func(err error) *quorate.Error {
		if _, stranger := errors.AsType[strangerError](err); stranger {
			return quorate.Errorf(quorate.CodeUnavailable, "%w", err)
		}
		return &quorate.Error{Code: quorate.CodeUnavailable, OutcomeUnknown: mayHaveArrived(err), Message: fmt.Sprintf("%s did not answer: %v", m.Name, err)}
	}
	content, size := post.Body()
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, r.MemberURL(m, "/v1/rows/"+post.Route), content)
	if err != nil {
		return nil, quorate.Errorf(quorate.CodeFailed, "%v", err)
	}
	request.ContentLength = size
	left := min(max(time.Until(post.end), PollInterval), changeTimeoutMax).Round(time.Millisecond)
	request.Header.Set("Content-Type", "application/json")
	request.Header.Set("Idempotency-Key", post.id)
	request.Header.Set("Quorate-Timeout", left.String())
	within := left + time.Second // the node knows why it takes long, and must answer before
	if strings.HasPrefix(post.Route, "restore") {
		within = 0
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
