package office

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"io"
	"net/http"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/examples/guide/queue"
	"github.com/quorate/quorate/httpapi"
)

// Bookings takes a ticket for each event that a booking service has signed with the secret.
func Bookings(db quorate.Executor, secret []byte) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		body, err := io.ReadAll(http.MaxBytesReader(w, r.Body, 1<<20))
		mac := hmac.New(sha256.New, secret)
		mac.Write(body)
		if err != nil || !hmac.Equal([]byte(r.Header.Get("X-Signature")), hex.AppendEncode(nil, mac.Sum(nil))) {
			httpapi.WriteError(w, r, quorate.Errorf(quorate.CodeForbidden, "the signature is wrong"))
			return
		}
		var event struct{ ID, Queue, Name string }
		if err := json.Unmarshal(body, &event); err != nil || event.ID == "" {
			httpapi.WriteError(w, r, quorate.Errorf(quorate.CodeInvalid, "the body is not an event with an id"))
			return
		}
		ctx := quorate.WithCaller(r.Context(), "webhook/bookings")
		number, err := quorate.Do(ctx, db, queue.Take{Queue: event.Queue, Name: event.Name}, quorate.Once(quorate.CallID(event.ID)))
		httpapi.WriteResult(w, number, err)
	}
}
