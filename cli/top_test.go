package cli_test

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"strings"
	"testing"

	"github.com/quorate/quorate/internal/test/testkit"
)

// runInBackground runs a command until the test ends.
func runInBackground(t *testing.T, args ...string) {
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan result, 1)
	go func() { ended <- runUntil(ctx, t, "", args...) }()
	t.Cleanup(func() {
		cancel()
		if got := <-ended; got.exit != 0 {
			t.Errorf("%s: exit %d, errors %s", args[0], got.exit, got.log)
		}
	})
}

// awaitPage waits until the answer to a request matches a pattern.
func awaitPage(t *testing.T, method, url, pattern string) {
	t.Helper()
	testkit.WaitFor(t, url, func() error {
		request, _ := http.NewRequest(method, url, nil)
		request.Close = true
		answer, err := http.DefaultClient.Do(request)
		if err != nil {
			return err
		}
		defer answer.Body.Close()
		body, err := io.ReadAll(answer.Body)
		if err == nil && !regexp.MustCompile(pattern).Match(body) {
			err = fmt.Errorf("the answer is %.300s", body)
		}
		return err
	})
}

func TestTop_ShowsTheDemo(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	page, resp := nobody(t), nobody(t)
	runInBackground(t, "demo", "--http", page, "--resp", resp)
	awaitPage(t, "POST", "http://"+page+"/v1/demo/kill/n4", `there is no node \\"n4\\"`)
	awaitPage(t, "POST", "http://"+page+"/v1/demo/kill/n3", `^\{\}`)
	screen := regexp.MustCompile(`^2 of 3 voters answer, n[12] leads, none may fail\n\nwarning  n3 .*does not answer.*\n  next .*\n(.+\n)*\n` +
		`NAME .*\n(n[12] .* now +\d+( +[\d.]+ .?B){3} .*\n){2}n3 .* - .*\n\n(.+\n)+\n` +
		`writes +[1-9]\d* /s  █\nreads .*\nfailed .*\np50 .* ms  █\np99 .* ms  █\n\n.* Started monitoring`)
	testkit.WaitFor(t, "top shows it", func() error {
		if got := run(t, "", "top", "-n", "1", "--addr", resp); got.exit != 0 || !screen.MatchString(got.out) {
			return fmt.Errorf("exit %d, errors %q, output:\n%s", got.exit, got.log, got.out)
		}
		return nil
	})
	awaitPage(t, "GET", "http://"+page+"/metrics", `quorate_members\{reached="true",role="voter"\} 2`)
	if got := run(t, "", "backup", "-", "--addr", resp, "--timeout", "1m"); got.exit != 0 {
		t.Errorf("backup: exit %d, errors %s", got.exit, got.log)
	}
}

func TestDev_MetricsAndProfiles(t *testing.T) {
	t.Parallel()
	public, resp, debug := nobody(t), nobody(t), nobody(t)
	runInBackground(t, "dev", "--data-dir", t.TempDir(), "--http", public, "--resp", resp, "--peer", nobody(t), "--debug-addr", debug)
	awaitPage(t, "GET", "http://"+public+"/readyz", `"ready":true`)
	if got := run(t, "", "inc", "hits", "--addr", resp, "--timeout", "1m"); got.exit != 0 {
		t.Fatal(got.log)
	}
	awaitPage(t, "GET", "http://"+public+"/metrics", `calls_total\{api="resp",operation="INC",outcome="ok"\} [1-9](?s:.*)connections\{api="http"\} [1-9]`)
	awaitPage(t, "GET", "http://"+debug+"/debug/pprof/goroutine?debug=1", `raftgroup`)
	awaitPage(t, "GET", "http://"+public+"/debug/pprof/goroutine", `there is no GET`)

	for _, args := range [][]string{{"dev", "--debug-addr", ":7303", "--data-dir", t.TempDir()}, {"demo", "--http", ":7300"}} {
		if got := run(t, "", args...); got.exit != 2 || !strings.Contains(got.log, "has no login") {
			t.Errorf("%s: exit %d, errors %s", args, got.exit, got.log)
		}
	}
}
