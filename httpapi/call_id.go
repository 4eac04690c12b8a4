package httpapi

import (
	"crypto/sha256"
	"encoding/hex"
	"net/http"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/base/session"
	"github.com/quorate/quorate/internal/core"
)

// idHeader has the id of a call.
const idHeader = "Idempotency-Key"

// CallID derives an id for quorate.Once or quorate.UpdateOnce from the header Idempotency-Key of a request, and from the name
// of its caller. Calls without quorate.WithCaller share one space of ids, so two callers that send the same key must get
// different ids. Without the header, the id is empty, and a repeated request takes effect again.
//
// Requests that differ in an element of scope get different ids too. Pass what else identifies the caller, such as a tenant. For
// UpdateOnce, also pass the arguments of the request: unlike a command, it cannot notice that a key is used for other arguments.
//
// A key is the same with and without the quotes of the IETF's draft. If the header is empty or repeated, Do, Ask and UpdateOnce
// refuse the id, with the error of the built-in routes. The same inputs give the same id in every release, and with
// every version of Go.
func CallID(r *http.Request, caller string, scope ...string) quorate.CallID {
	key, err := readKey(r.Header)
	switch {
	case err != nil:
		return quorate.CallID(core.UnusableID)
	case key == "":
		return ""
	}
	return deriveID(key, caller, scope)
}

// deriveID is CallID for a result of readKey that is not empty. It quotes the caller, each element of scope and the key,
// joins them with spaces, and returns the SHA-256 of that text in lower-case hex.
func deriveID(key quorate.CallID, caller string, scope []string) quorate.CallID {
	// The quotes keep "a", "bc" apart from "ab", "c".
	text := append(appendQuoted(make([]byte, 0, 256), caller), ' ')
	for _, part := range scope {
		text = append(appendQuoted(text, part), ' ')
	}
	hash := sha256.Sum256(appendQuoted(text, session.Unquote(string(key))))
	return quorate.CallID(hex.AppendEncode(text[:0], hash[:]))
}

// readKey is the only reader of the header Idempotency-Key. It returns "" if there is none. The key keeps its quotes if it fits
// an id with them: the leader knows both forms.
func readKey(h http.Header) (quorate.CallID, error) {
	key, ok, err := single(h, idHeader)
	if err != nil || ok && key == "" {
		return "", core.IDError(core.UnusableID)
	}
	if len(key) > quorate.CallIDBytesMax {
		key = session.Unquote(key)
	}
	return quorate.CallID(key), nil
}

// readID is readKey for a route, which takes no key that is longer than an id.
func readID(h http.Header) (quorate.CallID, error) {
	key, err := readKey(h)
	if len(key) > quorate.CallIDBytesMax {
		return "", quorate.Errorf(quorate.CodeInvalid, "header %s has %d bytes, not 1 to %d", idHeader, len(key), quorate.CallIDBytesMax)
	}
	return key, err
}
