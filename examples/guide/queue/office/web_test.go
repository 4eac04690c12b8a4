package office_test

import (
	"bytes"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/quorate/quorate/examples/guide/queue"
	"github.com/quorate/quorate/examples/guide/queue/office"
	"github.com/quorate/quorate/quoratetest"
)

func TestBookings(t *testing.T) {
	handler := office.Bookings(quoratetest.NewLocal(t, queue.Service), []byte("secret"))
	const first = `{"id":"e1","queue":"visa","name":"Ann","livemode":true}`
	for _, c := range []struct{ body, secret, want string }{
		{first, "other", `"code":"forbidden"`},
		{first, "secret", `{"value":1}`},
		{first, "secret", `{"value":1}`},
		{`{"queue":"visa"}`, "secret", `"code":"invalid"`},
		{`{"id":"e2","queue":"visa"}`, "secret", `{"value":2}`},
	} {
		mac := hmac.New(sha256.New, []byte(c.secret))
		mac.Write([]byte(c.body))
		r, w := httptest.NewRequest(http.MethodPost, "/", strings.NewReader(c.body)), httptest.NewRecorder()
		r.Header.Set("X-Signature", hex.EncodeToString(mac.Sum(nil)))
		handler(w, r)
		if !strings.Contains(w.Body.String(), c.want) {
			t.Errorf("%s, signed with %s: got %s, want %s", c.body, c.secret, w.Body, c.want)
		}
	}
}

func TestMiddleware(t *testing.T) {
	const front = "https://app.example"
	var log bytes.Buffer
	handler := office.LogRequests(slog.New(slog.NewTextHandler(&log, nil)), office.AllowOrigin(front, office.Routes(quoratetest.NewLocal(t, queue.Service))))
	for _, c := range []struct {
		method, origin string
		status         int
	}{{"OPTIONS", front, 200}, {"POST", front, 200}, {"POST", "https://other.example", 403}} {
		r, w := httptest.NewRequest(c.method, "/queues/visa/tickets", nil), httptest.NewRecorder()
		r.Header = http.Header{"Origin": {c.origin}, "Sec-Fetch-Site": {"cross-site"}, "X-User": {"ann"}}
		handler.ServeHTTP(w, r)
		if allowed := w.Header().Get("Access-Control-Allow-Origin") != ""; w.Code != c.status || allowed != (c.origin == front) {
			t.Errorf("%s from %s: got %d %v", c.method, c.origin, w.Code, w.Header())
		}
	}
	if !strings.Contains(log.String(), "status=403") {
		t.Errorf("the log is\n%s", &log)
	}
}
