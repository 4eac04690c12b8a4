package httpapi_test

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"

	"github.com/quorate/quorate/httpapi"
	"github.com/quorate/quorate/internal/test/inmem"
	"github.com/quorate/quorate/kv"
)

// The API is mounted below a path of the program's own mux.
func ExampleNew() {
	on := inmem.New(kv.Service) // in a program, a node of the service
	api := httpapi.New(httpapi.Config{Service: kv.Service, Executor: on})
	mux := http.NewServeMux()
	mux.Handle("/kv/", http.StripPrefix("/kv", api.Handler()))
	server := httptest.NewServer(httpapi.CheckHost(mux))
	defer server.Close()

	response, err := http.Post(server.URL+"/kv/inc", "application/json", strings.NewReader(`{"key":"hits"}`))
	if err != nil {
		panic(err)
	}
	defer func() { _ = response.Body.Close() }()
	body, err := io.ReadAll(response.Body)
	fmt.Println(response.StatusCode, strings.TrimSpace(string(body)), err)
	// Output: 200 {"value":1,"revision":1} <nil>
}

// An operation as a route of your own mux, behind your own login.
func ExampleHandle() {
	db := inmem.New(kv.Service) // in a program, a node of the service
	mux := http.NewServeMux()
	routes := httpapi.NewRoutes(mux, db)
	httpapi.Handle(routes, "POST /counters/{name}", func(r *http.Request, inc *kv.Inc) (caller string, err error) {
		user := "ann" // in a program, from the login of r
		inc.Key = kv.Key(user + "/" + r.PathValue("name"))
		return user, nil
	}, "Key", "{name}")
	for _, body := range []string{`{"value":5}`, `{}`, `{"value":"5"}`} {
		answer := httptest.NewRecorder()
		mux.ServeHTTP(answer, httptest.NewRequest(http.MethodPost, "/counters/hits", strings.NewReader(body)))
		fmt.Print(answer.Code, " ", answer.Body)
	}
	// Output:
	// 200 {"value":5,"revision":1}
	// 200 {"value":6,"revision":2}
	// 400 {"error":"field \"value\" is a string, not an integer","code":"invalid","field":"value","outcome":"not_applied"}
}
