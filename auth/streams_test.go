package auth_test

import (
	"context"
	"io"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate/auth"
	"github.com/quorate/quorate/httpapi"
	"github.com/quorate/quorate/quoratetest"
)

// A stream, such as that of the dashboard, ends with its login, and a backup also with the right to make one.
func TestRevoke_EndsHTTPStreams(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := serve(t, quoratetest.NewCluster(t, service, 1).Leader().Node(), auth.Config{})
		stream := func(ctx context.Context) {
			select {
			case <-ctx.Done():
			case <-time.After(5 * time.Second):
			}
		}
		s.http = httpapi.New(httpapi.Config{
			Executor: s.node, Users: s.users,
			Routes: map[string]http.Handler{"GET /v1/events": http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { stream(r.Context()) })},
			Backup: func(ctx context.Context, _ io.Writer) error {
				stream(ctx)
				return nil
			},
		}).Handler()
		for _, c := range []struct {
			change, path string
			ends         bool
		}{
			{"DELUSER ann", "/v1/events", true},
			{"SETUSER ann off", "/v1/events", true},
			{"SETUSER ann resetpass", "/v1/events", true},
			{"SETUSER ann -@admin", "/v1/events", false},
			{"SETUSER ann -@admin", "/v1/backup", true},
			{"DELUSER ann", "/v1/backup", true},
			{"SETUSER bob on", "/v1/backup", false},
		} {
			ann := s.newUser("ann", "+@all")
			time.AfterFunc(1500*time.Millisecond, func() { s.acl(c.change) })
			began := time.Now()
			ann.request("GET " + c.path)
			if took := time.Since(began); took < 1500*time.Millisecond || (took < 3*time.Second) != c.ends {
				t.Errorf("%s lasts %v with %s after 1.5 s", c.path, took, c.change)
			}
		}
	})
}
