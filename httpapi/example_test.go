package httpapi_test

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"

	"github.com/quorate/quorate"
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

// Your own HTTP API can have its own paths and the same replies as the built-in API.
func ExampleReadArgs() {
	db := inmem.New(kv.Service) // in a program, a node of the service
	mux := http.NewServeMux()
	mux.HandleFunc("POST /counters/{name}", func(w http.ResponseWriter, r *http.Request) {
		inc := kv.Inc{Key: kv.Key(r.PathValue("name"))}
		if err := httpapi.ReadArgs(r, &inc); err != nil {
			httpapi.WriteResult(w, nil, err)
			return
		}
		sum, err := quorate.Do(r.Context(), db, inc, quorate.Once(quorate.CallID(r.Header.Get("Idempotency-Key"))))
		httpapi.WriteResult(w, sum, err)
	})
	for _, body := range []string{`{"value":5}`, ``, `{"value":"5"}`} {
		answer := httptest.NewRecorder()
		mux.ServeHTTP(answer, httptest.NewRequest(http.MethodPost, "/counters/hits", strings.NewReader(body)))
		fmt.Print(answer.Code, " ", answer.Body)
	}
	// Output:
	// 200 {"value":5}
	// 200 {"value":6}
	// 400 {"error":"field \"value\" is a string, not an integer","code":"invalid","field":"value","outcome":"not_applied"}
}
