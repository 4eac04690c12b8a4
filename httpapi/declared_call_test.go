package httpapi_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/httpapi"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/test/testkit"
	sessions "github.com/quorate/quorate/lease"
	"github.com/quorate/quorate/quoratetest"
)

// Owner is embedded in Sign.
type Owner struct {
	Tenant string `json:"org"`
	Admin  bool   `default:"false"`
}

type signedPlace struct {
	Folder string
	Rights struct {
		Level *int   `default:"3"`
		Label string `default:""`
	}
}

// Sign has each kind of field that an application may set. Its result is its arguments.
type Sign struct {
	Text string
	Owner
	Quota  *int `default:"5"`
	Place  signedPlace
	Secret string `json:"-" quorate:"store"`
}

func (s Sign) Apply(*quorate.Tx) (string, error) {
	return fmt.Sprintf("%s|%s|%t|%d|%s|%d|%s|%s", s.Text, s.Tenant, s.Admin, *s.Quota, s.Place.Folder, *s.Place.Rights.Level, s.Place.Rights.Label, s.Secret), nil
}

// Loose reads its own JSON, and knows another name for its tenant.
type Loose struct{ Text, Tenant string }

func (l *Loose) UnmarshalJSON(text []byte) error {
	var given struct{ Text, Tenant, Org string }
	err := json.Unmarshal(text, &given)
	l.Text, l.Tenant = given.Text, given.Tenant+given.Org
	return err
}

func (l Loose) Apply(*quorate.Tx) (string, error) { return l.Text + "|" + l.Tenant, nil }

// Find has each kind of query parameter.
type Find struct {
	Tenant string
	Shelf  int64
	Tags   []string
	Within time.Duration `default:"0s"`
	Limit  *int          `default:"20"`
	After  *struct{ Name string }
}

func (f Find) Read(*quorate.View) (string, error) {
	return fmt.Sprintf("%s|%d|%s|%v|%d|%v", f.Tenant, f.Shelf, f.Tags, f.Within, *f.Limit, f.After), nil
}

var signing = quorate.Define("signing", warehouse, sessions.Service,
	quorate.Write[Sign]("SIGN", "Sign a text."), quorate.Write[Loose]("LOOSE", ""), quorate.Read[Find]("FIND", ""))

func newRoutes(on quorate.Executor) (*http.ServeMux, *httpapi.Routes) {
	mux := http.NewServeMux()
	return mux, httpapi.NewRoutes(mux, on)
}

// wantAnswer checks the status of an answer, and a part of its body.
func wantAnswer(t *testing.T, handler http.Handler, request string, status int, part string, headers ...string) {
	t.Helper()
	if w := ask(handler, request, headers...); w.Code != status || !strings.Contains(w.Body.String(), part) {
		t.Errorf("%s %q:\n got %d %swant %d %s", request, headers, w.Code, w.Body, status, part)
	}
}

func TestHandle_RequestCannotOverrideTheFunction(t *testing.T) {
	mux, routes := newRoutes(quoratetest.NewLocal(t, signing))
	zero := func(_ *http.Request, s *Sign) (string, error) {
		s.Owner, s.Quota, s.Place.Rights.Level, s.Secret = Owner{}, new(0), new(0), "s"
		return "", nil
	}
	httpapi.Handle(routes, "POST /named", zero, "Owner", "Quota", "Place.Rights.Level", "Secret")
	httpapi.Handle(routes, "POST /unnamed", zero)
	httpapi.Handle(routes, "POST /forgotten", asAnn[Sign], "Tenant", "Admin", "Place")
	httpapi.Handle(routes, "POST /loose", asAnn[Loose], "Tenant")

	const signed = `{"value":"t||false|0|f|0||s"`
	wantAnswer(t, mux, `POST /named {"text":"t","place":{"folder":"f"}}`, 200, signed)
	wantAnswer(t, mux, `POST /named {"text":"t","place":{"folder":"f","rights":{"label":"l"}}}`, 200, `"t||false|0|f|0|l|s"`)
	wantAnswer(t, mux, `POST /unnamed {"text":"t","org":"o","admin":true,"quota":9,"place":{"folder":"f","rights":{"level":9}}}`, 200, signed)
	wantAnswer(t, mux, `POST /forgotten {"text":"t"}`, 200, `"t||false|5||3||"`)
	for _, member := range []string{
		`"org":"o"`, `"org":""`, `"Org":"o"`, `"\u006frg":"o"`, `"tenant":"o"`, `"Tenant":"o"`, `"owner":{"org":"o"}`, `"admin":true`, `"admin":null`,
		`"quota":9`, `"secret":"x"`, `"-":"x"`, `"place.rights.level":9`,
	} {
		wantAnswer(t, mux, `POST /named {"text":"t","place":{"folder":"f"},`+member+`}`, 400, "is not known: SIGN takes text (string), place (object)")
	}
	wantAnswer(t, mux, `POST /named {"text":"t","place":{"folder":"f","rights":{"level":9}}}`, 400, `"field":"place.rights.level"`)
	wantAnswer(t, mux, `POST /named {"text":"t"}`, 400, `"field":"place"`)
	wantAnswer(t, mux, `POST /named?org=o {"text":"t","place":{"folder":"f"}}`, 400, "the only query parameter is stale")

	wantAnswer(t, mux, `POST /loose {"text":"t","org":"o"}`, 200, `{"value":"t|"`)
	wantAnswer(t, mux, `POST /loose {"text":"t","TENANT":"o"}`, 400, `"field":"TENANT"`)

	// The route has not changed the codec of the operation.
	builtIn := httpapi.New(httpapi.Config{Executor: quoratetest.NewLocal(t, signing)}).Handler()
	wantAnswer(t, builtIn, `POST /sign {"text":"t","org":"o","place":{"folder":"f","rights":{"level":9}}}`, 200, `"t|o|false|5|f|9||"`)
}

func TestHandle_PathAndQueryParameters(t *testing.T) {
	mux, routes := newRoutes(quoratetest.NewLocal(t, signing))
	httpapi.Handle(routes, "GET /{site}/shelves/{shelf}", func(r *http.Request, f *Find) (string, error) {
		f.Tenant = fmt.Sprint(r.PathValue("site"), *f.Limit)
		return "", nil
	}, "Tenant", "{site}")
	httpapi.Handle[Restock](routes, "DELETE /items/all/{item...}", nil)
	httpapi.Handle(routes, "POST /items/{item}/one/more", asAnn[Restock], "Amount", "Note", "Tags")

	wantAnswer(t, mux, "GET /s/shelves/7", 200, `"s20|7|[]|0s|20|<nil>"`)
	wantAnswer(t, mux, `GET /s/shelves/7?tags=a&tags=%22&within=1m&limit=0&after={"name":"n"}&stale=1h`, 200, `"s0|7|[a \"]|1m0s|0|&{n}","revision":1,"age"`)
	wantAnswer(t, mux, "HEAD /s/shelves/7", 200, "")
	for request, part := range map[string]string{
		"/s/shelves/x":                        `"field":"shelf"`,
		"/s/shelves/7?shelf=7&shelf=8":        `"field":"shelf"`,
		"/s/shelves/7?tenant=other":           `"field":"tenant"`,
		"/s/shelves/7?limit=1&limit=2":        "given 2 times",
		`/s/shelves/7?limit=1,"tenant":"o"`:   `"field":"limit"`,
		"/s/shelves/7?stale=1h&stale=1h":      "stale, once",
		"/s/shelves/7?limit=%zz":              "malformed",
		`/s/shelves/7 {"tags":["from body"]}`: "takes no body",
	} {
		wantAnswer(t, mux, "GET "+request, 400, part)
	}
	wantAnswer(t, mux, "GET /s/shelves/7", 403, "foreign_origin", "Sec-Fetch-Site: cross-site")
	wantAnswer(t, mux, "DELETE /items/all/a/b?amount=-2", 200, `{"value":-2,`)
	wantAnswer(t, mux, "DELETE /items/all/a?stale=1s", 400, "is a command")
	wantAnswer(t, mux, "POST /items/a%2Fb/one/more", 200, `{"value":-1,`, "Sec-Fetch-Site: same-origin")
	wantAnswer(t, mux, "POST /items/a/one/more", 403, "foreign_origin", "Sec-Fetch-Site: cross-site")
	wantAnswer(t, mux, `POST /items/a/one/more {"item":"b"}`, 400, `"field":"item"`)

	sharing := func(origin string) http.HandlerFunc {
		return func(w http.ResponseWriter, r *http.Request) {
			w.Header().Set("Access-Control-Allow-Origin", origin)
			mux.ServeHTTP(w, r)
		}
	}
	const friend, crossSite = "https://friend.example", "Sec-Fetch-Site: cross-site"
	wantAnswer(t, sharing(friend), "POST /items/a/one/more", 200, "", crossSite, "Origin: "+friend)
	wantAnswer(t, sharing("*"), "POST /items/a/one/more", 200, "", crossSite, "Origin: "+friend, "Content-Type: application/json")
	for _, allowed := range []string{friend, "*"} { // a browser sends an empty form without asking
		wantAnswer(t, sharing(allowed), "POST /items/a/one/more", 403, "foreign_origin", crossSite, "Origin: https://other.example")
	}
}

func TestHandle_WildcardThatOnlyTheApplicationReads(t *testing.T) {
	mux, routes := newRoutes(quoratetest.NewLocal(t, signing))
	fromPath := func(wildcard string) func(*http.Request, *Find) (string, error) {
		return func(r *http.Request, f *Find) (string, error) {
			f.Tenant = strings.ToUpper(r.PathValue(wildcard))
			return "", nil
		}
	}
	httpapi.Handle(routes, "GET /by-field/{tenant}", fromPath("tenant"), "Tenant")
	httpapi.Handle(routes, "GET /by-name/{org...}", fromPath("org"), "{org...}", "Tenant")
	httpapi.Handle[Find](routes, "GET /ignored/{language}/{tenant}", nil, "{language}", "{tenant}")
	for _, path := range []string{"/by-field/acme", "/by-name/acme", "/ignored/en/ACME"} {
		wantAnswer(t, mux, "GET "+path+"?shelf=1", 200, `"ACME|1|`)
		wantAnswer(t, mux, "GET "+path+"?shelf=1&tenant=bolt", 400, `"field":"tenant"`)
	}
}

func TestHandle_RequestMayRepeatThePath(t *testing.T) {
	mux, routes := newRoutes(quoratetest.NewLocal(t, signing))
	httpapi.Handle[Find](routes, "POST /{tenant}/{shelf}", nil)
	httpapi.Handle[Find](routes, "GET /{tenant}/{shelf}", nil)
	httpapi.Handle[Restock](routes, "PUT /{item}", nil)
	for _, body := range []string{
		`{"shelf":7,"limit":1}`, `{"limit":1,"shelf":7}`, ` { "tenant" : "a/é" , "shelf" : 7 , "limit" : 1 } `, `{"shelf":7,"limit":1,"tenant":"a\/\u00e9"}`,
		"\ufeff{\r\n\"\\u0073helf\": 7,\r\n\"limit\": 1\r\n}", `{"limit":1,"shelf":"07"}`,
	} {
		wantAnswer(t, mux, "POST /a%2F%C3%A9/007 "+body, 200, `"a/é|7|[]|0s|1|`)
	}
	wantAnswer(t, mux, `POST /a/7 {"tenant":"a","shelf":7}`, 200, `"a|7|[]|0s|20|`)
	wantAnswer(t, mux, `GET /a/7?tenant=a&shelf=07`, 200, `"a|7|[]|0s|20|`)
	for body, part := range map[string]string{
		`{"shelf":8}`:                `is \"8\", but the path has \"7\"`,
		`{"shelf":null}`:             "but the path has",
		`{"shelf":[7]}`:              "but the path has",
		`{"shelf":7,"tenant":"A"}`:   `"field":"tenant"`,
		`{"tenant":""}`:              `"field":"tenant"`,
		`{"shelf":7,"shelf":8}`:      `"code":"invalid"`,
		`{"shelf":7,"limit":"x"}`:    `"field":"limit"`,
		`{"shelf":7,}`:               "not JSON",
		`{"shelf":7} {"tenant":"b"}`: `"code":"invalid"`,
		`{"after":{"shelf":7}}`:      `"field":"after.`,
		`[{"tenant":"a"},"shelf",7]`: `"code":"invalid"`,
	} {
		wantAnswer(t, mux, "POST /a/7 "+body, 400, part)
	}
	// With and without the repetition, it is the same call.
	const key = "Idempotency-Key: 0f8fad5b-d9cb-469f-a165-70867728950e"
	wantAnswer(t, mux, `PUT /a {"item":"a","amount":2}`, 200, `{"value":2,`, key)
	wantAnswer(t, mux, `PUT /a {"amount":2}`, 200, `{"value":2,`, key)
}

func TestHandle_WithoutRequiredFields_NeedsNoBody(t *testing.T) {
	mux, routes := newRoutes(quoratetest.NewLocal(t, signing))
	httpapi.Handle[Restock](routes, "POST /restock/{item}", nil)
	httpapi.Handle[Restock](routes, "POST /restock", nil)
	httpapi.Handle[Loose](routes, "POST /loose", nil)
	wantAnswer(t, mux, "POST /restock/a", 200, `{"value":1,`)
	wantAnswer(t, mux, "POST /restock/a", 200, `{"value":2,`, "Sec-Fetch-Site: same-origin", "Content-Type: application/x-www-form-urlencoded")
	wantAnswer(t, mux, "POST /restock/a amount=5", 400, "application/json", "Sec-Fetch-Site: same-origin", "Content-Type: application/x-www-form-urlencoded")
	wantAnswer(t, mux, "POST /restock/a", 403, "foreign_origin", "Sec-Fetch-Site: cross-site")
	wantAnswer(t, mux, "POST /restock", 400, `"code":"invalid"`)
	wantAnswer(t, mux, "POST /loose", 400, `"code":"invalid"`)

	// A body that a middleware has consumed is not a missing body.
	consuming := func(next http.HandlerFunc) http.HandlerFunc {
		return func(w http.ResponseWriter, r *http.Request) {
			io.Copy(io.Discard, r.Body)
			next(w, r)
		}
	}
	wantAnswer(t, consuming(mux.ServeHTTP), `POST /restock/a {"amount":5}`, 400, "a middleware that reads the body")
	wantAnswer(t, consuming(func(w http.ResponseWriter, r *http.Request) {
		httpapi.WriteResult(w, nil, httpapi.ReadArgs(r, new(Restock)))
	}),
		`POST / {"item":"a"}`, 400, "a middleware that reads the body")
}

func TestHandle_WithoutCaller_TakesOnlyLongKeys(t *testing.T) {
	mux, routes := newRoutes(quoratetest.NewLocal(t, signing))
	httpapi.Handle(routes, "POST /restock/{item}", func(r *http.Request, _ *Restock) (string, error) { return r.Header.Get("User"), nil })
	const uuid = "0f8fad5b-d9cb-469f-a165-70867728950e"
	digits := strings.ReplaceAll(uuid, "-", "")
	for _, short := range []string{"1", digits[1:], `"` + digits[1:] + `"`} {
		wantAnswer(t, mux, "POST /restock/a", 400, "send a UUID", "Idempotency-Key: "+short)
	}
	for range 2 {
		wantAnswer(t, mux, "POST /restock/a", 200, `{"value":1,`, "Idempotency-Key: "+uuid)
		wantAnswer(t, mux, "POST /restock/a", 200, `{"value":1,`, `Idempotency-Key: "`+uuid+`"`)
		wantAnswer(t, mux, "POST /restock/a", 200, `{"value":2,`, "Idempotency-Key: "+digits)
		wantAnswer(t, mux, "POST /restock/a", 200, `{"value":3,`, "Idempotency-Key: "+uuid, "User: ann")
	}
	wantAnswer(t, mux, "POST /restock/b", 422, "id_reused", "Idempotency-Key: "+uuid)
}

func TestHandle_LinkFromAnotherSite(t *testing.T) {
	mux, routes := newRoutes(quoratetest.NewLocal(t, signing))
	httpapi.Handle[Find](routes, "GET /{tenant}/{shelf}", nil)
	httpapi.Handle[Restock](routes, "POST /{item}", nil)
	const crossSite, navigate, referer = "Sec-Fetch-Site: cross-site", "Sec-Fetch-Mode: navigate", "Referer: http://other.example/"
	for _, c := range []struct {
		status  int
		headers []string
	}{
		{200, []string{crossSite, navigate, "Sec-Fetch-Dest: document"}},
		{200, []string{referer, "Accept: text/html,*/*;q=0.8"}},
		{403, []string{crossSite, navigate, "Sec-Fetch-Dest: iframe"}},
		{403, []string{crossSite, "Sec-Fetch-Mode: no-cors", "Accept: text/html"}},
		{403, []string{referer, "Accept: image/*"}},
		{403, []string{"Origin: http://other.example", "Accept: text/html"}},
	} {
		wantAnswer(t, mux, "GET /a/7", c.status, "", c.headers...)
	}
	wantAnswer(t, mux, "POST /a", 403, "--trusted-origin", crossSite, navigate, "Sec-Fetch-Dest: document")
}

func TestHandle_Refusal(t *testing.T) {
	db := quoratetest.NewLocal(t, signing)
	mux, routes := newRoutes(db)
	var caller string
	var refusal error
	httpapi.Handle(routes, "POST /restock", func(_ *http.Request, r *Restock) (string, error) {
		_ = r.Tags[0] // panics without tags
		return caller, refusal
	})
	const valid = `POST /restock {"item":"a","tags":["t"]}`
	for _, c := range []struct {
		err    error
		status int
		want   string
	}{
		{quorate.Errorf(quorate.CodeUnauthenticated, "who?"), 401, `{"error":"who?","code":"unauthenticated"}`},
		{fmt.Errorf("x: %w", quorate.Errorf(quorate.CodeForbidden, "no")), 403, `{"error":"no","code":"forbidden","outcome":"not_applied"}`},
		{&quorate.Error{Code: quorate.CodeUnavailable, Message: "lost", OutcomeUnknown: true}, 503, `"code":"unavailable","outcome":"not_applied"}`},
		{errors.New("secret"), 500, `{"error":"internal error; see the node's log","code":"internal","outcome":"not_applied"}`},
	} {
		refusal = c.err
		wantAnswer(t, mux, valid, c.status, c.want)
		wantAnswer(t, mux, valid, c.status, c.want, "Idempotency-Key: 1")
	}
	refusal = quorate.Errorf(quorate.CodeForbidden, "no")
	wantAnswer(t, mux, `POST /restock {"item":1,"tags":["t"]}`, 400, `"field":"item"`)
	wantAnswer(t, mux, `POST /restock {`, 400, "not JSON")
	wantAnswer(t, mux, `POST /restock {"item":"a"}`, 500, `"outcome":"not_applied"`)

	refusal = quorate.Errorf(quorate.CodeUnauthenticated, "who?")
	w := ask(mux, `POST /restock {"item":1,"tags":["t"]}`)
	if w.Code != 401 || w.Header().Get("WWW-Authenticate") != "Bearer" {
		t.Errorf("a stranger with an invalid body gets %d %v", w.Code, w.Header())
	}
	caller, refusal = strings.Repeat("c", 300), nil
	wantAnswer(t, mux, valid, 400, "a caller of 300 bytes", "Idempotency-Key: 1")

	// Nothing has taken effect so far. A refusal of the retry does not deny that the first attempt has.
	caller = "ann"
	wantAnswer(t, mux, valid, 200, `{"value":1,`, "Idempotency-Key: 1")
	refusal = quorate.Errorf("quota", "no more")
	wantAnswer(t, mux, valid, 409, `"code":"quota","outcome":"unknown"`, "Idempotency-Key: 1")
	wantAnswer(t, mux, valid, 409, `"outcome":"not_applied"`, "Idempotency-Key: 2")
}

// A login such as `return user, verify(user, password)` returns the claimed name together with its error.
func TestHandle_RefusedRequestGetsNoCachedReply(t *testing.T) {
	mux, routes := newRoutes(quoratetest.NewLocal(t, signing))
	var wrongPassword error
	httpapi.Handle(routes, "POST /restock", func(*http.Request, *Restock) (string, error) { return "ann", wrongPassword })
	// The second body is invalid, and recognized as a retry from a release with another name for the field.
	requests := []string{`POST /restock {"item":"a"}`, `POST /restock {"article":"a"}`}
	for _, request := range requests {
		wantAnswer(t, mux, request, 200, `{"value":1,`, "Idempotency-Key: 1")
	}
	for _, wrongPassword = range []error{errors.New("wrong password"), quorate.Errorf(quorate.CodeForbidden, "wrong password")} {
		for _, request := range requests {
			if w := ask(mux, request, "Idempotency-Key: 1"); w.Code == 200 || strings.Contains(w.Body.String(), `"value"`) {
				t.Errorf("%s with a wrong password gets %d %s", request, w.Code, w.Body)
			}
		}
	}
}

// Query parameters become JSON only for a refused request. Its function and the lookup of its retry depend on that JSON.
func TestHandle_RefusedQueryParameters(t *testing.T) {
	mux, routes := newRoutes(quoratetest.NewLocal(t, signing))
	var seen string
	var refusal error
	httpapi.Handle(routes, "DELETE /items", func(_ *http.Request, r *Restock) (string, error) {
		seen = r.Item
		return "ann", refusal
	})
	wantAnswer(t, mux, "DELETE /items?item=a&amount=2", 200, `{"value":2,`, "Idempotency-Key: 1")
	// A release with another name for the field may have accepted this request.
	wantAnswer(t, mux, "DELETE /items?article=a&amount=2", 400, `"outcome":"unknown"`, "Idempotency-Key: 1")

	wantAnswer(t, mux, "DELETE /items?item=b&z=1&count=2&y=1", 400, `"field":"count"`)
	if seen != "b" {
		t.Errorf("the function of an invalid request got the item %q, want b", seen)
	}
	refusal = quorate.Errorf(quorate.CodeForbidden, "not today")
	wantAnswer(t, mux, "DELETE /items?item=a&amount=2", 403, `"outcome":"unknown"`, "Idempotency-Key: 1")
}

// callRecorder keeps the last call.
type callRecorder struct {
	quorate.Executor
	last *quorate.Call
}

func (c callRecorder) Execute(ctx context.Context, calls []quorate.Call) []quorate.Reply {
	*c.last = calls[0]
	return c.Executor.Execute(ctx, calls)
}

func TestHandle_CallersHaveTheirOwnIDsAndShares(t *testing.T) {
	var last quorate.Call
	mux, routes := newRoutes(callRecorder{quoratetest.NewLocal(t, signing), &last})
	httpapi.Handle(routes, "POST /restock", func(r *http.Request, _ *Restock) (string, error) { return r.Header.Get("User"), nil })
	httpapi.Handle[Inspect](routes, "POST /inspect", nil)
	httpapi.Handle(routes, "POST /renew", asAnn[sessions.Renew])
	const restock = `POST /restock {"item":"a"}`

	wantAnswer(t, mux, restock, 400, "send a UUID", "Idempotency-Key: 1")
	wantAnswer(t, mux, restock, 200, `{"value":1,`)
	if share := bridge.CallerOf(&last); share != "192.0.2.1" {
		t.Errorf("a visitor has the share of %q, want that of its address", share)
	}
	wantAnswer(t, mux, restock, 200, `{"value":2,`, "Idempotency-Key: 1", "User: bob")
	wantAnswer(t, mux, restock, 200, `{"value":3,`, "Idempotency-Key: 1", "User: ann")
	// The id is the SHA-256 of `"ann" "1"`, in every release.
	if share := bridge.CallerOf(&last); share != "ann" || last.ID != "5ce23d71d2ff98fa5012974cf058c57b7d6e72e12be1b5593947303a651e6e8b" {
		t.Errorf("ann has the share of %q, and the id %s", share, last.ID)
	}
	loggedIn := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		mux.ServeHTTP(w, r.WithContext(quorate.WithCaller(r.Context(), "bob")))
	})
	wantAnswer(t, loggedIn, restock, 200, `{"value":2,`, "Idempotency-Key: 1")
	wantAnswer(t, mux, `POST /inspect {"item":"a"}`, 200, `"amount":3`, "Idempotency-Key: 1")

	wantAnswer(t, mux, `POST /renew {"session":1}`, 409, "session_ended")
	if !bridge.IsUpkeep(nil, &last) {
		t.Error("a declared renewal is not upkeep")
	}
}

// A handler with the helpers sends defaults, may name no caller, and accepts longer keys.
func TestHandle_RetryOfARequestToAHandler(t *testing.T) {
	db := quoratetest.NewLocal(t, signing)
	handler := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var restock Restock
		if err := httpapi.ReadArgs(r, &restock); err != nil {
			t.Fatal(err)
		}
		amount, err := quorate.Do(quorate.WithCaller(r.Context(), "ann"), db, restock, quorate.Once(httpapi.CallID(r, "ann")))
		httpapi.WriteResult(w, amount, err)
	})
	mux, routes := newRoutes(db)
	httpapi.Handle(routes, "POST /restock", asAnn[Restock])
	const restock = `POST /restock {"item":"a"}`
	wantAnswer(t, handler, restock, 200, `{"value":1}`, "Idempotency-Key: 1")
	wantAnswer(t, mux, restock, 200, `{"value":1,`, "Idempotency-Key: 1")
	wantAnswer(t, mux, `POST /restock {"item":"b"}`, 422, "id_reused", "Idempotency-Key: 1")
	long := "Idempotency-Key: " + strings.Repeat("k", 200)
	wantAnswer(t, handler, restock, 200, `{"value":2}`, long)
	wantAnswer(t, mux, restock, 400, `"outcome":"unknown"`, long)
}

func TestHandle_SetsItsOwnDeadlines(t *testing.T) {
	for name, timeout := range map[string]time.Duration{"without deadlines": 0, "with short ones": time.Second} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				mux, routes := newRoutes(quoratetest.NewCluster(t, signing, 1).Leader().Node())
				httpapi.Handle(routes, "POST /restock", asAnn[Restock])
				listener, server := testkit.NewPipeListener(), &http.Server{Handler: mux, ReadTimeout: timeout, WriteTimeout: timeout}
				go server.Serve(listener)
				defer server.Close()
				// send sends a body in pieces, with a pause before each.
				send := func(header string, length int, pause time.Duration, pieces ...string) (int, time.Duration) {
					conn, began := listener.Dial(t), time.Now()
					defer conn.Close()
					fmt.Fprintf(conn, "POST /restock HTTP/1.1\r\nHost: here\r\n%sContent-Length: %d\r\n\r\n", header, length)
					for _, piece := range pieces {
						time.Sleep(pause)
						io.WriteString(conn, piece)
					}
					status, _ := mustAnswer(t, conn)
					return status, time.Since(began).Round(time.Second)
				}
				const blocked = `{"item":"blocked"}`
				if status, took := send("Quorate-Wait: 5m\r\n", len(blocked), 0, blocked); status != 409 || took != 5*time.Minute {
					t.Errorf("a wait ends with %d after %v", status, took)
				}
				if status, took := send("", 100, 0, "{"); status != 400 || took != 15*time.Second {
					t.Errorf("a stalled body ends with %d after %v", status, took)
				}
				spaces := strings.Repeat(" ", 64<<10)
				if status, _ := send("Quorate-Timeout: 60s\r\n", 3*len(spaces)+12, 10*time.Second, spaces, spaces, spaces, `{"item":"a"}`); status != 200 {
					t.Errorf("a slow, large body gets %d", status)
				}
			})
		})
	}
}

type whoAmI struct {
	User string `json:"-" quorate:"store"`
}

func (w whoAmI) Read(*quorate.View) (string, error) { return w.User, nil }

func TestHandle_OnlyHiddenFields_NeedsNoBody(t *testing.T) {
	mux, routes := newRoutes(quoratetest.NewLocal(t, quorate.Define("me", quorate.Read[whoAmI]("WHOAMI", ""))))
	httpapi.Handle(routes, "POST /me", func(_ *http.Request, w *whoAmI) (string, error) {
		w.User = "ann"
		return w.User, nil
	}, "User")
	wantAnswer(t, mux, "POST /me", 200, `{"value":"ann"`)
}

type namesStale struct{ Stale bool }

func (namesStale) Read(*quorate.View) (bool, error) { return true, nil }

func TestHandle_InvalidDeclaration_PanicsWithTheFix(t *testing.T) {
	type routes = *httpapi.Routes
	db := quoratetest.NewLocal(t, quorate.Define("mistakes", signing, quorate.Read[namesStale]("STALE", "")))
	for fix, declare := range map[string]func(routes){
		"add quorate.Write[":            func(r routes) { httpapi.Handle[Owner](r, "POST /x", nil) },
		"declare the route for":         func(r routes) { httpapi.Handle[*Sign](r, "POST /x", nil) },
		"is a command":                  func(r routes) { httpapi.Handle[Sign](r, "GET /x", nil) },
		"one of the methods":            func(r routes) { httpapi.Handle[Sign](r, "/x", nil) },
		`as in "POST /tickets"`:         func(r routes) { httpapi.Handle[Sign](r, "LOCK /x", nil) },
		"append {$}":                    func(r routes) { httpapi.Handle[Sign](r, "POST /x/", nil) },
		"mount a mux":                   func(r routes) { httpapi.Handle[Sign](r, "POST example.com/x", nil) },
		"pass one":                      func(r routes) { httpapi.Handle[Sign](r, "POST /x", nil, "Tenant") },
		`one of ["Text" "Owner"`:        func(r routes) { httpapi.Handle(r, "POST /x", asAnn[Sign], "org") },
		"has no field Level":            func(r routes) { httpapi.Handle(r, "POST /x", asAnn[Sign], "Place.Level") },
		"name the whole field":          func(r routes) { httpapi.Handle(r, "POST /x", asAnn[Find], "After.Name") },
		"from the wildcard {place}":     func(r routes) { httpapi.Handle[Sign](r, "POST /{place}", nil) },
		"from the wildcard {tenant}":    func(r routes) { httpapi.Handle[Loose](r, "POST /{tenant}", nil) },
		"{tenant} supplies no field":    func(r routes) { httpapi.Handle(r, "POST /{tenant}", asAnn[Sign]) },
		`one of ["tenant" "shelf"`:      func(r routes) { httpapi.Handle(r, "GET /{Shelf}", asAnn[Find]) },
		`add "{id}" after the function`: func(r routes) { httpapi.Handle(r, "POST /{id}/{site}", asAnn[Sign], "Tenant", "{site}") },
		"{level} supplies no field":     func(r routes) { httpapi.Handle(r, "POST /{level}", asAnn[Sign], "Place.Rights.Level") },
		"{secret} supplies no field":    func(r routes) { httpapi.Handle(r, "POST /{secret}", asAnn[Sign]) },
		"has no wildcard {site}":        func(r routes) { httpapi.Handle[Sign](r, "POST /x", nil, "{site}") },
		"reads the wildcard {tenant}":   func(r routes) { httpapi.HandleWatch(r, "GET /{tenant}", stock, 0, nil) },
		"reads its own JSON: use POST":  func(r routes) { httpapi.Handle[Loose](r, "DELETE /x", nil) },
		"parameter stale: use POST":     func(r routes) { httpapi.Handle[namesStale](r, "GET /x", nil) },
		"conflicts with pattern": func(r routes) {
			httpapi.Handle[Sign](r, "POST /{text}", nil)
			httpapi.Handle[Sign](r, "POST /{org}", nil)
		},
		"needs the method GET": func(r routes) { httpapi.HandleWatch(r, "POST /x", stock, 0, nil) },
		"quorate.NewTable":     func(r routes) { httpapi.HandleWatch(r, "GET /x", quorate.Table[int, int]{}, 0, nil) },
		"add it to its Define": func(r routes) { httpapi.HandleWatch(r, "GET /x", parcels, 0, nil) },
	} {
		func() {
			defer func() {
				if p := fmt.Sprint(recover()); !strings.Contains(p, fix) {
					t.Errorf("got %s, want a panic with %s", p, fix)
				}
			}()
			_, routes := newRoutes(db)
			declare(routes)
		}()
	}
}
