package httpapi_test

import (
	"context"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/httpapi"
	"github.com/quorate/quorate/quoratetest"
)

type parcelKey struct{ Tenant, Name string }

var (
	parcels  = quorate.NewTable[parcelKey, int]("parcels")
	shipping = quorate.Define("shipping", signing, parcels)
)

func tenantsParcels(r *http.Request) (string, []quorate.Bound[parcelKey], error) {
	tenant := r.Header.Get("Tenant")
	if tenant == "" {
		return "", nil, quorate.Errorf(quorate.CodeUnauthenticated, "who?")
	}
	return tenant, []quorate.Bound[parcelKey]{quorate.PrefixFields(parcelKey{Tenant: tenant}, 1)}, nil
}

func TestHandleWatch_ShowsOnlyTheRowsInItsBounds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := quoratetest.NewCluster(t, shipping, 1).Leader().Node()
		put := func(tenant, name string) {
			err := n.Update(t.Context(), func(tx *quorate.Tx) error {
				parcels.Put(tx, parcelKey{tenant, name}, 1)
				return nil
			})
			if err != nil {
				t.Error(err)
			}
		}
		mux, routes := newRoutes(n)
		httpapi.HandleWatch(routes, "GET /feed", parcels, quorate.FromNow, tenantsParcels)
		put("ann", "old")
		put("anna", "foreign")
		wantAnswer(t, mux, "GET /feed", 401, `{"error":"who?","code":"unauthenticated"}`)
		wantAnswer(t, mux, "GET /feed?after=0&follow=false", 200, `"rows":[{"key":{"tenant":"ann","name":"old"},"row":1}]}`, "Tenant: ann")
		wantAnswer(t, mux, "GET /feed?after=0&follow=false&access_token=t", 200, `"name":"old"`, "Tenant: ann")

		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
		defer cancel()
		go func() {
			time.Sleep(time.Second)
			put("anna", "foreign")
			put("ann", "new")
		}()
		r, w := httptest.NewRequestWithContext(ctx, http.MethodGet, "/feed", nil), httptest.NewRecorder()
		r.Header = http.Header{"Tenant": {"ann"}, "Accept": {"text/event-stream"}}
		mux.ServeHTTP(w, r)
		if got := w.Body.String(); !strings.Contains(got, `"name":"new"`) || strings.Contains(got, `"old"`) || strings.Contains(got, "foreign") {
			t.Errorf("a feed from now has\n%s", got)
		}
	})
}
