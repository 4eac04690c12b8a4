package server_test

import (
	"bytes"
	"context"
	"io"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/quorate/quorate/httpapi"
	"github.com/quorate/quorate/internal/test/memnet"
	"github.com/quorate/quorate/kv"
	"github.com/quorate/quorate/node"
	"github.com/quorate/quorate/server"
)

func TestServeHandler_TrustedOrigins(t *testing.T) {
	const front, login, program, foreign = "https://app.example", "http://login.example:8000", "https://own.example", "https://other.example"
	synctest.Test(t, func(t *testing.T) {
		var log bytes.Buffer
		network := memnet.New()
		config := withClientPorts(inMemory(1)[0], network)
		config.Log, config.HTTP, config.Insecure = slog.New(slog.NewTextHandler(&log, nil)), "127.0.0.1:7300", true
		config.TrustedOrigins = []string{"HTTPS://App.Example:443/", login}
		config.Listeners = []server.Listener{{Name: "web", Addr: "127.0.0.1:8080", Serve: func(ctx context.Context, port net.Listener, n *node.Node) error {
			mux := http.NewServeMux()
			routes := httpapi.NewRoutes(mux, n)
			httpapi.Handle[kv.Inc](routes, "POST /counters/{key}", nil)
			httpapi.Handle[kv.Get](routes, "GET /counters/{key}", nil)
			mux.HandleFunc("POST /own/", func(http.ResponseWriter, *http.Request) {})
			mux.Handle("/api/", http.StripPrefix("/api", httpapi.New(httpapi.Config{Executor: n}).Handler()))
			cors := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				if origin := r.Header.Get("Origin"); origin == front || origin == foreign {
					w.Header().Set("Access-Control-Allow-Origin", origin)
				}
				mux.ServeHTTP(w, r)
			})
			trusted := http.NewCrossOriginProtection()
			trusted.AddInsecureBypassPattern("POST /own/callback")
			must(t, trusted.AddTrustedOrigin(program))
			return server.ServeHandler(server.WithTrusted(ctx, trusted), port, cors)
		}}}
		s := startService(t, kv.Service, config)
		s.ready(t)
		browser := &http.Client{Transport: &http.Transport{DisableKeepAlives: true, DialContext: func(ctx context.Context, _, addr string) (net.Conn, error) {
			return network.Host("client").Dial(ctx, addr)
		}}}
		for _, c := range []struct {
			request, page string
			status        int
		}{
			{"POST 8080/counters/a", front, 200}, {"POST 8080/counters/a", login, 200}, {"POST 8080/counters/a", program, 200},
			{"POST 8080/counters/a", foreign, 403}, {"POST 8080/counters/a", "null", 403},
			{"POST 8080/counters/a", "http://app.example", 403}, {"POST 8080/counters/a", front + ".other.example", 403},
			{"GET 8080/counters/a", login, 200}, {"GET 8080/counters/a", "https://unknown.example", 403},
			{"POST 8080/own/form", login, 200}, {"POST 8080/own/form", foreign, 403},
			{"POST 8080/own/callback", "null", 200}, {"POST 8080/own/form", "null", 403},
			// The node's own API needs CORS too, and its port trusts no origin.
			{"POST 8080/api/inc", front, 200}, {"POST 8080/api/inc", login, 403}, {"POST 8080/api/inc", foreign, 403},
			{"POST 7300/inc", front, 403},
		} {
			for _, site := range []string{"cross-site", "same-site", ""} { // the last is a browser over plain HTTP
				method, target, _ := strings.Cut(c.request, " ")
				var body io.Reader
				if strings.HasSuffix(target, "/inc") {
					body = strings.NewReader(`{"key":"b"}`)
				}
				request, err := http.NewRequestWithContext(t.Context(), method, "http://127.0.0.1:"+target, body)
				must(t, err)
				request.Header = http.Header{"Sec-Fetch-Site": {site}, "Referer": {c.page + "/page"}, "Content-Type": {"application/json"}}
				if method == http.MethodPost {
					request.Header.Set("Origin", c.page)
				}
				response, err := browser.Do(request)
				must(t, err)
				text, err := io.ReadAll(response.Body)
				must(t, err)
				response.Body.Close()
				namesSetting := bytes.Contains(text, []byte("--trusted-origin")) && bytes.Contains(text, []byte(`"foreign_origin"`))
				if response.StatusCode != c.status || namesSetting != (c.status == 403) {
					t.Errorf("%s from %s (%s): got %d %s, want %d", c.request, c.page, site, response.StatusCode, text, c.status)
				}
			}
		}
		must(t, s.stop())
		if warnings := strings.Count(log.String(), "--trusted-origin"); warnings != 1 {
			t.Errorf("the log has %d warnings:\n%s", warnings, &log)
		}
	})
}

func TestNew_RefusesWhatIsNoOrigin(t *testing.T) {
	for text, advice := range map[string]string{
		"":                              "such as https://",
		"*":                             "such as https://",
		"null":                          "such as https://",
		"app.example":                   "such as https://",
		"localhost:5173":                "such as https://",
		"https://*.example":             "without a wildcard",
		"https://a.example,b.example":   "separately",
		"https://bücher.example":        "Punycode",
		"https://app.example/shop":      "write https://app.example",
		"https://ann@app.example:8443/": "write https://app.example:8443",
	} {
		config := inMemory(1)[0]
		config.TrustedOrigins = []string{text}
		if _, err := server.New(kv.Service, config); err == nil || !strings.Contains(err.Error(), advice) {
			t.Errorf("%q: got %v, want %q", text, err, advice)
		}
	}
}
