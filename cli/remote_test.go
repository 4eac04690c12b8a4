package cli_test

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"net"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/auth"
	"github.com/quorate/quorate/internal/test/inmem"
	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/kv"
	"github.com/quorate/quorate/node"
	"github.com/quorate/quorate/respapi"
	"github.com/quorate/quorate/values"
)

func TestRead_NoAnswer(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		node := mustStart(t, &wire{executor: &fake{reply: done}, deed: always(hang)})
		got := run(t, "", "get", "k", "--addr", node.addr, "--timeout", "500ms")
		if got.exit != 4 || strings.Contains(got.log, "applied") || !strings.HasPrefix(got.log, node.addr+": ") {
			t.Errorf("exit %d, errors %q", got.exit, got.log)
		}
	})
}

func TestAddr_NothingListens(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		a, b := min(nobody(t), nobody(t)), nobody(t)
		a, b = min(a, b), max(a, b)
		for _, args := range [][]string{{"put", "k", "v"}, {"get", "k"}, {"scan"}, {"size"}, {"status"}} {
			began := time.Now()
			got := run(t, "", append(args, "--addr", a, "--addr", b, "--timeout", "10s")...)
			if want := "nothing answers at " + a + ", " + b + ": start a node with: cli.test dev\n"; got.exit != 4 || got.log != want {
				t.Errorf("%s: exit %d, errors %q, want %q", args, got.exit, got.log, want)
			}
			if took := time.Since(began); took > time.Second {
				t.Fatalf("%s: it took %v", args, took)
			}
		}
	})
}

func TestAddr_OneNodeAnswers(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		busy := mustServe(t, &fake{reply: notApplied})
		for _, addrs := range []string{busy + "," + nobody(t), nobody(t) + "," + busy} {
			if got := run(t, "", "put", "k", "v", "--addr", addrs, "--timeout", "1s"); got.exit != 4 || !strings.Contains(got.log, "no leader") {
				t.Errorf("exit %d, errors %q", got.exit, got.log)
			}
		}
	})
}

func TestAddr_NotANode(t *testing.T) {
	testkit.Long(t)
	web := httptest.NewServer(nil)
	t.Cleanup(web.Close)
	certified, ca := mustCertify(t)
	_, otherCA := mustCertify(t)
	secured := mustServe(t, &fake{reply: done}, func(c *respapi.Config) { c.TLS = certified })
	locked := mustServe(t, &fake{reply: done}, func(c *respapi.Config) { c.Users = auth.New(nil, auth.Config{Password: "sesame"}) })
	open := mustServe(t, &fake{reply: done})
	password, wrong := mustWrite(t, "password", "sesame\n"), mustWrite(t, "wrong", "sesam")
	greets := func(text string) string { return mustStart(t, &wire{greeting: text}).addr }

	for _, c := range []struct {
		name string
		addr string
		args []string
		exit int
		want string
	}{
		{"HTTP", web.Listener.Addr().String(), nil, 1, " speaks HTTP: give the Redis address of a node, such as 127.0.0.1:7301"},
		{"an alert of TLS", greets("\x15\x03\x01\x00\x02\x02\x46"), nil, 1, " uses TLS: add --tls-ca with the file of its certificates"},
		{"TLS", secured, nil, 1, " requires TLS: add --secret-file, or --tls-ca and a login"},
		{"TLS of another CA", secured, []string{"--tls-ca", otherCA}, 1, "x509: certificate signed by unknown authority"},
		{"no TLS", open, []string{"--tls-ca", ca}, 1, "omit --tls-ca and --secret-file if it does not use TLS"},
		{"a password", locked, nil, 1, " requires a password: add --password-file"},
		{"another password", locked, []string{"--password-file", wrong}, 1, " refuses the password in --password-file"},
		{"no password", open, []string{"--password-file", password}, 1, " has no password: omit --password-file"},
		{"Redis", greets("-ERR unknown command 'QUORATE', with args beginning with: \r\n"), nil, 1, " speaks the Redis protocol, but is not a node"},
		{"no host", "nowhere.invalid:7301", nil, 4, ": the host does not exist"},
		{"a mail server", greets("220 mail.example.org ESMTP\r\n"), nil, 1, ` answers "220 mail.example.org ESMTP": is it the Redis address of a node?`},
	} {
		for _, verb := range [][]string{{"put", "k", "v"}, {"get", "k"}, {"status"}} {
			t.Run(c.name+" "+verb[0], func(t *testing.T) {
				got := runWithoutRetries(t, append(append(verb, "--addr", c.addr), c.args...)...)
				if got.exit != c.exit || !strings.Contains(got.log, c.addr) || !strings.Contains(got.log, c.want) || strings.Count(got.log, "\n") != 1 {
					t.Errorf("exit %d, errors %q, want exit %d and %q", got.exit, got.log, c.exit, c.want)
				}
			})
		}
	}
}

func TestAddr_AllRequireTLS(t *testing.T) {
	certified, _ := mustCertify(t)
	secure := func(c *respapi.Config) { c.TLS = certified }
	addrs := mustServe(t, &fake{reply: done}, secure) + "," + mustServe(t, &fake{reply: done}, secure)
	got := runWithoutRetries(t, "put", "k", "v", "--addr", addrs)
	if got.exit != 1 || !strings.Contains(got.log, "requires TLS") {
		t.Errorf("exit %d, errors %q", got.exit, got.log)
	}
}

// A node that dies in the handshake, or a proxy without a node behind it, is an outage and no wrong configuration.
func TestAddr_BrokenHandshake(t *testing.T) {
	certified, ca := mustCertify(t)
	for _, flags := range [][]string{nil, {"--tls-ca", ca}} {
		inBubble(t, func(t *testing.T) {
			l := breaking{listen(t), time.Now().Add(1500 * time.Millisecond)}
			serveAt(t, l, &fake{reply: done}, func(c *respapi.Config) { c.TLS, c.AlsoPlain = certified, true })
			args := append([]string{"get", "k", "--addr", l.Addr().String(), "--timeout", "1s"}, flags...)
			began := time.Now()
			got := run(t, "", args...)
			if took := time.Since(began); got.exit != 4 || strings.Contains(got.log, "omit") || took < time.Second {
				t.Errorf("%s: after %v: exit %d, errors %q", flags, took, got.exit, got.log)
			}
			if got := run(t, "", append(args, "--timeout", "5s")...); got.exit != 0 {
				t.Errorf("%s: when the node is back: exit %d, errors %q", flags, got.exit, got.log)
			}
		})
	}
}

// breaking is a listener that closes each connection after its first byte, until some time.
type breaking struct {
	net.Listener
	until time.Time
}

func (b breaking) Accept() (net.Conn, error) {
	for {
		conn, err := b.Listener.Accept()
		if err != nil || !time.Now().Before(b.until) {
			return conn, err
		}
		_, _ = conn.Read(make([]byte, 1))
		_ = conn.Close()
	}
}

func TestAddr_Silent(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		addr := listen(t).Addr().String()
		for verb, want := range map[string]string{
			"get":    addr + " accepts the connection and does not answer\n",
			"delete": addr + " accepts the connection and does not answer\n",
		} {
			if got := run(t, "", verb, "k", "--addr", addr, "--timeout", "500ms"); got.exit != 4 || got.log != want {
				t.Errorf("%s: exit %d, errors %q, want %q", verb, got.exit, got.log, want)
			}
		}
		if got := run(t, "", "status", "--addr", addr, "--timeout", "500ms"); got.exit != 4 || !strings.Contains(got.log, "does not answer") {
			t.Errorf("status: exit %d, errors %q", got.exit, got.log)
		}
	})
}

func TestAddr_TooManyClients(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		crowded := mustStart(t, &wire{greeting: "-ERR max number of clients reached\r\n"})
		got := run(t, "", "put", "k", "v", "--addr", crowded.addr, "--timeout", "500ms")
		if got.exit != 4 || got.log != crowded.addr+" answers: ERR max number of clients reached\n" {
			t.Errorf("exit %d, errors %q", got.exit, got.log)
		}
	})
}

func TestPasswordAndTLS(t *testing.T) {
	config, ca := mustCertify(t)
	password := mustWrite(t, "password", "sesame\n")
	const status = `{"leader":"n1","members":[{"voter":true,"reached":true}]}`
	node := mustServe(t, &fake{reply: done}, func(c *respapi.Config) {
		c.TLS = &tls.Config{Certificates: config.Certificates, MinVersion: tls.VersionTLS13}
		c.Users = auth.New(nil, auth.Config{Password: "sesame"})
		c.Status = func(context.Context) any { return json.RawMessage(status) }
	})
	if got := run(t, "", "inc", "k", "--addr", node, "--tls-ca", ca, "--password-file", password); got.exit != 0 || got.out != "1\n" {
		t.Errorf("exit %d, output %q, errors %q", got.exit, got.out, got.log)
	}
	t.Setenv("QUORATE_TLS_CA", ca)
	t.Setenv("QUORATE_PASSWORD_FILE", password)
	if got := run(t, "", "status", "-o", "json", "--addr", node); got.exit != 0 || got.out != status+"\n" {
		t.Errorf("exit %d, output %q, errors %q", got.exit, got.out, got.log)
	}
}

// withStatus makes a node that sees itself so.
func withStatus(text string) func(*respapi.Config) {
	return func(c *respapi.Config) {
		c.Status = func(context.Context) any { return json.RawMessage(withConcerns(text)) }
	}
}

// withConcerns adds to a status what needs attention, as a node does. It leaves any other text as it is.
func withConcerns(text string) string {
	var status node.Status
	if json.Unmarshal([]byte(text), &status) != nil || status.Attention != nil {
		return text
	}
	concerns, _ := json.Marshal(status.Concerns()) // they consist of strings and times
	return strings.TrimSuffix(text, "}") + `,"attention":` + string(concerns) + "}"
}

func TestStatus_Output(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		const answer = `{"id":"n1","name":"oslo","cluster":"c1","service":"kv","peer":"127.0.0.1:1","role":"follower","term":3,
"leader":"n2","leader_peer":"127.0.0.1:2","applied_index":18446744073709551615,"commit_index":90,"last_index":91,
"first_index":1,"snapshot_index":0,"state_hash":"aa","level":2,"members":[
{"id":"n1","name":"oslo","peer":"127.0.0.1:1","voter":true,"reached":true,"role":"follower","term":3,"applied_index":18446744073709551615,"lag":0,"state_hash":"aa","level":2,"level_max":2},
{"id":"n2","name":"bern","peer":"127.0.0.1:22","voter":true,"reached":true,"role":"leader","term":3,"applied_index":90,"lag":1,"state_hash":"bb","level":2,"level_max":2},
{"id":"n3","name":"rome","peer":"127.0.0.1:3","voter":false,"reached":false,"lag":0,"error":"the node at 127.0.0.1:3 is not member n3 of this cluster"}]}`
		const want = `2 of 2 voters answer, bern leads, none may fail

node     oslo (n1) at 127.0.0.1:1, voter in term 3
cluster  c1, service kv, leader bern at 127.0.0.1:2
log      entries 1 to 91, committed 90, applied 18446744073709551615, snapshot at 0
upgrade  level 2, the highest that the members support

NAME  ID  ADDRESS       ROLE     LAG  CONTACT  TERM  APPLIED               HASH
bern  n2  127.0.0.1:22  leader   1    now      3     90                    bb
oslo  n1  127.0.0.1:1   voter    0    now      3     18446744073709551615  aa
rome  n3  127.0.0.1:3   learner  -    unknown  -     -                     -

warning  the node at 127.0.0.1:3 is not member n3 of this cluster
  next   Start it, or check the network. If it is permanently lost, add a new node and run COMMAND.
  see    docs/operate/troubleshooting.md#a-missing-member
`
		node := mustServe(t, &fake{reply: done}, withStatus(answer))
		if got := run(t, "", "status", "--addr", nobody(t)+","+node); got.exit != 0 || withoutCommand(got.out, "members remove n3") != want {
			t.Errorf("exit %d, errors %q, output:\n%s", got.exit, got.log, got.out)
		}
		compact := strings.ReplaceAll(withConcerns(answer), "\n", "")
		if got := run(t, "", "status", "--addr", node, "-o", "json"); got.exit != 0 || got.out != compact+"\n" {
			t.Errorf("exit %d, errors %q, JSON:\n%s", got.exit, got.log, got.out)
		}
		if got := run(t, "", "status", "--addr", node, "-o", "raw"); got.exit != 0 || got.out != compact {
			t.Errorf("exit %d, errors %q, raw:\n%s", got.exit, got.log, got.out)
		}
		for _, c := range []struct {
			members, leader, want string
		}{
			{``, "", "the cluster has not formed yet"},
			{`{"voter":true,"reached":true}`, "n1", "1 of 1 voters answer, n1 leads, none may fail"},
			{`{"voter":true,"reached":true},{"voter":true,"reached":true},{"voter":true,"reached":true}`, "n1", "3 of 3 voters answer, n1 leads, 1 more may fail"},
			{`{"voter":true,"reached":true},{"voter":true,"reached":true},{"voter":true}`, "n1", "2 of 3 voters answer, n1 leads, none may fail"},
			{`{"voter":true,"reached":true},{"voter":true,"reached":true},{"voter":true}`, "", "2 of 3 voters answer, there is no leader"},
			{`{"id":"n1","voter":true},{"voter":true,"reached":true},{"id":"n3","voter":true,"reached":true,"role":"leader","term":2}`, "n1", "2 of 3 voters answer, n3 leads, none may fail"},
			{`{"voter":true,"reached":true},{"voter":true},{"voter":true}`, "n1", "1 of 3 voters answer: there is no majority"},
		} {
			node := mustServe(t, &fake{reply: done}, withStatus(`{"leader":"`+c.leader+`","members":[`+c.members+`]}`))
			exit := 0
			if strings.Contains(c.want, "no majority") || c.members == "" {
				exit = 4
			}
			if got := run(t, "", "status", "--addr", node); got.exit != exit || !strings.HasPrefix(got.out, c.want+"\n\n") || got.log != "" {
				t.Errorf("%s: exit %d, errors %q, output:\n%s", c.want, got.exit, got.log, got.out)
			}
		}
		mute := mustServe(t, &fake{reply: done})
		if got := run(t, "", "status", "--addr", mute); got.exit != 4 || !strings.Contains(got.log, "does not report a status") {
			t.Errorf("exit %d, errors %q", got.exit, got.log)
		}
	})
}

func TestOutput_Rows(t *testing.T) {
	state := inmem.New(kv.Service)
	node := mustServe(t, state)
	mustRun := func(want string, args ...string) {
		t.Helper()
		if got := run(t, "", append(args, "--addr", node)...); got.exit != 0 || got.out != want {
			t.Errorf("%s: exit %d, output %q, errors %q, want %q", args, got.exit, got.out, got.log, want)
		}
	}
	mustRun("3\n", "mput", "a", "1", "b", "two", "c", "\xff")
	mustRun("1\n\ntwo\n{\"base64\":\"/w==\"}\n", "mget", "a", "nothing", "b", "c")
	mustRun(`{"value":[1,null],"revision":1}`+"\n", "mget", "a", "nothing", "-o", "json")
	mustRun("1\n\n", "mget", "a", "nothing", "-o", "raw")
	mustRun("true\n", "expire", "a", "90s")
	mustRun(`{"ttl":90000,"until":1000090000}`+"\n", "ttl", "a")
	mustRun(`{"ttl":null,"until":null}`+"\n", "ttl", "b")
	mustRun(`{"value":{"ttl":90000,"until":1000090000},"revision":2}`+"\n", "ttl", "a", "-o", "json")
	mustRun("true\n", "persist", "a")
	mustRun("false\n", "persist", "a")
	mustRun(`{"held":true,"results":[{"value":2},{"value":null}]}`+"\n", "txn", `{"if":[{"get":{"key":"a"},"equals":1}],"then":[{"inc":{"key":"a"}},{"getput":{"key":"d","value":1}}]}`)
	mustRun("3\n", "append", "b", "", "-o", "table")
	mustRun("2\n", "mdelete", "c", "d", "nothing")
}

func TestScan_Pages(t *testing.T) {
	testkit.Long(t)
	state := inmem.New(kv.Service)
	node := mustServe(t, state)
	var pairs []quorate.Value
	var all, lines strings.Builder
	for i := range 2500 {
		key := fmt.Sprintf("k/%04d", i)
		pairs = append(pairs, values.Bytes(key), values.Int(int64(i)))
		fmt.Fprintln(&all, key)
		fmt.Fprintf(&lines, "%s\t%d\n", key, i)
	}
	pairs = append(pairs, values.Bytes("\xff"), values.Bytes("\xfe"))
	if _, err := quorate.Do(t.Context(), state, kv.MPut{Pairs: pairs}); err != nil {
		t.Fatal(err)
	}
	head := func(text string, n int) string {
		return strings.Join(strings.SplitAfter(text, "\n")[:n], "")
	}
	const odd = `{"base64":"/w=="}`
	for _, c := range []struct {
		args  []string
		want  string
		pages int
	}{
		{[]string{"scan"}, all.String() + odd + "\n", 26},
		{[]string{"scan", "k/"}, all.String(), 25},
		{[]string{"scan", "k/", "--values"}, lines.String(), 25},
		{[]string{"scan", "k/", "--limit", "2500"}, all.String(), 1},
		{[]string{"scan", "k/", "--limit", "1000"}, head(all.String(), 1000), 1},
		{[]string{"scan", "k/00", "--limit", "2", "--values"}, head(lines.String(), 2), 1},
		{[]string{"scan", "k/0000", "--limit", "1", "--versions"}, "k/0000\t1\n", 1},
		{[]string{"scan", "nothing"}, "", 1},
		{[]string{"scan", "\xff", "--values"}, odd + "\t" + `{"base64":"/g=="}` + "\n", 1},
		{[]string{"scan", "\xff", "--values", "-o", "raw"}, "\xff\t\xfe\n", 1},
		{[]string{"scan", "k/000", "--limit", "2", "-o", "json"}, `{"value":{"keys":["k/0000","k/0001"],"values":[],"next":"k/0001","more":true,"versions":[]},"revision":1}` + "\n", 1},
	} {
		before := len(state.Calls)
		got := run(t, "", append(c.args, "--addr", node)...)
		if got.exit != 0 || got.out != c.want {
			t.Errorf("%s: exit %d, errors %q, output of %d bytes:\n%.300s", c.args, got.exit, got.log, len(got.out), got.out)
		}
		if pages := len(state.Calls) - before; pages != c.pages {
			t.Errorf("%s: %d pages, want %d", c.args, pages, c.pages)
		}
	}
	if got := run(t, "", "scan", "-o", "json", "--stale", "1s", "--addr", node); strings.Count(got.out, `"age":"`) != 26 || strings.Count(got.out, "\n") != 26 {
		t.Errorf("exit %d, errors %q, output:\n%.300s", got.exit, got.log, got.out)
	}
}

func TestScan_LimitOverSeveralPages(t *testing.T) {
	state := inmem.New(kv.Service)
	pairs := []quorate.Value{values.Bytes("a!"), values.Int(1), values.Bytes("y!"), values.Int(2), values.Bytes("z!"), values.Int(3)}
	for i := range 10_000 { // more keys than one page reads
		pairs = append(pairs, values.Bytes(fmt.Sprintf("k%d", i)), values.Int(0))
	}
	if _, err := quorate.Do(t.Context(), state, kv.MPut{Pairs: pairs}); err != nil {
		t.Fatal(err)
	}
	before := len(state.Calls)
	got := run(t, "", "scan", "--pattern", "*!", "--limit", "2", "--addr", mustServe(t, state))
	if pages := len(state.Calls) - before; got.out != "a!\ny!\n" || pages != 2 {
		t.Errorf("exit %d, output %q from %d pages, errors %q", got.exit, got.out, pages, got.log)
	}
}

func TestScan_ServiceRepeatsAPage(t *testing.T) {
	page := values.Map(values.Bytes("keys"), values.List(values.Bytes("k")), values.Bytes("next"), values.Bytes("k"), values.Bytes("more"), values.Bool(true))
	if got := run(t, "", "scan", "--addr", mustServe(t, &fake{reply: quorate.Reply{Value: page}})); got.exit != 0 || got.out != "k\nk\n" {
		t.Errorf("exit %d, output %q, errors %q", got.exit, got.out, got.log)
	}
}

// clustered is an executor that says which cluster it is in.
type clustered struct {
	fake
	cluster string
}

// Cluster is what respapi asks an executor for.
func (c *clustered) Cluster() string { return c.cluster }

func TestAddr_TwoClusters(t *testing.T) {
	one, other := &clustered{fake{reply: done}, "c1"}, &clustered{fake{reply: done}, "c2"}
	addrs := mustServe(t, one) + "," + mustServe(t, other)
	for _, args := range [][]string{{"inc", "k"}, {"get", "k"}, {"scan"}, {"bench", "--proto", "resp"}, {"bench", "--proto", "go"}} {
		got := run(t, "", append(args, "--addr", addrs)...)
		if got.exit == 0 || !strings.Contains(got.log, "cluster c1") || !strings.Contains(got.log, "cluster c2") {
			t.Errorf("%v: exit %d, errors %q", args, got.exit, got.log)
		}
	}
	if n := len(one.seen()) + len(other.seen()); n != 0 {
		t.Errorf("%d calls were sent", n)
	}
}

func TestAddr_NodeWithoutCluster(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		node := mustServe(t, &clustered{fake{reply: done}, ""})
		got := run(t, "", "inc", "k", "--addr", node, "--timeout", "300ms")
		if got.exit != 4 || !strings.Contains(got.log, "has not joined a cluster yet") {
			t.Errorf("exit %d, errors %q", got.exit, got.log)
		}
	})
}

func TestAddr_SilentFirst_IsSkipped(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		b, _ := bubbleOf(t)
		b.network.Silence("127.0.0.1")
		live := mustServe(t, &fake{}, withStatus(`{"members":[{"name":"a","voter":true,"reached":true}]}`))
		for kind, first := range map[string]string{"drops": nobody(t), "accepts": listen(t).Addr().String()} {
			for _, command := range []string{"status", "members", "members remove b", "users", "upgrade finish", "backup -", "put k v"} {
				args := append(strings.Fields(command), "--timeout", "1m", "--addr")
				want := run(t, "", append(args, live)...)
				began := time.Now()
				got := run(t, "", append(args, first+","+live)...)
				if took := time.Since(began); took > 2*time.Second || got != want {
					t.Errorf("%s, first address %s: %+v after %v, want %+v", command, kind, got, took, want)
				}
			}
		}
	})
}
