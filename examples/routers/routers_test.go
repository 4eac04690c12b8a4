package routers_test

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gin-contrib/gzip"
	"github.com/gin-gonic/gin"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/examples/routers"
	"github.com/quorate/quorate/httpapi"
	"github.com/quorate/quorate/internal/test/routetable"
	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/quoratetest"
)

func login(r *http.Request) (string, bool) { return r.Header.Get("User"), r.Header.Get("User") != "" }

// bare is what the routers must behave like.
func bare(mux *http.ServeMux) http.Handler {
	return http.StripPrefix("/api", http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		user, ok := login(r)
		if !ok {
			w.WriteHeader(http.StatusUnauthorized)
			return
		}
		mux.ServeHTTP(w, r.WithContext(quorate.WithCaller(r.Context(), user)))
	}))
}

var mounts = map[string]func(*http.ServeMux) http.Handler{
	"gin":  func(mux *http.ServeMux) http.Handler { return routers.Gin(mux, login) },
	"chi":  func(mux *http.ServeMux) http.Handler { return routers.Chi(mux, login) },
	"echo": func(mux *http.ServeMux) http.Handler { return routers.Echo(mux, login) },
	"gin's NoRoute": func(mux *http.ServeMux) http.Handler { // which presets the status 404
		router := gin.Default()
		router.Use(gzip.Gzip(gzip.DefaultCompression))
		router.NoRoute(gin.WrapH(bare(mux)))
		return router
	},
}

// site is a client of a real server, in virtual time. Like a browser, it accepts gzip.
type site struct {
	t      *testing.T
	client *http.Client
}

func withSite(t *testing.T, mount func(*http.ServeMux) http.Handler, timeout time.Duration, test func(site)) {
	gin.SetMode(gin.TestMode)
	synctest.Test(t, func(t *testing.T) {
		mux := http.NewServeMux()
		routes := httpapi.NewRoutes(mux, quoratetest.NewCluster(t, routetable.Warehouse, 1).Leader().Node())
		httpapi.Handle[routetable.Restock](routes, "POST /restock", nil)
		httpapi.Handle[routetable.Inspect](routes, "POST /inspect", nil)
		httpapi.HandleWatch(routes, "GET /stock", routetable.Stock, 0, nil)
		httpapi.Handle(routes, "PUT /users/{item}", func(r *http.Request, own *routetable.Restock) (string, error) {
			if own.Item != quorate.CallerOf(r.Context()) {
				return "", quorate.Errorf(quorate.CodeForbidden, "that is another user")
			}
			return "", nil
		})

		listener, server := testkit.NewPipeListener(), &http.Server{Handler: mount(mux), ReadTimeout: timeout, WriteTimeout: timeout}
		go server.Serve(listener)
		defer time.Sleep(time.Second) // the server lingers after a body that it has refused
		defer server.Close()
		transport := &http.Transport{
			DialContext:           func(context.Context, string, string) (net.Conn, error) { return listener.Dial(t), nil },
			ExpectContinueTimeout: time.Second,
			DisableKeepAlives:     true,
		}
		test(site{t, &http.Client{Transport: transport}})
	})
}

func (s site) open(user string, row routetable.Row) *http.Response {
	words := append(strings.SplitN(row.Request, " ", 3), "")
	var body io.Reader = strings.NewReader(words[2])
	if row.Unsized {
		body = io.MultiReader(body)
	}
	request, err := http.NewRequestWithContext(s.t.Context(), words[0], "http://example.com/api"+words[1], body)
	if err != nil {
		s.t.Fatal(err)
	}
	request.Header.Set("User", user)
	for _, header := range row.Headers {
		name, value, _ := strings.Cut(header, ": ")
		request.Header.Add(name, value)
	}
	response, err := s.client.Do(request)
	if err != nil {
		s.t.Fatalf("%.80s %.120q: %v", row.Request, row.Headers, err)
	}
	return response
}

// varying matches the parts of an answer that depend on the moment, or on the cluster.
var varying = regexp.MustCompile(`"age":"[^"]*"|"revision":\d+|id: \d+|\b[0-9a-f]{32}\b`)

// answer checks the status of a row, and returns all that a client can tell about its response.
func (s site) answer(user string, row routetable.Row) string {
	began := time.Now()
	response := s.open(user, row)
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err != nil || response.StatusCode != row.Status {
		s.t.Errorf("%.80s %.120q: got %d %.200s, %v, want %d", row.Request, row.Headers, response.StatusCode, body, err, row.Status)
	}
	h := response.Header
	return fmt.Sprint(time.Since(began).Round(time.Second), h["Content-Type"], h["Cache-Control"], h["Retry-After"], varying.ReplaceAllString(string(body), "_"))
}

func TestRouters_AnswerLikeABareMux(t *testing.T) {
	rows := routetable.Rows()
	var want []string
	withSite(t, bare, 0, func(s site) {
		for _, row := range rows {
			want = append(want, s.answer("ann", row))
		}
	})
	for name, mount := range mounts {
		t.Run(name, func(t *testing.T) {
			withSite(t, mount, 0, func(s site) {
				for i, row := range rows {
					if got := s.answer("ann", row); got != want[i] {
						s.t.Errorf("%.80s %.120q\n got %.400s\nwant %.400s", row.Request, row.Headers, got, want[i])
					}
				}
			})
		})
	}
}

func TestRouters_PathAndLoginChooseTheRow(t *testing.T) {
	for name, mount := range mounts {
		t.Run(name, func(t *testing.T) {
			withSite(t, mount, 0, func(s site) {
				for _, c := range []struct {
					user, request string
					status        int
					part          string
				}{
					{"ann@example.com", "PUT /users/ann%40example.com", 200, `{"value":1,`},
					{"ann@example.com", "PUT /users/ann@example.com", 200, `{"value":2,`},
					{"a/b c%", `PUT /users/a%2Fb%20c%25 {"item":"a/b c%"}`, 200, `{"value":1,`},
					{"ann", `PUT /users/ann {"item":"bob"}`, 400, `"field":"item"`},
					{"ann", "PUT /users/ann%2Fbob", 403, "another user"},
					{"ann", "PUT /users/bob", 403, "another user"},
					{"", "PUT /users/bob", 401, ""},
					{"bob", `POST /inspect {"item":"ann@example.com"}`, 200, `"amount":2,"caller":"bob"`},
					{"bob", `POST /inspect {"item":"bob"}`, 404, "no such item"},
				} {
					if got := s.answer(c.user, routetable.Row{Request: c.request, Status: c.status}); !strings.Contains(got, c.part) {
						s.t.Errorf("%s by %s: got %s, want %s", c.request, c.user, got, c.part)
					}
				}
			})
		})
	}
}

func TestRouters_FeedDeliversEachEventAtOnce(t *testing.T) {
	for name, mount := range mounts {
		for _, accept := range []string{"text/event-stream", "*/*"} {
			t.Run(name+" "+accept, func(t *testing.T) {
				withSite(t, mount, 0, func(s site) {
					response := s.open("ann", routetable.Row{Request: "GET /stock", Headers: []string{"Accept: " + accept}})
					defer response.Body.Close()
					defer time.AfterFunc(time.Hour, func() { response.Body.Close() }).Stop()
					lines := bufio.NewScanner(response.Body)
					for _, item := range []string{"first", "second", "third"} {
						began := time.Now()
						s.answer("ann", routetable.Row{Request: `POST /restock {"item":"` + item + `"}`, Status: 200})
						for lines.Scan() && !strings.Contains(lines.Text(), item) {
						}
						if took := time.Since(began); response.StatusCode != 200 || !strings.Contains(lines.Text(), item) || took > time.Second {
							s.t.Fatalf("the status is %d, and after %v the feed has %q, %v", response.StatusCode, took, lines.Text(), lines.Err())
						}
						time.Sleep(10 * time.Second)
					}
				})
			})
		}
	}
}

// The writers of chi and echo let a route extend the timeouts. That of gin's gzip does not, so the route ends in time.
func TestRouters_TimeoutsOfTheServerBreakNoResponse(t *testing.T) {
	const timeout, length = 8 * time.Second, time.Minute
	for name, mount := range mounts {
		t.Run(name, func(t *testing.T) {
			withSite(t, mount, timeout, func(s site) {
				extends := !strings.HasPrefix(name, "gin")
				began := time.Now()
				s.answer("ann", routetable.Row{Request: `POST /restock {"item":"blocked"}`, Headers: []string{"Quorate-Wait: " + length.String()}, Status: 409})
				if took := time.Since(began); extends != (took >= length) {
					s.t.Errorf("the wait took %v", took)
				}
				response := s.open("ann", routetable.Row{Request: "GET /stock"})
				defer response.Body.Close()
				isOpen := time.AfterFunc(length, func() { response.Body.Close() })
				body, err := io.ReadAll(response.Body)
				if ended := isOpen.Stop(); ended == extends || ended && (err != nil || !strings.Contains(string(body), "resume it")) {
					s.t.Errorf("the feed has ended: %t, with %s, %v", ended, body, err)
				}
			})
		})
	}
}
