package httpapi_test

import (
	"context"
	"encoding/json"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/httpapi"
	"github.com/quorate/quorate/internal/test/inmem"
	"github.com/quorate/quorate/kv/redis"
	leasepkg "github.com/quorate/quorate/lease"
)

func TestLists_TellOwnPartsFromBuiltInParts(t *testing.T) {
	holders, taken := quorate.NewTable[leasepkg.ID, leasepkg.Entry]("holders"), quorate.NewTable[string, int]("kv.3")
	notes := quorate.NewTable[string, string]("lease.notes")
	take := quorate.Write[Take]("TAKE", "")
	for service, wantTables := range map[*quorate.Service][]string{
		quorate.Define("composed", redis.Service, leasepkg.Service, holders, taken, notes, take):               {"holders", "kv.3", "lease.notes"},
		quorate.Define("alone", quorate.NewTable[int, int]("kv"), quorate.NewTable[int, int]("lease.x"), take): {"kv", "lease.x"},
	} {
		noView := func(context.Context, func(*quorate.View) error, ...quorate.Option) error { return nil }
		api := httpapi.New(httpapi.Config{Executor: inmem.New(service), View: noView})
		get := func(path string, into any) {
			w := httptest.NewRecorder()
			api.Handler().ServeHTTP(w, httptest.NewRequest("GET", path, nil))
			if err := json.Unmarshal(w.Body.Bytes(), into); err != nil {
				t.Fatalf("%s: %v", path, err)
			}
		}
		var answer struct {
			Tables     []string
			BuiltIn    []string `json:"built_in"`
			Operations []struct {
				Name    string
				BuiltIn bool `json:"built_in"`
			}
			Error string
		}
		for _, path := range []string{"/v1/tables", "/v1/operations", "/nothing"} {
			get(path, &answer)
		}
		own := slices.DeleteFunc(answer.Tables, func(name string) bool { return slices.Contains(answer.BuiltIn, name) })
		if !slices.Equal(own, wantTables) {
			t.Errorf("%s: its own tables are %v, want %v", service.Name(), own, wantTables)
		}
		for _, op := range answer.Operations {
			if op.BuiltIn == (op.Name == "TAKE" || op.Name == "TXN") {
				t.Errorf("%s: built_in of %s is %t", service.Name(), op.Name, op.BuiltIn)
			}
		}
		if !strings.Contains(answer.Error, "there are POST /take, ") {
			t.Errorf("%s: its own operation is not the first in %s", service.Name(), answer.Error)
		}
	}
}
