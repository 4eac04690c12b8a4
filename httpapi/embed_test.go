//go:build long || race

package httpapi_test

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/client"
	"github.com/quorate/quorate/httpapi"
	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/kv"
	"github.com/quorate/quorate/node"
	"github.com/quorate/quorate/respapi"
)

func TestServer_OnAMuxOfTheProgram(t *testing.T) {
	n, err := node.Open(t.Context(), kv.Service, node.Config{Dir: t.TempDir(), Peer: testkit.FreeAddr(t), Alone: true, ElectionTimeout: 50 * time.Millisecond})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := n.Close(context.Background()); err != nil {
			t.Error(err)
		}
	})
	mux := http.NewServeMux()
	mux.HandleFunc("GET /mine", func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "my own page") })
	api := httpapi.New(httpapi.Config{Service: kv.Service, Executor: n, Status: func(ctx context.Context) any { return n.Status(ctx) }, Ready: n.Ready})
	mux.Handle("/counted/", http.StripPrefix("/counted", api.Handler()))
	web := httptest.NewServer(mux)
	defer web.Close()

	listener := testkit.Listen(t)
	testkit.Serve(t, respapi.New(respapi.Config{Service: kv.Service, Executor: n, Timeout: testkit.Timeout}), listener)

	if body := fetch(t, http.MethodGet, web.URL+"/mine", ""); body != "my own page" {
		t.Errorf("the page of the program is %q", body)
	}
	var answer struct{ Value int64 }
	if body := fetch(t, http.MethodPost, web.URL+"/counted/inc", `{"key":"home"}`); json.Unmarshal([]byte(body), &answer) != nil || answer.Value != 1 {
		t.Errorf("the HTTP API below a path answers %s", body)
	}
	c, err := client.Open(kv.Service, client.Config{Addrs: []string{listener.Addr().String()}, Timeout: testkit.Timeout})
	if err != nil {
		t.Fatal(err)
	}
	if seen, err := quorate.Do(t.Context(), c, kv.Inc{Key: "home"}); err != nil || seen != 2 {
		t.Errorf("the Redis API on a listener of the program answers %d, %v", seen, err)
	}
	if err := c.Close(); err != nil {
		t.Error(err)
	}
}

func fetch(t *testing.T, method, url, body string) string {
	t.Helper()
	request, err := http.NewRequestWithContext(t.Context(), method, url, strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	request.Header.Set("Quorate-Timeout", "60s") // the default is too short for a busy disk
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = response.Body.Close() }() // read to its end
	text, err := io.ReadAll(response.Body)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}
