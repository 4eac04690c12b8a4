package httpapi

import (
	"bytes"
	"context"
	"encoding/json"
	"io"
	"net/http"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/base/inner"
	"github.com/quorate/quorate/internal/calls/admin"
)

const membersPath = "/v1/members"

// members serves GET /v1/members.
func (s *Server) members(w http.ResponseWriter, r *http.Request) {
	if r.URL.RawQuery != "" {
		s.fail(w, nil, quorate.Errorf(quorate.CodeInvalid, "%s has no query parameters", membersPath))
		return
	}
	sendJSON(w, struct {
		Members any `json:"members"`
	}{s.config.Members(r.Context())})
}

// verbs returns the administrative verbs of a server: those of package server, or else those of the fields.
func (c *Config) verbs() []admin.Verb {
	if verbs := inner.Of(c); verbs != nil {
		return verbs
	}
	f := admin.Functions{RemoveMember: c.RemoveMember, MakeLeader: c.MakeLeader, SetVoters: c.SetVoters, Init: c.Init}
	if c.UpgradeStatus != nil {
		f.FinishUpgrade = c.FinishUpgrade
	}
	return admin.Verbs(f)
}

// administer returns the handler of a verb. If the verb has no result, the response repeats the body of the request.
func (s *Server) administer(verb admin.Verb) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		request, err := readArgument(w, r, verb)
		if err != nil {
			s.fail(w, nil, err)
			return
		}
		timeout, err := readTimeout(r.Header)
		if err != nil {
			s.fail(w, nil, err)
			return
		}
		ctx, cancel := context.WithTimeout(r.Context(), timeout)
		defer cancel()
		switch result, err := verb.Run(ctx, inner.Of(s.users), s.member.Cluster() != "", request); {
		case err != nil:
			sendFailure(w, failureOf(s.config.Log, err))
		case verb.Name == admin.FinishUpgrade:
			sendJSON(w, s.config.UpgradeStatus(r.Context()))
		case result != nil:
			sendJSON(w, result)
		default:
			sendJSON(w, request)
		}
	}
}

// readArgument reads the request of a verb. Some verbs cannot be undone, so a request that may mean something else is refused.
func readArgument(w http.ResponseWriter, r *http.Request, verb admin.Verb) (request admin.Request, err error) {
	switch verb.Takes {
	case admin.Nothing:
		err = readEmptyRequest(w, r, verb.Path)
	case admin.Member:
		request.Member, err = readMember(w, r)
	default:
		request.Voters, err = readVoters(w, r, verb)
	}
	return request, err
}

// readVoters returns the number of voters in the body of a request, or 0 if it is optional and absent.
func readVoters(w http.ResponseWriter, r *http.Request, verb admin.Verb) (int, error) {
	body := "a positive number of voters"
	if verb.Takes == admin.OptionalVoters {
		body = "empty, {} or " + body
	}
	misfit := quorate.Errorf(quorate.CodeInvalid, `%s has no query parameters, and its body is %s, such as {"voters":5}`, verb.Path, body)
	if r.URL.RawQuery != "" {
		return 0, misfit
	}
	var request struct{ Voters *int }
	if r.ContentLength != 0 {
		if err := readRequest(w, r, &request, misfit); err != nil {
			return 0, err
		}
	}
	switch {
	case request.Voters == nil && verb.Takes == admin.OptionalVoters:
		return 0, nil
	case request.Voters == nil || *request.Voters < 1:
		return 0, misfit
	}
	return *request.Voters, nil
}

// memberRequest is the body of a request about a member.
type memberRequest struct {
	Member string `json:"member"`
}

// readMember returns the member in the body of a request.
func readMember(w http.ResponseWriter, r *http.Request) (string, error) {
	var request memberRequest
	misfit := quorate.Errorf(quorate.CodeInvalid, `the body must be {"member":"…"} with the name, id or peer address of a member`)
	if err := readRequest(w, r, &request, misfit); err != nil {
		return "", err
	}
	if request.Member == "" {
		return "", misfit
	}
	return request.Member, nil
}

// readEmptyRequest returns an error unless a request to a path is without arguments.
func readEmptyRequest(w http.ResponseWriter, r *http.Request, path string) error {
	misfit := quorate.Errorf(quorate.CodeInvalid, "%s has no query parameters, and its body is empty or {}", path)
	switch {
	case r.URL.RawQuery != "":
		return misfit
	case r.ContentLength == 0:
		return nil
	}
	return readRequest(w, r, new(struct{}), misfit)
}

// readRequest reads the small body of a request that is no call. It returns misfit if the body is not such a request.
func readRequest(w http.ResponseWriter, r *http.Request, request any, misfit error) error {
	body, err := io.ReadAll(http.MaxBytesReader(w, r.Body, headerBytesMax))
	if err != nil {
		return misfit
	}
	if body, err = decodeBody(r, body); err != nil {
		return err
	}
	decoder := json.NewDecoder(bytes.NewReader(body))
	decoder.DisallowUnknownFields()
	if decoder.Decode(request) != nil {
		return misfit
	}
	return nil
}
