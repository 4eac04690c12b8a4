package web_test

import (
	"compress/gzip"
	"context"
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate/internal/ops/monitor"
	"github.com/quorate/quorate/node"
	"github.com/quorate/quorate/web"
)

// The page itself is tested in a browser: see e2e/dashboard_test.go.

// events runs a dashboard, and returns a function that reads its stream for some time.
func events(t *testing.T) func(from, lastID string, length time.Duration) *httptest.ResponseRecorder {
	d := web.New(web.Config{Status: func(context.Context) node.Status { return node.Status{} }, CommandLine: &web.CommandLine{Program: "quorate"}})
	go d.Run(t.Context())
	return func(from, lastID string, length time.Duration) *httptest.ResponseRecorder {
		ctx, cancel := context.WithTimeout(t.Context(), length)
		defer cancel()
		r, w := httptest.NewRequestWithContext(ctx, "GET", "/v1/events", nil), httptest.NewRecorder()
		r.RemoteAddr, r.Header["Last-Event-Id"] = from+":1", []string{lastID}
		d.Routes()["GET /v1/events"].ServeHTTP(w, r)
		return w
	}
}

// A stream begins with the history and ends after a minute. The next one goes on after it.
func TestEvents_HaveEachSampleOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		read := events(t)
		time.Sleep(time.Hour + time.Second/2)
		var samples []monitor.Sample
		lastID := ""
		for range 2 {
			stream := read("10.0.0.1", lastID, time.Hour).Body.String()
			if strings.Count(stream, `"command_line"`) != 1 {
				t.Errorf("the stream does not have the command line once: %.200s", stream)
			}
			for line := range strings.Lines(stream) {
				if id, ok := strings.CutPrefix(line, "id: "); ok {
					lastID = strings.TrimSpace(id)
				} else if data, ok := strings.CutPrefix(line, "data: "); ok {
					var view monitor.View
					if err := json.Unmarshal([]byte(data), &view); err != nil {
						t.Fatal(err)
					}
					samples = append(samples, view.Samples...)
				}
			}
			time.Sleep(10 * time.Second)
		}
		if want := monitor.SamplesMax + 60 + 10 + 60; len(samples) != want {
			t.Errorf("there are %d samples, want %d", len(samples), want)
		}
		for i := 1; i < len(samples); i++ {
			if step := samples[i].Time - samples[i-1].Time; step != 1000 {
				t.Fatalf("sample %d is %d ms after the one before", i, step)
			}
		}
	})
}

func TestEvents_GreedyAddress_LeavesRoomForOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		read := events(t)
		for range 500 {
			go read("10.0.0.1", "", time.Minute)
		}
		synctest.Wait()
		if greedy, polite := read("10.0.0.1", "", time.Second).Code, read("10.0.0.2", "", time.Second).Code; greedy != http.StatusServiceUnavailable || polite != http.StatusOK {
			t.Errorf("the greedy address gets %d, another one %d", greedy, polite)
		}
	})
}

// The server ends the streams of a removed node before the next status is due.
func TestEvents_RemovedNode_SaysSoLast(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var removed atomic.Bool
		d := web.New(web.Config{Status: func(context.Context) node.Status { return node.Status{Removed: removed.Load()} }})
		go d.Run(t.Context())
		ctx, shutdown := context.WithCancel(t.Context())
		time.AfterFunc(time.Second/2, func() {
			removed.Store(true)
			shutdown()
		})
		w := httptest.NewRecorder()
		d.Routes()["GET /v1/events"].ServeHTTP(w, httptest.NewRequestWithContext(ctx, "GET", "/v1/events", nil))
		messages := strings.Split(strings.TrimSpace(w.Body.String()), "\n\n")
		if len(messages) != 2 || strings.Contains(messages[0], `"removed"`) || !strings.Contains(messages[1], `"removed":true`) {
			t.Errorf("the messages are %q", messages)
		}
	})
}

func TestPage_Files(t *testing.T) {
	for path, want := range map[string]string{"/": "text/html", "/ui/main.js": "text/javascript", "/ui/style.css": "text/css", "/ui/uplot": "", "/ui/../web.go": "", "/ui/": ""} {
		w := httptest.NewRecorder()
		web.New(web.Config{}).Page().ServeHTTP(w, httptest.NewRequest("GET", path, nil))
		served := strings.HasPrefix(w.Header().Get("Content-Type"), want) && strings.HasPrefix(w.Header().Get("Content-Security-Policy"), "default-src 'none'")
		if want == "" && w.Code != http.StatusNotFound || want != "" && !served {
			t.Errorf("%s: %d with %v", path, w.Code, w.Header())
		}
	}
}

func TestPage_IsCompressedOnRequest(t *testing.T) {
	get := func(codings string) *httptest.ResponseRecorder {
		r, w := httptest.NewRequest("GET", "/ui/main.js", nil), httptest.NewRecorder()
		r.Header.Set("Accept-Encoding", codings)
		web.New(web.Config{}).Page().ServeHTTP(w, r)
		return w
	}
	plain, packed := get("gzip;q=0"), get("br, gzip")
	reader, err := gzip.NewReader(packed.Body)
	if err != nil {
		t.Fatal(err)
	}
	content, err := io.ReadAll(reader)
	if err != nil || string(content) != plain.Body.String() {
		t.Errorf("the compressed file differs from the plain file (%v)", err)
	}
	if plain.Header().Get("Content-Encoding") != "" || packed.Header().Get("Content-Encoding") != "gzip" {
		t.Errorf("the headers are %v and %v", plain.Header(), packed.Header())
	}
}
