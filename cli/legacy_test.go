package cli_test

import (
	"cmp"
	"crypto/x509"
	"encoding/pem"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/calls/callargs"
	"github.com/quorate/quorate/internal/test/inmem"
	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/internal/types/args"
	"github.com/quorate/quorate/kv"
	"github.com/quorate/quorate/values"
)

// Store has the fields of kv.Put in release v0.1.0, without units, and one with the name of a hidden flag.
type Store struct {
	Key    string
	Value  quorate.Value
	TTL    *int64 `json:"ttl"`
	NX     *bool  `json:"nx"`
	XX     *bool  `json:"xx"`
	String *string
}

// Apply implements quorate.Command.
func (Store) Apply(*quorate.Tx) (bool, error) { return true, nil }

// Wait has a time.Duration as its argument and in its result.
type Wait struct{ For time.Duration }

// Read implements quorate.Query.
func (w Wait) Read(*quorate.View) ([]time.Duration, error) { return []time.Duration{w.For}, nil }

var (
	// shop has an operation for which release v0.1.0 had the command put of kv.
	shop = quorate.Define("shop", quorate.Write[Store]("PUT", ""), quorate.Read[Wait]("WAIT", ""))
	// runner has an operation with the name of a hidden command.
	runner = quorate.Define("runner", quorate.Write[Elsewhere]("EXEC", ""))
)

// runLine runs words, of which those at the beginning that have a = set variables.
func runLine(t *testing.T, service *quorate.Service, addr, line string) result {
	words := strings.Fields(line)
	for strings.Contains(words[0], "=") {
		name, value, _ := strings.Cut(words[0], "=")
		t.Setenv(name, value)
		words = words[1:]
	}
	return runService(t.Context(), t, service, "12", append(words, "--addr", addr)...)
}

func TestFirstRelease_CommandLines(t *testing.T) {
	testkit.Long(t)
	text, number := values.Bytes[string], values.Int
	t.Chdir(t.TempDir())
	for name, content := range map[string]string{"seven": "7", "txn": `{"then":[{"delete":{"key":"a"}}]}`} {
		if err := os.WriteFile(name, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	yes, minute := new(true), new(int64(60_000))
	for _, c := range []struct {
		service *quorate.Service // nil is kv
		line    string
		want    any
		warning string
	}{
		{line: "QUORATE_TTL=1m QUORATE_NX=true put k v", want: kv.Put{Key: "k", Value: text("v"), TTL: minute, NX: yes}},
		{line: "QUORATE_XX=1 QUORATE_NX=false put k v", want: kv.Put{Key: "k", Value: text("v"), XX: yes}},
		{line: "QUORATE_TTL=1h put k v --ttl 1m", want: kv.Put{Key: "k", Value: text("v"), TTL: minute}},
		{line: "QUORATE_NX=1 mput k v", want: kv.MPut{NX: yes, Pairs: []quorate.Value{text("k"), text("v")}}},
		{line: "QUORATE_LIMIT=2 QUORATE_VALUES=1 scan p", want: kv.Scan{Prefix: "p", Limit: 2, Values: true}},
		{line: "QUORATE_LIMIT=0 scan", want: kv.Scan{}},
		{line: "QUORATE_STRING=1 put k 7", want: kv.Put{Key: "k", Value: text("7")}},
		{line: "put k -7 --string --ttl 1m --xx", want: kv.Put{Key: "k", Value: text("-7"), TTL: minute, XX: yes}},
		{line: "put k - --string", want: kv.Put{Key: "k", Value: text("12")}},
		{line: "put k @seven --string", want: kv.Put{Key: "k", Value: text("7")}},
		{line: "mput 1 2 --string --nx", want: kv.MPut{NX: yes, Pairs: []quorate.Value{text("1"), text("2")}}},
		{line: "cas --absent k @seven", want: kv.Cas{Key: "k", Value: number(7)}},
		{line: "cas --absent --string k 7", want: kv.Cas{Key: "k", Value: text("7")}},
		{line: "cas --string k 1 2", want: kv.Cas{Key: "k", Value: text("2"), Expect: new(text("1"))}},
		{line: "QUORATE_ABSENT=1 cas k 7", want: kv.Cas{Key: "k", Value: number(7)}},
		{line: "delete a -5", want: kv.MDelete{Keys: []kv.Key{"a", "-5"}}},
		{line: "inc k @seven", want: kv.Inc{Key: "k", By: new(int64(7))}},
		{line: "inc k -", want: kv.Inc{Key: "k", By: new(int64(12))}},
		{line: "txn @txn", want: callargs.Txn{Then: []args.Call{{Name: "DELETE", Args: [][]byte{[]byte("a")}}}}},
		{line: "scan --limit 50000", want: kv.Scan{Limit: kv.ScanMax}},
		{line: "getex k --ttl 60000", want: kv.GetEx{Key: "k", TTL: minute}},
		{line: "getput k v 60000", want: kv.GetPut{Key: "k", Value: text("v"), TTL: minute}},
		{line: "copy a b true", want: kv.Copy{Key: "a", To: "b", Replace: yes}},
		{line: "exec version k", want: kv.Version{Key: "k"}},
		{line: "exec PUT k -1 60000", want: kv.Put{Key: "k", Value: number(-1), TTL: minute}},
		{line: "exec MPUT true k v", want: kv.MPut{NX: yes, Pairs: []quorate.Value{text("k"), text("v")}}},
		{service: tickets, line: "exec TAKE visa 2", want: Take{"visa", 2}},
		{service: shop, line: "SHOP_TTL=1m QUORATE_NX=1 put k v", want: Store{Key: "k", Value: text("v"), TTL: minute}},
		{service: shop, line: "exec wait 5", want: Wait{5}},

		// These have the meaning that release v0.2.0 gives them.
		{line: "cas k 2 1", want: kv.Cas{Key: "k", Value: number(2), Expect: new(number(1))}, warning: "cas KEY NEW --expect OLD"},
		{line: "QUORATE_STRING=1 QUORATE_ABSENT=1 cas k 2 1", want: kv.Cas{Key: "k", Value: text("2"), Expect: new(text("1"))}, warning: "--expect"},
		{line: "cas k 2 --expect 1", want: kv.Cas{Key: "k", Value: number(2), Expect: new(number(1))}},
		{line: "put k @seven", want: kv.Put{Key: "k", Value: text("@seven")}, warning: "stored the file"},
		{line: "mput @seven @ann", want: kv.MPut{Pairs: []quorate.Value{text("@seven"), text("@ann")}}},
		{line: "QUORATE_TTL=1h QUORATE_STRING=1 put k 7 1m", want: kv.Put{Key: "k", Value: number(7), TTL: minute}},
		{line: "QUORATE_TTL=1h put k v --keepttl", want: kv.Put{Key: "k", Value: text("v"), KeepTTL: yes}},
		{line: "QUORATE_TTL=soon put --key k --value v", want: kv.Put{Key: "k", Value: text("v")}},
		{line: "QUORATE_NX=1 put k v --xx", want: kv.Put{Key: "k", Value: text("v"), XX: yes}},
		{line: "QUORATE_TTL=1h QUORATE_NX=1 getput k v", want: kv.GetPut{Key: "k", Value: text("v")}},
		{line: "QUORATE_NX=1 expire k 1m", want: kv.Expire{Key: "k", TTL: minute}},
		{line: "QUORATE_LIMIT=2 scan --pattern a*", want: kv.Scan{Pattern: []byte("a*")}},
		{line: "QUORATE_LIMIT=2 size", want: kv.Size{}},
		{service: odd, line: "_1_ODD_SERVICE_LIMIT=2 scan p", want: Again{Prefix: "p"}},
		{service: shop, line: "SHOP_STRING=1 put k 7", want: Store{Key: "k", Value: number(7)}},
		{service: shop, line: "put k 7 --string s --ttl 5", want: Store{Key: "k", Value: number(7), TTL: new(int64(5)), String: new("s")}},
		{service: runner, line: "exec n", want: Elsewhere{"n"}},
	} {
		t.Run(c.line, func(t *testing.T) {
			service := cmp.Or(c.service, kv.Service)
			node := &fake{service: service, reply: done}
			got := runLine(t, service, mustServe(t, node), c.line)
			if got.exit != 0 || got.out != "1\n" || !strings.Contains(got.log, c.warning) || (got.log == "") != (c.warning == "") {
				t.Fatalf("exit %d, output %q, errors %q", got.exit, got.out, got.log)
			}
			if sent := node.last(t); !sameCall(t, service, sent, c.want) {
				t.Errorf("sent %s %+v, want %+v", sent.Name, argsOf(service, sent), c.want)
			}
		})
	}
}

func TestFirstRelease_InvalidCommandLines(t *testing.T) {
	for line, want := range map[string]string{
		"QUORATE_TTL=90 put k v":      `environment variable QUORATE_TTL is "90": must be a positive duration`,
		"QUORATE_NX=perhaps put k v":  `environment variable QUORATE_NX is "perhaps": must be true or false`,
		"QUORATE_LIMIT=-1 scan":       `environment variable QUORATE_LIMIT is "-1": must be a non-negative integer`,
		"put k v --string --nx --xx":  "nx and xx cannot be combined",
		"put k v --string --ttl soon": `--ttl is "soon"`,
		"put k @nowhere --string":     "nowhere",
		"cas --absent k 1 2":          "--absent is deprecated",
		"cas --absent k 1 --expect 2": "--absent is deprecated",
		"cas --string k 1 2 --ttl 1s": "write cas KEY NEW --expect OLD",
		"cas k 1 2 1s":                `unexpected argument "1s"`,
		"put k 7 --string --json":     "either --string or --json",
		"put k seven --json":          "must be an integer, a string in double quotes",
		"put k null --json":           "must be an integer, a string in double quotes",
		"cas --string k - -":          "only one argument can be read from standard input",
		"copy a b c":                  `unexpected argument "c"`,
		"copy a b true --replace":     `unexpected argument "true"`,
		"delete a b --key c":          "given twice",
		"exec":                        "NAME is missing",
		"exec nothing":                `service kv has no operation "nothing"`,
		"exec GET":                    "argument key is missing",
		"exec GET k --id 1":           "only a command has an --id",
		"exec DELETE k --stale 1s":    "only a query can be --stale",
		"exec INC k x --output=json":  `"field":"value"`,
	} {
		t.Run(line, func(t *testing.T) {
			if got := runLine(t, kv.Service, nobody(t), line); got.exit != 2 || !strings.Contains(got.log, want) {
				t.Errorf("exit %d, errors %q, want exit 2 and %q", got.exit, got.log, want)
			}
		})
	}
}

func TestFirstRelease_Output(t *testing.T) {
	addrs := map[*quorate.Service]string{kv.Service: mustServe(t, inmem.New(kv.Service)), shop: mustServe(t, inmem.New(shop))}
	const warning = `"warning":"cas KEY NEW OLD was cas KEY OLD NEW in release v0.1.0; the unambiguous form is cas KEY NEW --expect OLD"}` + "\n"
	for _, c := range []struct {
		service *quorate.Service
		line    string
		want    result
	}{
		{kv.Service, "put a 1 -o json", result{0, `{"value":1,"revision":1,"index":1}` + "\n", ""}},
		{kv.Service, "exec MGET a b", result{0, "[1,null]\n", ""}},
		{kv.Service, "exec MGET a b -o raw", result{0, "[1,null]", ""}},
		{kv.Service, "exec SCAN", result{0, `{"keys":["a"],"values":[],"next":"a","more":false,"versions":[]}` + "\n", ""}},
		{shop, "exec WAIT 5", result{0, "[5]\n", ""}},
		// Standard error is one JSON object.
		{kv.Service, "cas a 2 1 -o json", result{0, `{"value":2,"revision":2,"index":2}` + "\n", "{" + warning}},
		{kv.Service, "cas a 2 1 -o json", result{6, "",
			`{"error":"key \"a\" does not have the expected value","code":"conflict","outcome":"not_applied","value":2,` + warning}},
	} {
		if got := runLine(t, c.service, addrs[c.service], c.line); got != c.want {
			t.Errorf("%s: %+v, want %+v", c.line, got, c.want)
		}
	}
}

func TestFirstRelease_IsNotInHelp(t *testing.T) {
	for _, line := range []string{"--help", "man", "put --help", "cas --help", "serve --help", "__complete ex", "__complete cas --", "exek"} {
		got := run(t, "", strings.Fields(line)...)
		text := strings.ReplaceAll(got.out+got.log, `\-`, "-")
		for _, old := range []string{"exec ", "exec\t", "exec?", "--absent", "resp-cert", "RESP_CERT", "QUORATE_TTL", "eprecated"} {
			if text == "" || strings.Contains(text, old) {
				t.Errorf("%s shows %s:\n%s", line, old, text)
			}
		}
	}
}

func TestFirstRelease_CertificateVariables(t *testing.T) {
	config, cert := mustCertify(t)
	der, err := x509.MarshalPKCS8PrivateKey(config.Certificates[0].PrivateKey)
	if err != nil {
		t.Fatal(err)
	}
	key := mustWrite(t, "key.pem", string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der})))
	check := func(service *quorate.Service, more ...string) result {
		return runOf(t, service, append([]string{"config", "check", "--data-dir", "d", "--http", "127.0.0.1:1", "--peer", "127.0.0.1:2"}, more...)...)
	}
	t.Setenv("TICKETS_RESP_CERT", cert)
	if got := check(tickets); got.exit != 2 || !strings.Contains(got.log, "must be set together") {
		t.Errorf("without a key: %+v", got)
	}
	t.Setenv("TICKETS_RESP_KEY", key)
	if got := check(tickets); got.exit != 0 || !strings.Contains(got.out, " # $TICKETS_RESP_CERT\ntls-key: ") {
		t.Errorf("with both variables: %+v", got)
	}
	if got := check(kv.Service); got.exit != 0 || strings.Contains(got.out, "tls") {
		t.Errorf("with the variables of another program: %+v", got)
	}

	// Each current way to name a certificate wins.
	t.Setenv("TICKETS_RESP_CERT", "nowhere")
	for _, more := range [][]string{{"--tls-cert", cert}, {"--config", mustWrite(t, "c.yaml", "tls-cert: '"+cert+"'")}} {
		if got := check(tickets, more...); got.exit != 0 {
			t.Errorf("with %s: %+v", more[0], got)
		}
	}
	t.Setenv("TICKETS_TLS_CERT", cert)
	if got := check(tickets); got.exit != 0 {
		t.Errorf("with TICKETS_TLS_CERT: %+v", got)
	}
}
