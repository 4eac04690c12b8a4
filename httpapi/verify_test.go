package httpapi_test

import (
	"bufio"
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/httpapi"
	"github.com/quorate/quorate/internal/test/inmem"
	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/kv"
)

// slowVerifier returns a server whose verification takes five hours.
func slowVerifier() *httpapi.Server {
	return httpapi.New(httpapi.Config{Executor: inmem.New(kv.Service), Verify: func(ctx context.Context) (any, error) {
		select {
		case <-time.After(5 * time.Hour):
			return map[string]int{"members": 3}, nil
		case <-ctx.Done():
			return nil, quorate.Errorf(quorate.CodeUnavailable, "it has not ended")
		}
	}})
}

func TestVerify_OutlastsTheDeadlinesOfTheServer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		listener := testkit.NewPipeListener()
		testkit.Serve(t, slowVerifier(), listener)
		conn := listener.Dial(t)
		defer conn.Close()
		_ = conn.SetDeadline(time.Time{})
		if _, err := io.WriteString(conn, "POST /v1/integrity/verify HTTP/1.1\r\nHost: localhost\r\nContent-Length: 2\r\n\r\n{}"); err != nil {
			t.Fatal(err)
		}
		response, err := http.ReadResponse(bufio.NewReader(conn), nil)
		if err != nil {
			t.Fatal(err)
		}
		defer response.Body.Close()
		if body, err := io.ReadAll(response.Body); response.StatusCode != 200 || !strings.Contains(string(body), `{"members":3}`) {
			t.Errorf("%s %s, %v", response.Status, body, err)
		}
	})
}

func TestVerify_Refusals(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		api := slowVerifier()
		expect := func(method, query, body string, status int, want string) {
			w := httptest.NewRecorder()
			api.Handler().ServeHTTP(w, httptest.NewRequest(method, "/v1/integrity/verify"+query, strings.NewReader(body)))
			if w.Code != status || !strings.Contains(w.Body.String(), want) {
				t.Errorf("%s %s %s: %d %s, want %d and %s", method, query, body, w.Code, w.Body, status, want)
			}
		}
		expect("GET", "", "", 405, "use POST")
		expect("POST", "?member=n1", "", 400, "no query parameters")
		expect("POST", "", `{"repair":false}`, 400, "body is empty or {}")
		for range 2 {
			go expect("POST", "", "", 503, "it has not ended") // because of Shutdown
		}
		synctest.Wait()
		expect("POST", "", "", httpapi.StatusOf(quorate.Errorf(quorate.CodeOverloaded, "")), "only 2 such requests")
		if err := api.Shutdown(t.Context()); err != nil {
			t.Error(err)
		}
		synctest.Wait()
	})
}
