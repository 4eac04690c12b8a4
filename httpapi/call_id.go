package httpapi

import (
	"net/http"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/base/session"
)

// idHeader has the id of a call.
const idHeader = "Idempotency-Key"

// readID returns the id in a header, or "". It keeps its quotes if it fits with them: the leader knows both forms.
func readID(h http.Header) (quorate.CallID, error) {
	id, ok, err := single(h, idHeader)
	if len(id) > quorate.CallIDBytesMax {
		id = session.Unquote(id)
	}
	if err == nil && ok && (id == "" || len(id) > quorate.CallIDBytesMax) {
		err = quorate.Errorf(quorate.CodeInvalid, "header %s has %d bytes, not 1 to %d", idHeader, len(id), quorate.CallIDBytesMax)
	}
	return quorate.CallID(id), err
}
