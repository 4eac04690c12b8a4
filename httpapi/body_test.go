package httpapi_test

import (
	"bytes"
	"context"
	"encoding/base64"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/auth"
	"github.com/quorate/quorate/httpapi"
	"github.com/quorate/quorate/internal/test/inmem"
	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/kv"
	"github.com/quorate/quorate/quoratetest"
	"github.com/quorate/quorate/rows"
)

func TestHandler_BodyInAnyEncoding(t *testing.T) {
	api := httpapi.New(httpapi.Config{Executor: inmem.New(kv.Service)}).Handler()
	for name, body := range testkit.Encodings("\r\n{\r\n  \"key\": \"k\",\r\n  \"value\": \"\ufeffж😀\"\r\n}\r\n") {
		if response := post(api, "/put", string(body)); !strings.HasPrefix(response.Body.String(), "{\"value\":\"\ufeffж😀\",") {
			t.Errorf("%s: %s", name, response.Body)
		}
		var put kv.Put
		if err := httpapi.ReadArgs(httptest.NewRequest(http.MethodPost, "/", bytes.NewReader(body)), &put); err != nil || put.Value.Text() != "\ufeffж😀" {
			t.Errorf("%s: ReadArgs gives %+v, %v", name, put, err)
		}
	}
}

func TestHandler_BodyThatIsNotText_IsRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := quoratetest.NewCluster(t, kv.Service, 1).Leader().Node()
		api := httpapi.New(httpapi.Config{
			Executor: n, Rows: rows.New(n, nil), Users: auth.New(n, auth.Config{}), MakeLeader: n.MakeLeader,
			FinishUpgrade: func(context.Context) error { return nil }, UpgradeStatus: func(context.Context) any { return nil },
		}).Handler()
		for name, body := range testkit.RefusedEncodings(`{"key":"k","value":"` + strings.Repeat("v", 50) + `"}`) {
			for _, path := range []string{"/put", "/v1/rows/put", "/v1/rows/restore", "/v1/acl", "/v1/members/make-leader", "/v1/upgrade/finish"} {
				if response := post(api, path, string(body)); response.Code != 400 || !strings.Contains(response.Body.String(), "save it as UTF-8") {
					t.Errorf("%s in %s: %d %s", path, name, response.Code, response.Body)
				}
			}
			err := httpapi.ReadArgs(httptest.NewRequest(http.MethodPost, "/", bytes.NewReader(body)), new(kv.Put))
			if quorate.CodeOf(err) != quorate.CodeInvalid || !strings.Contains(err.Error(), "save it as UTF-8") {
				t.Errorf("%s: ReadArgs gives %v", name, err)
			}
		}
	})
}

func TestHandler_LargestArgumentsInTheLongestSpelling(t *testing.T) {
	testkit.Long(t)
	api := httpapi.New(httpapi.Config{Executor: inmem.New(kv.Service)}).Handler()
	encoded := base64.StdEncoding.EncodeToString(bytes.Repeat([]byte{0xff}, quorate.ArgsBytesMax-1))
	body := `{"key":"k","value":{"base64":"` + strings.ReplaceAll(encoded, "/", `\u002f`) + `"}}`
	if response := post(api, "/put", body); response.Code != http.StatusOK {
		t.Errorf("a body of %d bytes: %d %.200s", len(body), response.Code, response.Body)
	}
}

// A body of unknown length takes the memory that it needs, and not that of the largest body.
func TestHandler_BodyOfUnknownLength_TakesItsOwnMemory(t *testing.T) {
	var api http.Handler
	testkit.WithMemoryLimit(8<<20, func() { api = httpapi.New(httpapi.Config{Executor: inmem.New(kv.Service)}).Handler() })
	for spaces, want := range map[int]int{100 << 10: http.StatusOK, 3 << 20: http.StatusServiceUnavailable} {
		body := io.MultiReader(strings.NewReader(`{"key":1,"value":1}`), strings.NewReader(strings.Repeat(" ", spaces)))
		response := httptest.NewRecorder()
		api.ServeHTTP(response, httptest.NewRequest(http.MethodPost, "/put", body))
		if response.Code != want {
			t.Errorf("with %d spaces: %d %s", spaces, response.Code, response.Body)
		}
	}
}
