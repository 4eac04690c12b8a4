package main

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/node"
	"github.com/quorate/quorate/quoratetest"
)

// exchange is a request, and the status and body of its reply. An empty want accepts any body.
type exchange struct {
	method, target, body string
	status               int
	want                 string
}

func check(t *testing.T, db quorate.Executor, exchanges ...exchange) {
	t.Helper()
	for _, e := range exchanges {
		w := httptest.NewRecorder()
		routes(db).ServeHTTP(w, httptest.NewRequest(e.method, e.target, strings.NewReader(e.body)))
		if got := strings.TrimSpace(w.Body.String()); w.Code != e.status || e.want != "" && got != e.want {
			t.Errorf("%s %s %.80s: got %d %.200s, want %d %s", e.method, e.target, e.body, w.Code, got, e.status, e.want)
		}
	}
}

func TestLock_AdmitsOnlyItsHolder(t *testing.T) {
	const ann, bob = `{"ID":"a", "Who":"<ann>", "Operation":"apply"}`, `{"ID":"b"}`
	check(t, quoratetest.NewLocal(t, service).Follower(),
		exchange{"LOCK", "/state/prod/net", `{"Who":"ann"}`, 400, ""},
		exchange{"LOCK", "/state/prod/net", `{"ID":"` + strings.Repeat("a", 16<<10) + `"}`, 400, ""},
		exchange{"LOCK", "/state/prod/net", ann, 200, ""},
		exchange{"LOCK", "/state/prod/net", ann, 200, ""},
		exchange{"LOCK", "/state/prod/net", bob, 423, ann},
		exchange{"LOCK", "/state/prod", bob, 200, ""},
		exchange{"POST", "/state/prod/net?ID=a", "1", 200, ""},
		exchange{"POST", "/state/prod/net?ID=b", "2", 423, ann},
		exchange{"POST", "/state/prod/net", "2", 423, ann},
		exchange{"DELETE", "/state/prod/net", "", 423, ann},
		exchange{"UNLOCK", "/state/prod/net", bob, 423, ann},
		exchange{"UNLOCK", "/state/prod/net", "{", 423, ann},
		exchange{"UNLOCK", "/state/prod/net", "", 200, `{"value":true}`},
		exchange{"UNLOCK", "/state/prod/net", ann, 200, `{"value":false}`},
		exchange{"POST", "/state/prod/net?ID=a", "2", 423, ""},
		exchange{"GET", "/state/prod/net", "", 200, "1"},
		exchange{"DELETE", "/state/prod/net", "", 200, ""},
		exchange{"GET", "/state/prod/net", "", 404, ""},
		exchange{"POST", "/state/prod/net", "1", 200, `{"value":2}`},
	)
}

func TestSave_KeepsTheNewestVersionsOnce(t *testing.T) {
	db := quoratetest.NewLocal(t, service)
	check(t, db, exchange{"POST", "/state/ne", "other", 200, ""})
	for i := 1; i <= 12; i++ {
		save := exchange{"POST", "/state/net", fmt.Sprint("state ", i), 200, fmt.Sprintf(`{"value":%d}`, i)}
		check(t, db, save, save)
	}
	check(t, db,
		exchange{"GET", "/state/net", "", 200, "state 12"},
		exchange{"GET", "/state/net?version=3", "", 200, "state 3"},
		exchange{"GET", "/state/net?version=2", "", 404, ""},
		exchange{"GET", "/state/net?version=x", "", 400, ""},
		exchange{"GET", "/state/ne", "", 200, "other"},
		exchange{"GET", "/history/net", "", 200, ""},
		exchange{"POST", "/state/net", strings.Repeat("x", quorate.SizeLimitMax+1), 400, ""},
	)
	history, err := quorate.Ask(t.Context(), db, History{"net"})
	if len(history.Keys) != 10 || history.Keys[0].Number != 12 || history.More || err != nil {
		t.Errorf("got %v, %v, want the versions 12 to 3", history, err)
	}
}

func TestSave_RefusesDamagedAndForeignRequests(t *testing.T) {
	n, err := node.Open(t.Context(), service, node.Config{Dir: t.TempDir(), Peer: "127.0.0.1:0", Alone: true})
	if err != nil {
		t.Fatal(err)
	}
	defer n.Close(context.Background())
	port := testkit.Listen(t)
	ctx, stop := context.WithCancel(t.Context())
	var serving sync.WaitGroup
	defer serving.Wait()
	defer stop()
	serving.Go(func() { serve(ctx, port, n) })
	for header, status := range map[string]int{"Content-MD5: 1B2M2Y8AsgTpgAmY7PhCfg==": 400, "Sec-Fetch-Site: cross-site": 403, "Host: page.example": 403} {
		r, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://"+port.Addr().String()+"/state/net", strings.NewReader("1"))
		if err != nil {
			t.Fatal(err)
		}
		name, value, _ := strings.Cut(header, ": ")
		r.Header.Set(name, value)
		r.Host = r.Header.Get("Host")
		response, err := http.DefaultClient.Do(r)
		if err != nil {
			t.Fatal(err)
		}
		response.Body.Close()
		if response.StatusCode != status {
			t.Errorf("%s: got the status %d, want %d", header, response.StatusCode, status)
		}
		check(t, n, exchange{"GET", "/state/net", "", 404, ""})
	}
}
