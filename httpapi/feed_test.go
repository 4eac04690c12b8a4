package httpapi_test

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"net/http"
	"net/http/httptest"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/auth"
	"github.com/quorate/quorate/httpapi"
	"github.com/quorate/quorate/internal/test/seeds"
	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/kv"
	"github.com/quorate/quorate/quoratetest"
	"github.com/quorate/quorate/values"
)

var (
	notices     = quorate.NewTable[string, string]("notices")
	noticeBoard = quorate.Define("board", notices, quorate.Watch(notices, "NOTICES", ""))
)

// feedsOf serves the notices in each of the three ways, at the paths in feedPaths.
func feedsOf(on quorate.Executor) http.Handler {
	mux, routes := newRoutes(on)
	mux.Handle("/", httpapi.New(httpapi.Config{Executor: on}).Handler())
	httpapi.HandleWatch(routes, "GET /declared", notices, 0, nil)
	mux.HandleFunc("GET /own", func(w http.ResponseWriter, r *http.Request) { httpapi.ServeWatch(w, r, on, notices, nil) })
	return mux
}

var feedPaths = []string{"/v1/NOTICES", "/declared", "/own"}

func putNotice(t *testing.T, db quorate.DB, key, text string) {
	if err := db.Update(t.Context(), func(tx *quorate.Tx) error { notices.Put(tx, key, text); return nil }); err != nil {
		t.Error(err)
	}
}

// opaqueWriter is the wrapper of a careless middleware.
type opaqueWriter struct{ http.ResponseWriter }

// routerWriter is the wrapper of a router, which ignores a flush that it cannot pass on.
type routerWriter struct{ http.ResponseWriter }

func (w routerWriter) Flush()                      { http.NewResponseController(w.ResponseWriter).Flush() }
func (w routerWriter) Unwrap() http.ResponseWriter { return w.ResponseWriter }

// lateWriter admits only when it is asked that it cannot flush.
type lateWriter struct{ http.ResponseWriter }

func (lateWriter) FlushError() error { return http.ErrNotSupported }

func TestFeed_BehindAWriterThatCannotFlush_FailsLoudly(t *testing.T) {
	defer slog.SetDefault(slog.Default())
	wrapped := func(wrap func(http.ResponseWriter) http.ResponseWriter) func(http.Handler) http.Handler {
		return func(next http.Handler) http.Handler {
			return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { next.ServeHTTP(wrap(w), r) })
		}
	}
	for _, c := range []struct {
		middleware func(http.Handler) http.Handler
		status     int
		blamed     string
	}{
		{wrapped(func(w http.ResponseWriter) http.ResponseWriter { return opaqueWriter{w} }), 500, "opaqueWriter"},
		{wrapped(func(w http.ResponseWriter) http.ResponseWriter { return routerWriter{opaqueWriter{w}} }), 500, "opaqueWriter"},
		{func(next http.Handler) http.Handler { return http.TimeoutHandler(next, time.Hour, "") }, 500, "timeoutWriter"},
		{wrapped(func(w http.ResponseWriter) http.ResponseWriter { return lateWriter{w} }), 200, "lateWriter"},
	} {
		synctest.Test(t, func(t *testing.T) {
			var log bytes.Buffer
			slog.SetDefault(slog.New(slog.NewTextHandler(&log, nil)))
			db := quoratetest.NewLocal(t, noticeBoard)
			putNotice(t, db, "a", "text")
			handler, began := c.middleware(feedsOf(withoutNode{db})), time.Now()
			for _, path := range feedPaths {
				for range 3 {
					wantAnswer(t, handler, "GET "+path, c.status, "", "Accept: text/event-stream")
				}
				wantAnswer(t, handler, "GET "+path+"?follow=false", 200, `"row":"text"`)
			}
			synctest.Wait() // for the queue of the log
			// ServeWatch logs once for each process, so an earlier case may have used its line.
			if lines := strings.Count(log.String(), c.blamed); lines < 2 || lines > 3 || time.Since(began) > time.Second {
				t.Errorf("after %v, the log names %s %d times:\n%s", time.Since(began), c.blamed, lines, &log)
			}
		})
	}
}

// withoutNode hides the log of an Executor, so that routes use the default logger.
type withoutNode struct{ quorate.Executor }

// presetWriter is like gin's NoRoute: its status is 404 unless the handler sets another.
type presetWriter struct {
	*httptest.ResponseRecorder
	hasStatus bool
}

func (w *presetWriter) WriteHeader(status int) {
	if !w.hasStatus {
		w.hasStatus = true
		w.ResponseRecorder.WriteHeader(status)
	}
}

func (w *presetWriter) Write(p []byte) (int, error) {
	w.WriteHeader(http.StatusNotFound)
	return w.ResponseRecorder.Write(p)
}

func (w *presetWriter) WriteString(text string) (int, error) { return w.Write([]byte(text)) }

func TestResponses_SetTheirStatus(t *testing.T) {
	preset := func(next http.Handler) http.HandlerFunc {
		return func(w http.ResponseWriter, r *http.Request) {
			next.ServeHTTP(&presetWriter{ResponseRecorder: w.(*httptest.ResponseRecorder)}, r)
		}
	}
	api := preset(httpapi.New(httpapi.Config{
		Executor: quoratetest.NewLocal(t, warehouse),
		Backup:   func(_ context.Context, w io.Writer) error { _, err := w.Write([]byte("data")); return err },
	}).Handler())
	for _, request := range []string{
		`POST /restock {"item":"a"}`, `POST /inspect {"item":"a","padding":200000}`, "GET /stock?follow=false", "GET /v1/backup", "GET /v1/openapi.json",
	} {
		wantAnswer(t, api, request, 200, "")
	}
	unavailable := preset(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		httpapi.WriteError(w, r, quorate.Errorf(quorate.CodeUnavailable, "later"))
	}))
	wantAnswer(t, unavailable, "GET /", 200, "event: error", "Accept: text/event-stream")
}

func TestFeed_TellsProxiesToPassEachEvent(t *testing.T) {
	handler := feedsOf(quoratetest.NewLocal(t, noticeBoard))
	for _, path := range feedPaths {
		for _, accept := range []string{"text/event-stream", "*/*"} {
			header := ask(handler, "GET "+path+"?follow=false", "Accept: "+accept).Header()
			if header.Get("Cache-Control") != "no-store, no-transform" || header.Get("X-Accel-Buffering") != "no" {
				t.Errorf("%s, %s: the header is %v", path, accept, header)
			}
		}
	}
}

// mirror is the client of a feed of keys. It applies each page that is written to it.
type mirror struct {
	*httptest.ResponseRecorder
	t *testing.T

	mu       sync.Mutex
	keys     map[string]bool
	revision uint64
	resets   int
}

func (m *mirror) Write(line []byte) (int, error) {
	var page struct {
		Error    string
		Revision uint64
		Reset    bool
		Rows     []struct {
			Key     string
			Deleted bool
		}
	}
	if err := json.Unmarshal(line, &page); err != nil {
		m.t.Error(err)
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if page.Reset {
		m.keys = make(map[string]bool)
		m.resets++
	}
	for _, row := range page.Rows {
		m.keys[row.Key] = true
		if row.Deleted {
			delete(m.keys, row.Key)
		}
	}
	if page.Error == "" {
		m.revision = page.Revision
	}
	return len(line), nil
}

func (m *mirror) state() (keys []string, revision uint64, resets int) {
	m.mu.Lock()
	defer m.mu.Unlock()
	return slices.Sorted(maps.Keys(m.keys)), m.revision, m.resets
}

// Whenever the rights change, also while the client is away, it ends up with exactly the keys that its user may read.
func TestFeed_FollowsTheRightsOfItsUser(t *testing.T) {
	random := seeds.Random(t)
	synctest.Test(t, func(t *testing.T) {
		cluster := quoratetest.NewCluster(t, kv.Service, 3)
		leader := cluster.Leader().Node()
		users := auth.New(leader, auth.Config{})
		setUser := func(rules string) {
			if _, err := users.Command(t.Context(), strings.Fields("SETUSER "+rules)...); err != nil {
				t.Fatal(err)
			}
		}
		client := &mirror{ResponseRecorder: httptest.NewRecorder(), t: t}
		connect := func() (disconnect func()) {
			ctx, cancel := context.WithCancel(auth.As(t.Context(), "ann"))
			_, revision, _ := client.state()
			api := httpapi.New(httpapi.Config{Executor: cluster.All()[random.IntN(3)].Node()}).Handler()
			var serving sync.WaitGroup
			serving.Go(func() {
				api.ServeHTTP(client, httptest.NewRequestWithContext(ctx, http.MethodGet, fmt.Sprint("/v1/WATCH?after=", revision), nil))
			})
			return func() { cancel(); serving.Wait() }
		}
		setUser("ann on nopass +@read ~a*")
		cluster.WaitConverged()
		readable, stored := "a", make(map[string]bool)
		disconnect := connect()
		defer func() { disconnect() }()
		for round := range 60 {
			isAway := random.IntN(3) == 0
			if isAway {
				disconnect()
			}
			for range random.IntN(4) {
				if random.IntN(3) == 0 {
					readable = []string{"a", "b", "ab", "bc", "abc"}[random.IntN(5)]
					setUser("ann resetkeys ~" + strings.Join(strings.Split(readable, ""), "* ~") + "*")
					continue
				}
				key := fmt.Sprintf("%c%d", 'a'+random.IntN(3), random.IntN(4))
				var err error
				if stored[key] = !stored[key]; stored[key] {
					_, err = quorate.Do(t.Context(), leader, kv.Put{Key: kv.Key(key), Value: values.Int(1)})
				} else {
					_, err = quorate.Do(t.Context(), leader, kv.Delete{Key: kv.Key(key)})
				}
				if err != nil {
					t.Fatal(err)
				}
			}
			if isAway {
				disconnect = connect()
			}
			time.Sleep(time.Second)
			want := slices.DeleteFunc(slices.Sorted(maps.Keys(stored)), func(key string) bool { return !stored[key] || !strings.Contains(readable, key[:1]) })
			if got, _, _ := client.state(); !slices.Equal(got, want) {
				t.Fatalf("round %d: with the right to read %q, the client has %q, want %q", round, readable, got, want)
			}
		}
		_, _, before := client.state()
		for _, rules := range []string{"bob on nopass ~*", "ann +@write"} {
			setUser(rules)
			time.Sleep(time.Second)
		}
		if _, _, after := client.state(); after != before {
			t.Error("the feed has begun again, although its keys are the same")
		}
	})
}

// slowClient takes nothing until it is released. It counts the bytes, and keeps the end of the last write.
type slowClient struct {
	*httptest.ResponseRecorder
	released <-chan struct{}
	bytes    int
	last     string
}

func (c *slowClient) Write(p []byte) (int, error) {
	<-c.released
	c.bytes, c.last = c.bytes+len(p), string(p[max(0, len(p)-200):])
	return len(p), nil
}

// heap returns the bytes that are in use, and those that have ever been allocated.
func heap() (live, total int64) {
	var stats runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&stats)
	return int64(stats.HeapAlloc), int64(stats.TotalAlloc)
}

// Without a charge, these feeds would hold 60 MB of pages, and as much of JSON.
func TestFeed_ManyOfLargeRows_StayWithinTheMemory(t *testing.T) {
	const clients, rows, rowBytes, budget = 150, 2, 400 << 10, 64 << 20
	for _, path := range feedPaths {
		for _, after := range []string{"0", "1"} { // a listing, and changes from the log
			synctest.Test(t, func(t *testing.T) {
				var db quorate.DB
				var handler http.Handler
				testkit.WithMemoryLimit(budget, func() {
					db = quoratetest.NewCluster(t, noticeBoard, 1).Leader().Node()
					handler = feedsOf(db)
				})
				for i := range rows {
					putNotice(t, db, fmt.Sprint(i), strings.Repeat("x", rowBytes))
				}
				liveBefore, totalBefore := heap()
				released := make(chan struct{})
				impatient, leave := context.WithCancel(t.Context())
				var serving sync.WaitGroup
				for i := range clients {
					stays, ctx := i%10 == 0, impatient
					if stays {
						ctx = t.Context()
					}
					serving.Go(func() {
						client := &slowClient{ResponseRecorder: httptest.NewRecorder(), released: released}
						handler.ServeHTTP(client, httptest.NewRequestWithContext(ctx, http.MethodGet, path+"?follow=false&after="+after, nil))
						if stays && client.bytes < rows*rowBytes {
							t.Errorf("%s: a feed ends after %d bytes with %s", path, client.bytes, client.last)
						}
					})
				}
				time.Sleep(1100 * time.Millisecond) // until the listings have their snapshot
				// Garbage counts too: the collector falls behind if each refused step copies a row.
				if live, total := heap(); live-liveBefore > budget/2 || total-totalBefore > 3*budget {
					t.Errorf("%s, after=%s: the feeds hold %d MiB, and have allocated %d", path, after, (live-liveBefore)>>20, (total-totalBefore)>>20)
				}
				leave()
				close(released)
				serving.Wait()
				if w := ask(handler, "GET "+path+"?follow=false"); w.Body.Len() < rows*rowBytes {
					t.Errorf("%s: afterwards, a feed gets %.200s", path, w.Body)
				}
			})
		}
	}
}
