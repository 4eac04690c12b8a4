package cli_test

import (
	"cmp"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/kv"
	"github.com/quorate/quorate/values"
)

// Store has the fields of kv.Put without units, and one with the name of the flag --string.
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

var (
	// shop has a PUT of its own.
	shop = quorate.Define("shop", quorate.Write[Store]("PUT", ""))
	// stock has the PUT of the key-value service without its flag --string.
	stock = quorate.Define("stock", quorate.Write[kv.Put]("PUT", ""))
	// namesake only has the name of the built-in service.
	namesake = quorate.Define("kv", quorate.Write[promote]("EXPORT", ""), quorate.Write[Store]("PUT", ""))
)

// runLine runs words, of which those at the beginning that have a = set variables. The address of the node is the value
// ADDR of a variable, or else that of --addr. Standard input is 12.
func runLine(t *testing.T, service *quorate.Service, addr, line string) result {
	words := strings.Fields(strings.ReplaceAll(line, "=ADDR", "="+addr))
	for strings.Contains(words[0], "=") {
		name, value, _ := strings.Cut(words[0], "=")
		t.Setenv(name, value)
		words = words[1:]
	}
	if !strings.Contains(line, "=ADDR") {
		words = slices.Insert(words, 1, "--addr", addr)
	}
	return runService(t.Context(), t, service, "12", words...)
}

// Each command line makes the call that it says, or is refused before any call.
func TestCommandLines_MeanWhatTheySay(t *testing.T) {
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
		want    any    // the call
		refusal string // or a part of the error
	}{
		// Words with --string.
		{line: "cas --string k 2 1", want: kv.Cas{Key: "k", Value: text("2"), Expect: new(text("1"))}},
		{line: "put k @seven --string", want: kv.Put{Key: "k", Value: text("@seven")}},
		{line: "mput a @seven --string", want: kv.MPut{Pairs: []quorate.Value{text("a"), text("@seven")}}},
		{line: "put k --value @seven --string", want: kv.Put{Key: "k", Value: text("@seven")}},
		{line: "put k @seven --string --escaped", want: kv.Put{Key: "k", Value: text("@seven")}},
		{line: "put k @seven --string --keepttl", want: kv.Put{Key: "k", Value: text("@seven"), KeepTTL: yes}},
		{line: "put k @seven", want: kv.Put{Key: "k", Value: text("@seven")}},
		{line: "getput k @seven --string", want: kv.GetPut{Key: "k", Value: text("@seven")}},
		{line: "cas k @seven --expect @six --string", want: kv.Cas{Key: "k", Value: text("@seven"), Expect: new(text("@six"))}},
		{line: "mput --pairs k --pairs @seven --string", want: kv.MPut{Pairs: []quorate.Value{text("k"), text("@seven")}}},
		{line: "mput @seven 1 --string", want: kv.MPut{Pairs: []quorate.Value{text("@seven"), text("1")}}},
		{line: "mput - 1 --string --escaped", want: kv.MPut{Pairs: []quorate.Value{text("-"), text("1")}}},
		{line: "mput 1 --stdin --string --nx", want: kv.MPut{NX: yes, Pairs: []quorate.Value{text("1"), text("12")}}},
		{line: "put k -7 --string --ttl 1m --xx", want: kv.Put{Key: "k", Value: text("-7"), TTL: minute, XX: yes}},
		{line: "put - --stdin --string", want: kv.Put{Key: "-", Value: text("12")}},
		{line: "put k 7 --string=false", want: kv.Put{Key: "k", Value: number(7)}},
		{line: "put k 007 --string=false", want: kv.Put{Key: "k", Value: text("007")}},
		{line: "put k +7 --string=false", want: kv.Put{Key: "k", Value: text("+7")}},
		{line: "cas --string k 7", want: kv.Cas{Key: "k", Value: text("7")}},
		{line: "cas k 2 1", want: kv.Cas{Key: "k", Value: number(2), Expect: new(number(1))}},

		// Other words and flags.
		{line: "exec PUT k v", refusal: `"exec"`},
		{line: "cas --absent k 7", refusal: "--absent"},
		{line: "cas k 1 2 1s", refusal: `unexpected argument "1s"`},
		{line: "delete a b", want: kv.MDelete{Keys: []kv.Key{"a", "b"}}},
		{line: "delete a b --key c", refusal: "given twice"},
		{line: "inc k @seven", refusal: "@seven"},
		{line: "inc k -", refusal: "integer"},
		{line: "txn @txn", refusal: "JSON"},
		{line: "getex k --ttl 60000", refusal: "not a duration"},
		{line: "getput k v 60000", refusal: "not a duration"},
		{line: "copy a b true", refusal: `unexpected argument "true"`},
		{line: "copy a b 1", refusal: `unexpected argument "1"`},
		{line: "rename a b 1", refusal: `unexpected argument "1"`},
		{line: "getex k 1m 0 true", refusal: `unexpected argument "true"`},
		{line: "scan --limit 50000", want: kv.Scan{Limit: kv.ScanMax}},
		{service: shop, line: "put k v --ttl 1m", refusal: "integer"},
		{service: shop, line: "put k @seven --string s --ttl 5", want: Store{Key: "k", Value: text("@seven"), TTL: new(int64(5)), String: new("s")}},
		{service: stock, line: "put k 7 --string", refusal: "--string"},

		// Standard input.
		{line: "put k -", refusal: "replace it with --stdin; for a dash, write --value=-"},
		{line: "put k - --json", refusal: "--stdin"},
		{line: "put -- k -", refusal: "--stdin"},
		{line: "cas k 1 -", refusal: "replace it with --stdin=expect; for a dash, write --expect=-"},
		{line: "mput a - b 1", refusal: "write --pairs=-"},
		{line: "put k --value -", want: kv.Put{Key: "k", Value: text("-")}},
		{line: "cas k --value=- --expect -", want: kv.Cas{Key: "k", Value: text("-"), Expect: new(text("-"))}},
		{line: "put --stdin k", want: kv.Put{Key: "k", Value: number(12)}},
		{line: "put help --stdin 1m", want: kv.Put{Key: "help", Value: number(12), TTL: minute}},
		{line: "put --stdin=key -1", want: kv.Put{Key: "12", Value: number(-1)}},
		{line: "cas k 1 --stdin=expect", want: kv.Cas{Key: "k", Value: number(1), Expect: new(number(12))}},
		{line: "get --stdin", want: kv.Get{Key: "12"}},
		{line: "put k --value 1 --stdin", refusal: "given twice"},
		{line: "put k --stdin=nothing", refusal: "must name the flag of an argument"},

		// No variable sets an argument or an option.
		{line: "QUORATE_TTL=1m QUORATE_NX=1 QUORATE_STRING=1 QUORATE_STDIN=1 put k 7", want: kv.Put{Key: "k", Value: number(7)}},
		{line: "QUORATE_LIMIT=2 QUORATE_VALUES=1 scan --limit 1", want: kv.Scan{Limit: 1}},
		{service: shop, line: "SHOP_NX=1 put k 7", want: Store{Key: "k", Value: number(7)}},

		// A service that is only named kv.
		{service: namesake, line: "export gold", refusal: "call-export"},
		{service: namesake, line: "import -", refusal: `"import"`},
		{service: namesake, line: "QUORATE_ADDR=invalid put k v --timeout 1m", want: Store{Key: "k", Value: text("v")}},
	} {
		t.Run(c.line, func(t *testing.T) {
			service := cmp.Or(c.service, kv.Service)
			node := &fake{service: service, reply: done}
			got := runLine(t, service, mustServe(t, node), c.line)
			if c.want == nil {
				if got.exit != 2 || !strings.Contains(got.log, c.refusal) || len(node.seen()) > 0 {
					t.Errorf("exit %d, errors %q, %d calls; want exit 2, %q and no call", got.exit, got.log, len(node.seen()), c.refusal)
				}
				return
			}
			if got != (result{0, "1\n", ""}) {
				t.Fatalf("exit %d, output %q, errors %q", got.exit, got.out, got.log)
			}
			if sent := node.last(t); !sameCall(t, service, sent, c.want) {
				t.Errorf("sent %s %+v, want %+v", sent.Name, argsOf(service, sent), c.want)
			}
		})
	}
}

func TestTypeFlags_InvalidCommandLines(t *testing.T) {
	for line, want := range map[string]string{
		"put k v --string --nx --xx":            "nx and xx cannot be combined",
		"put k v --string --ttl soon":           `ttl is "soon"`,
		"put k 7 --string --json":               "either --string or --json",
		"put k seven --json":                    "must be an integer, a string in double quotes",
		"put k null --json":                     "must be an integer, a string in double quotes",
		"cas --string k --stdin --stdin=expect": "only one argument can be read from standard input",
	} {
		if got := runLine(t, kv.Service, nobody(t), line); got.exit != 2 || !strings.Contains(got.log, want) {
			t.Errorf("%s: exit %d, errors %q, want exit 2 and %q", line, got.exit, got.log, want)
		}
	}
}
