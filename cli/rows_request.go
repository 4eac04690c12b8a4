package cli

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
	"github.com/quorate/quorate/internal/calls/retry"
	"github.com/quorate/quorate/node"
)

// rowAnswerBytesMax bounds a response with one row, which takes up to six times its size with escapes.
const rowAnswerBytesMax = 8 * quorate.SizeLimitMax

// openBody returns a new reader of the body of a request, and its size.
type openBody func() (io.Reader, int64)

// rowsPost is a request to a route below /v1/rows/. All attempts have the same id.
type rowsPost struct {
	route, id string
	body      openBody
	end       time.Time
	// receive, if not nil, reads the body of a response with status 200, which is then not returned.
	receive func(io.ReadCloser)
}

// postRows sends a request to one member after another, until one answers it or the time is over.
func (r *clientFlags) postRows(ctx context.Context, route string, body openBody) (answer []byte, err error) {
	return r.sendRows(ctx, rowsPost{route: route, body: body})
}

// sendRows is postRows for a request that lacks only its id and its end.
func (r *clientFlags) sendRows(ctx context.Context, post rowsPost) (answer []byte, err error) {
	if err := r.check(); err != nil {
		return nil, err
	}
	members, err := r.awaitHTTPMembers(ctx)
	if err != nil {
		return nil, err
	}
	slices.SortStableFunc(members, func(a, b node.Member) int { return rank(b) - rank(a) }) // the leader first
	post.id, post.end = cmp.Or(r.id, rand.Text()), time.Now().Add(r.timeout)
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
		if !isTemporary(last.Code) || !pause(ctx, post.end) {
			break
		}
		members = append(members, members[0])
	}
	f := callFailure(last, post.route != "get" && post.route != "list")
	if f.mayHaveBeenApplied() && isTemporary(last.Code) {
		f.Message += "; repeat the command with " + sameID(post.id) + ", under which it takes effect once"
		f.ID = post.id
	}
	return nil, f
}

// postTo makes one attempt.
func (r *clientFlags) postTo(ctx context.Context, m node.Member, post rowsPost) ([]byte, *quorate.Error) {
	lost := func(err error) *quorate.Error {
		if _, stranger := errors.AsType[strangerError](err); stranger {
			return quorate.Errorf(quorate.CodeUnavailable, "%w", err)
		}
		return &quorate.Error{Code: quorate.CodeUnavailable, OutcomeUnknown: mayHaveArrived(err), Message: fmt.Sprintf("%s did not answer: %v", m.Name, err)}
	}
	content, size := post.body()
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, r.memberURL(m, "/v1/rows/"+post.route), content)
	if err != nil {
		return nil, quorate.Errorf(quorate.CodeFailed, "%v", err)
	}
	request.ContentLength = size
	left := min(max(time.Until(post.end), pollInterval), changeTimeoutMax).Round(time.Millisecond)
	request.Header.Set("Content-Type", "application/json")
	request.Header.Set("Idempotency-Key", post.id)
	request.Header.Set("Quorate-Timeout", left.String())
	within := left + time.Second // the node knows why it takes long, and must answer before
	if strings.HasPrefix(post.route, "restore") {
		within = 0
	}
	response, err := r.sendHTTP(m, request, within)
	if err != nil {
		return nil, lost(err)
	}
	defer response.Body.Close()
	if response.StatusCode == http.StatusOK && post.receive != nil {
		post.receive(response.Body)
		return nil, nil
	}
	body, err := io.ReadAll(io.LimitReader(response.Body, rowAnswerBytesMax))
	var refused problem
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
