//go:build long

package office_test

import (
	"context"
	"errors"
	"io"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/cli"
	"github.com/quorate/quorate/examples/guide/queue"
	"github.com/quorate/quorate/examples/guide/queue/office"
	"github.com/quorate/quorate/internal/sys/platform"
	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/node"
	"github.com/quorate/quorate/quoratetest"
	"github.com/quorate/quorate/server"
)

func TestServe(t *testing.T) {
	web, redis := testkit.Listen(t), testkit.Listen(t)
	testOffice(t, web.Addr().String(), redis.Addr().String(), func(ctx context.Context, config node.Config) error {
		return office.Serve(ctx, web, redis, config)
	})
}

// The commands find the routes under their prefix.
func TestRun(t *testing.T) {
	web, redis := testkit.Listen(t), testkit.FreeAddr(t)
	api := web.Addr().String() + "/api"
	testOffice(t, web.Addr().String(), redis, func(ctx context.Context, config node.Config) error {
		config.HTTP = api
		return office.Run(ctx, web, server.Config{Node: config, RESP: redis})
	})
	for _, args := range [][]string{{"members", "--addr", redis}, {"backup", "-", "--addr", redis}, {"health", "--http", api}} {
		var log strings.Builder
		if exit := cli.Run(t.Context(), queue.Service, append(args, "--timeout=1m"), nil, io.Discard, &log); exit != 0 {
			t.Errorf("%s: exit code %d: %s", args, exit, &log)
		}
	}
}

// testOffice runs the office until the test ends, and uses it.
func testOffice(t *testing.T, web, redis string, run func(context.Context, node.Config) error) {
	ctx, stop := context.WithCancel(t.Context())
	served := make(chan error, 1)
	go func() {
		served <- run(ctx, platform.With(node.Config{
			Dir: "data", Peer: testkit.FreeAddr(t), Alone: true, ElectionTimeout: 50 * time.Millisecond,
		}, platform.Platform{FS: vfs.NewMem()})) // on a busy disk, a call could exceed its five seconds
	}()
	t.Cleanup(func() {
		stop()
		if err := <-served; err != nil {
			t.Error(err)
		}
	})
	var log strings.Builder
	testkit.WaitFor(t, "the node to be ready", func() error {
		log.Reset()
		if cli.Run(t.Context(), queue.Service, []string{"health", "--http", web + "/api"}, nil, io.Discard, &log) != 0 {
			return errors.New(log.String())
		}
		return nil
	})
	base := "http://" + web
	for range 2 { // the second is a retry
		if got := mustPost(t, base+"/visa", "application/x-www-form-urlencoded", url.Values{"name": {"ann"}}.Encode()); got != "ticket 1\n" {
			t.Errorf("POST /visa: got %q", got)
		}
	}
	if got := mustPost(t, base+"/api/take", "application/json", `{"queue":"visa"}`); !strings.HasPrefix(got, `{"value":2,`) {
		t.Errorf("POST /api/take: got %s", got)
	}
	for range 2 { // the second is a retry
		called, err := office.CallNext(t.Context(), "desk-4/1", redis)
		if called.Ticket != 1 || called.Name != "ann" || err != nil {
			t.Errorf("first person: got %+v, %v", called, err)
		}
	}
	if called, err := office.CallNext(t.Context(), "desk-4/2", redis); called.Ticket != 2 || err != nil {
		t.Errorf("second person: got %+v, %v", called, err)
	}
	if called, err := office.CallNext(t.Context(), "desk-4/3", redis); called != (queue.Person{}) || err != nil {
		t.Errorf("empty queue: got %+v, %v", called, err)
	}
}

func TestTransfer_Atomic(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := quoratetest.NewCluster(t, queue.Service, 3)
		if _, err := quorate.Do(t.Context(), c, queue.Take{Queue: "visa", Name: "ann"}); err != nil {
			t.Fatal(err)
		}
		if number, err := office.Transfer(t.Context(), c.Follower(), "visa", "permit"); number != 1 || err != nil {
			t.Errorf("got ticket %d, %v, want 1", number, err)
		}
		if _, err := office.Transfer(t.Context(), c.Leader(), "visa", "permit"); quorate.CodeOf(err) != queue.Empty {
			t.Errorf("empty queue: got %v, want code %q", err, queue.Empty)
		}
		line, err := quorate.Ask(t.Context(), c, queue.Line{Queue: "permit"})
		if len(line) != 1 || line[0].Name != "ann" || err != nil {
			t.Errorf("got %v, %v, want ann", line, err)
		}
	})
}

// mustPost sends a request whose id is its URL.
func mustPost(t *testing.T, url, kind, body string) string {
	t.Helper()
	request, err := http.NewRequest(http.MethodPost, url, strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	request.Header.Set("Content-Type", kind)
	request.Header.Set("Idempotency-Key", url)
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}
