package httpapi

import (
	"context"
	"net/http"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/level"
)

// idHeader has the id of a call.
const idHeader = "Idempotency-Key"

// readID returns the id as the header has it, or "".
func readID(h http.Header) (quorate.CallID, error) {
	id, ok, err := single(h, idHeader)
	if err == nil && ok && (id == "" || len(unquote(id)) > quorate.CallIDBytesMax) {
		err = quorate.Errorf(quorate.CodeInvalid, "header %s has %d bytes, not 1 to %d", idHeader, len(unquote(id)), quorate.CallIDBytesMax)
	}
	return quorate.CallID(id), err
}

// canonicalID returns an id without the quotes in which the IETF's draft of the header writes it. Release 6dd6c22 keeps
// the quotes, and a retry must have the same id through every node. So they stay until the upgrade is finished.
func (s *Server) canonicalID(ctx context.Context, id quorate.CallID) (quorate.CallID, error) {
	plain := quorate.CallID(unquote(string(id)))
	if plain == id || s.member.ClusterLevel() > level.First {
		return plain, nil
	}
	// A node that is catching up does not know the level yet.
	if err := s.config.Ready(ctx); err != nil {
		return "", quorate.Errorf(quorate.CodeUnavailable, "the node is not ready: %v", err)
	}
	if s.member.ClusterLevel() > level.First {
		return plain, nil
	}
	return id, nil
}

// unquote returns the content of a string of RFC 8941, section 3.3.3, unless that is empty. It returns any other text
// as it is.
func unquote(text string) string {
	if len(text) <= len(`""`) || text[0] != '"' || text[len(text)-1] != '"' {
		return text
	}
	var content []byte
	for i := 1; i < len(text)-1; i++ {
		if text[i] == '\\' && i+1 < len(text)-1 && (text[i+1] == '\\' || text[i+1] == '"') {
			i++
		} else if text[i] == '\\' || text[i] == '"' {
			return text
		}
		content = append(content, text[i])
	}
	return string(content)
}
