//go:build long

package httpapi_test

import (
	"context"
	"fmt"
	"net/http"
	"os/exec"
	"testing"

	"github.com/quorate/quorate/httpapi"
	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/node"
)

// Stored(v0.6.0): the data has the cached replies to four requests: with and without a caller, and with and without a default.
func TestHandle_RetryAcrossTheUpgrade(t *testing.T) {
	dir, peer := t.TempDir(), testkit.FreeAddr(t)
	program := testkit.ReleaseNamed(t, "v0.6.0").Build(t, "testdata/handlers/main.go")
	if output, err := exec.Command(program, dir, peer).CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, output)
	}
	ctx := testkit.Context(t)
	n, err := node.Open(ctx, warehouse, node.Config{Dir: dir, Peer: peer, Alone: true})
	if err != nil {
		t.Fatal(err)
	}
	defer n.Close(context.Background())
	mux, routes := newRoutes(n)
	httpapi.Handle(routes, "POST /restock", func(_ *http.Request, r *Restock) (string, error) {
		r.Item = "a"
		return "ann", nil
	}, "Item")
	retry := func() {
		t.Helper()
		for i, body := range []string{`{"amount":1}`, `{}`, `{"amount":1}`, `{}`} {
			for _, key := range []string{`order-%d`, `"order-%d"`} {
				wantAnswer(t, mux, "POST /restock "+body, 200, fmt.Sprintf(`{"value":%d,`, i+1), "Quorate-Timeout: 60s", "Idempotency-Key: "+fmt.Sprintf(key, i))
			}
		}
	}
	retry()
	testkit.WaitFor(t, "the upgrade to finish", func() error { return n.FinishUpgrade(ctx) })
	retry()
	wantAnswer(t, mux, `POST /restock {"amount":2}`, 422, "id_reused", "Idempotency-Key: order-0")
	wantAnswer(t, mux, `POST /restock {}`, 200, `{"value":5,`, "Idempotency-Key: order-4")
}
