package httpapi_test

import (
	"bufio"
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/httpapi"
	"github.com/quorate/quorate/internal/test/inmem"
	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/kv"
)

// getBackup asks a server whose backups are made by a function, and returns the response.
func getBackup(t *testing.T, backup func(context.Context, io.Writer) error, headers ...string) (*httpapi.Server, net.Conn, *http.Response) {
	t.Helper()
	server := httpapi.New(httpapi.Config{Executor: inmem.New(kv.Service), Backup: backup})
	listener := testkit.NewPipeListener()
	testkit.Serve(t, server, listener)
	conn := listener.Dial(t)
	if _, err := io.WriteString(conn, "GET /v1/backup HTTP/1.1\r\nHost: localhost\r\n"+strings.Join(headers, "")+"\r\n"); err != nil {
		t.Fatal(err)
	}
	response, err := http.ReadResponse(bufio.NewReader(conn), nil)
	if err != nil {
		t.Fatal(err)
	}
	return server, conn, response
}

// A backup may take far longer than any call.
func TestBackup_Slow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, _, response := getBackup(t, func(ctx context.Context, w io.Writer) error {
			for range 60 {
				if _, err := io.WriteString(w, strings.Repeat("x", 10_000)); err != nil {
					return err
				}
				time.Sleep(time.Minute)
			}
			return ctx.Err()
		})
		if content, err := io.ReadAll(response.Body); len(content) != 600_000 || err != nil {
			t.Errorf("%d bytes arrived, and then %v", len(content), err)
		}
	})
}

// The command line gives up unless the response begins within its timeout.
func TestBackup_BeginsWithTheFirstWrite(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		_, _, response := getBackup(t, func(ctx context.Context, w io.Writer) error {
			_, first := io.WriteString(w, "first ")
			time.Sleep(time.Hour)
			_, second := io.WriteString(w, "second")
			return errors.Join(first, second, ctx.Err())
		})
		if waited := time.Since(began); waited > 0 {
			t.Errorf("the response began after %v", waited)
		}
		if content, err := io.ReadAll(response.Body); string(content) != "first second" || err != nil {
			t.Errorf("%q arrived, and then %v", content, err)
		}
	})
}

// The command line of v0.7.0 sends the header Quorate-Level-Max, which has no effect.
func TestBackup_IgnoresLevelOfTheCaller(t *testing.T) {
	for _, value := range []string{"", "1", "7", "0", "two"} {
		synctest.Test(t, func(t *testing.T) {
			_, _, response := getBackup(t, func(_ context.Context, w io.Writer) error {
				_, err := io.WriteString(w, "backup")
				return err
			}, "Quorate-Level-Max: "+value+"\r\n")
			if content, err := io.ReadAll(response.Body); string(content) != "backup" || err != nil {
				t.Errorf("%q: got %s and %v", value, content, err)
			}
		})
	}
}

func TestBackup_ClientStopsReading(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ended := make(chan error, 1)
		getBackup(t, func(_ context.Context, w io.Writer) (err error) {
			for err == nil {
				_, err = io.WriteString(w, strings.Repeat("x", 10_000))
			}
			ended <- err
			return err
		})
		began := time.Now()
		if err := <-ended; err == nil || time.Since(began) > 2*time.Minute {
			t.Errorf("after %v it ended with %v", time.Since(began), err)
		}
	})
}

func TestBackup_Fails(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, _, response := getBackup(t, func(context.Context, io.Writer) error {
			return quorate.Errorf(quorate.CodeOverloaded, "another one")
		})
		if content, _ := io.ReadAll(response.Body); response.StatusCode != http.StatusServiceUnavailable || !strings.Contains(string(content), "another one") {
			t.Errorf("%d %s", response.StatusCode, content)
		}
		_, _, response = getBackup(t, func(_ context.Context, w io.Writer) error {
			_, err := io.WriteString(w, strings.Repeat("x", 10_000))
			return errors.Join(err, errors.New("the disk fails"))
		})
		if content, err := io.ReadAll(response.Body); err == nil {
			t.Errorf("a response of %d bytes looks complete", len(content))
		}
	})
}

func TestServer_Shutdown_EndsBackups(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server, _, response := getBackup(t, func(ctx context.Context, w io.Writer) error {
			if _, err := io.WriteString(w, strings.Repeat("x", 10_000)); err != nil {
				return err
			}
			<-ctx.Done()
			return ctx.Err()
		})
		go func() { _, _ = io.Copy(io.Discard, response.Body) }()
		began := time.Now()
		if err := server.Shutdown(t.Context()); err != nil || time.Since(began) > time.Second {
			t.Errorf("after %v: %v", time.Since(began), err)
		}
	})
}
