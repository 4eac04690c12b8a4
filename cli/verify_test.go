package cli_test

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate"
)

// verifying returns the Redis address of a cluster whose members answer a verification with these texts: an HTTP status
// and a body.
func verifying(t *testing.T, answers ...string) string {
	var members []string
	for i, answer := range answers {
		api := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.Method != http.MethodPost || r.URL.Path != "/v1/integrity/verify" {
				t.Errorf("the request is %s %s", r.Method, r.URL)
			}
			var status int
			_, _ = fmt.Sscan(answer, &status) // WriteHeader refuses 0
			w.WriteHeader(status)
			_, _ = io.WriteString(w, answer[len("200 "):])
		}))
		t.Cleanup(api.Close)
		members = append(members, fmt.Sprintf(`{"name":"n%d","reached":true,"http":%q}`, i+1, api.Listener.Addr()))
	}
	return mustServe(t, &fake{reply: done}, withStatus(`{"members":[`+strings.Join(members, ",")+`]}`))
}

func TestVerify_Results(t *testing.T) {
	const (
		sound   = `200 {"members":[{"name":"n2"},{"name":"n1"}],"comparison":{"index":7,"members":["n1","n2"]}}`
		damaged = `200 {"members":[{"name":"n1","found":["bad\u001b[2J"]}],"comparison":{"differences":[{"table":"k\nv","members":["n1"]}]}}`
		lacking = `404 {"error":"there is no POST","code":"unknown_operation"}`
	)
	for _, tt := range []struct {
		answers  []string
		output   string
		exit     int
		out, log string
	}{
		{[]string{sound}, "table", 0, "NAME  FILES\nn1    sound\nn2    sound\n\nthe contents of n1, n2 are equal, up to entry 7\n", ""},
		{[]string{lacking, `503 {}`, sound}, "json", 0, sound[4:] + "\n", ""},
		{[]string{`200 {"members":[{"name":"n1"}]}`}, "table", 0, "the cluster has one member", ""},
		{[]string{`200 {"members":[{"name":"n1"},{"name":"n2"}]}`}, "table", 0, "the only voter and its observers could not", ""},
		{[]string{damaged}, "table", 1, `damaged: bad\u001b[2J`, `table k\u000av differs from the majority on n1`},
		{[]string{damaged}, "json", 1, damaged[4:], `"code":"failed"`},
		{[]string{`200 {"members":[{"name":"n1","error":"it is down"}],"incomplete":"alone"}`}, "table", 1, "not verified: it is down", "not compared: alone"},
		{[]string{lacking, lacking}, "table", 1, "", "the HTTP API of n1, n2 does not serve a verification"},
		{[]string{`403 {"error":"it needs +@admin"}`, sound}, "table", 1, "", "+@admin"},
		{[]string{`503 {"error":"no leader"}`, lacking}, "table", 4, "", "no leader"},
		{[]string{`200 {}`}, "table", 1, "", "not a valid verification"},
	} {
		got := run(t, "", "verify", "--addr", verifying(t, tt.answers...), "-o", tt.output, "--timeout", "1m")
		if got.exit != tt.exit || !strings.Contains(got.out, tt.out) || !strings.Contains(got.log, tt.log) || strings.Contains(got.out+got.log, "\x1b") {
			t.Errorf("after %q: %+v, want exit code %d, %q and %q", tt.answers, got, tt.exit, tt.out, tt.log)
		}
	}
}

func TestVerify_HTTPAddrOfADamagedMember_AdvisesAnother(t *testing.T) {
	api := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(http.StatusServiceUnavailable)
		_, _ = io.WriteString(w, `{"error":"it is damaged"}`)
	}))
	defer api.Close()
	got := run(t, "", "verify", "--addr", verifying(t), "--http-addr", api.Listener.Addr().String(), "--timeout", "1m")
	if got.exit != 4 || !strings.Contains(got.log, "it is damaged; give --http-addr the address of a member that can serve") {
		t.Errorf("%+v", got)
	}
}

func TestVerify_YieldsToAnOperation(t *testing.T) {
	service := quorate.Define("shop", quorate.Write[promote]("VERIFY", "Verify a customer."))
	executor := &fake{service: service, reply: done}
	if r := runService(t.Context(), t, service, "", "verify", "gold", "--addr", mustServe(t, executor)); r.exit != 0 || executor.last(t).Name != "VERIFY" {
		t.Errorf("verify: %+v", r)
	}
	addr := verifying(t, `200 {"members":[{"name":"n1"}]}`)
	if r := runService(t.Context(), t, service, "", "quorate-verify", "--addr", addr, "--timeout", "1m"); r.exit != 0 || !strings.Contains(r.out, "sound") {
		t.Errorf("quorate-verify: %+v", r)
	}
}

func TestStatus_Integrity(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		ago := func(d time.Duration) string { return time.Now().Add(-d).UTC().Format(time.RFC3339) }
		status := fmt.Sprintf(`{"id":"1","leader":"1","integrity":{"verified":%[1]q},"members":[
{"id":"1","name":"n1","voter":true,"reached":true,"integrity":{"comparison":{"ended":%[1]q,"differences":[{"table":"k\nv","members":["n2"]}]},
 "repairs":[{"at":%[2]q,"damage":{"cause":"long ago"}},{"at":%[1]q,"method":"refilled","folder":"damaged-1","damage":{"cause":"rot"}}]}},
{"id":"2","name":"n2","voter":true,"reached":true,"integrity":{"damage":{"kind":"contents","found":%[1]q,"cause":"\u001b[2J","next":"wait"}}}]}`,
			ago(time.Hour), ago(8*24*time.Hour))
		addr := mustServe(t, &fake{reply: done}, withStatus(status))
		want := fmt.Sprintf("data     files verified at %[1]s, members differed at %[1]s\nrepair   n1 at %[1]s (refilled): rot; the damaged copy is in damaged-1\n\n", ago(time.Hour))
		const damage = `table k\u000av differs from the majority on n2`
		listed := fmt.Sprintf("critical n2 has had damage (contents) since %s\n  error  \\u001b[2J\n  next   wait\n  see    docs/operate/troubleshooting.md#a-damaged-node\n\ncritical %s\n", ago(time.Hour), damage)
		if got := run(t, "", "status", "--addr", addr); !strings.Contains(got.out, want) || !strings.Contains(got.out, listed) {
			t.Errorf("status prints\n%s\nwant\n%s\n%s", got.out, want, listed)
		}
		if got := run(t, "", "top", "--count", "1", "--addr", addr); !strings.Contains(got.out, damage) || strings.Contains(got.out, "\x1b") {
			t.Errorf("top prints\n%s", got.out)
		}
	})
}
