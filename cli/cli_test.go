package cli_test

import (
	"bytes"
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/cli"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/calls/callargs"
	"github.com/quorate/quorate/internal/calls/entry"
	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/internal/types/args"
	"github.com/quorate/quorate/kv"
	"github.com/quorate/quorate/values"
)

func TestOperation_ArgumentsOfKV(t *testing.T) {
	testkit.Sequential(t)
	text, number := values.Bytes[string], values.Int
	deletion := callargs.Txn{Then: []args.Call{{Name: "DELETE", Args: [][]byte{[]byte("a")}}}}

	for _, c := range []struct {
		in   string
		args []string
		want any
	}{
		{"", []string{"put", "color", "green"}, kv.Put{Key: "color", Value: text("green")}},
		{"", []string{"put", "7", "7"}, kv.Put{Key: "7", Value: number(7)}},
		{"", []string{"put", "k", "9223372036854775807"}, kv.Put{Key: "k", Value: number(9223372036854775807)}},
		{"", []string{"put", "k", "-9223372036854775808"}, kv.Put{Key: "k", Value: number(-9223372036854775808)}},
		{"", []string{"put", "k", "9223372036854775808"}, kv.Put{Key: "k", Value: text("9223372036854775808")}},
		{"", []string{"put", "k", "007"}, kv.Put{Key: "k", Value: text("007")}},
		{"", []string{"put", "k", "-0"}, kv.Put{Key: "k", Value: text("-0")}},
		{"", []string{"put", "k", "+1"}, kv.Put{Key: "k", Value: text("+1")}},
		{"", []string{"put", "k", ""}, kv.Put{Key: "k", Value: text("")}},
		{"piped", []string{"put", "k", "--stdin"}, kv.Put{Key: "k", Value: text("piped")}},
		{"42", []string{"put", "k", "--stdin"}, kv.Put{Key: "k", Value: number(42)}},
		{"42\n", []string{"put", "k", "--stdin"}, kv.Put{Key: "k", Value: text("42\n")}},
		{"", []string{"put", "k", "@ann"}, kv.Put{Key: "k", Value: text("@ann")}},
		{"\x00<&>\u2028", []string{"put", "k", "--stdin"}, kv.Put{Key: "k", Value: text("\x00<&>\u2028")}},
		{"", []string{"put", "-", "v"}, kv.Put{Key: "-", Value: text("v")}},
		{"", []string{"put", "\xff", "v"}, kv.Put{Key: "\xff", Value: text("v")}},
		{"", []string{"put", "k", "v", "--ttl", "1.5s", "--nx"}, kv.Put{Key: "k", Value: text("v"), TTL: new(int64(1500)), NX: new(true)}},
		{"", []string{"put", "k", "v", "--xx"}, kv.Put{Key: "k", Value: text("v"), XX: new(true)}},
		{"", []string{"put", "k", "7", "--string", "--keepttl"}, kv.Put{Key: "k", Value: text("7"), KeepTTL: new(true)}},
		{"", []string{"getput", "\xff", "7", "--string", "--ttl=1s"}, kv.GetPut{Key: "\xff", Value: text("7"), TTL: new(int64(1000))}},
		{"", []string{"cas", "k", "8", "--expect", "7", "--string"}, kv.Cas{Key: "k", Value: text("8"), Expect: new(text("7"))}},
		{"", []string{"cas", "k", "8", "--string", "--ttl", "1s"}, kv.Cas{Key: "k", Value: text("8"), TTL: new(int64(1000))}},
		{"", []string{"cas", "k", "8", "--expect", `"7"`, "--json", "--keepttl"}, kv.Cas{Key: "k", Value: number(8), Expect: new(text("7")), KeepTTL: new(true)}},
		{"", []string{"mput", "a", `"1"`, "2", "2", "--json"}, kv.MPut{Pairs: []quorate.Value{text("a"), text("1"), text("2"), number(2)}}},
		{`{"value":"7","revision":3}` + "\n", []string{"put", "k", "--stdin", "--json"}, kv.Put{Key: "k", Value: text("7")}},
		{`{"value":7,"revision":3,"more":1}` + "\r\n", []string{"put", "k", "--stdin", "--json"}, kv.Put{Key: "k", Value: number(7)}},
		{`{"base64":"/w=="}`, []string{"put", "k", "--stdin", "--json"}, kv.Put{Key: "k", Value: text("\xff")}},
		{"piped", []string{"put", "a+20+2B+FF", "--value", "+2D", "--escaped"}, kv.Put{Key: "a +\xff", Value: text("-")}},
		{"", []string{"put", "k", "+40ann", "--string", "--escaped"}, kv.Put{Key: "k", Value: text("@ann")}},
		{"", []string{"get", "color"}, kv.Get{Key: "color"}},
		{"", []string{"get", "-5"}, kv.Get{Key: "-5"}},
		{"", []string{"delete", "color"}, kv.Delete{Key: "color"}},
		{"", []string{"mdelete", "a", "-5", "c"}, kv.MDelete{Keys: []kv.Key{"a", "-5", "c"}}},
		{"", []string{"inc", "hits"}, kv.Inc{Key: "hits", By: new(int64(1))}},
		{"", []string{"inc", "hits", "5"}, kv.Inc{Key: "hits", By: new(int64(5))}},
		{"", []string{"inc", "hits", "-5"}, kv.Inc{Key: "hits", By: new(int64(-5))}},
		{"", []string{"inc", "--", "hits", "-5"}, kv.Inc{Key: "hits", By: new(int64(-5))}},
		{"", []string{"inc", "hits", "-5", "-o", "json", "--timeout", "3s"}, kv.Inc{Key: "hits", By: new(int64(-5))}},
		{"", []string{"cas", "k", "2", "1"}, kv.Cas{Key: "k", Value: number(2), Expect: new(number(1))}},
		{"", []string{"cas", "k", "-2", "--expect", "-1"}, kv.Cas{Key: "k", Value: number(-2), Expect: new(number(-1))}},
		{"", []string{"cas", "k", "2"}, kv.Cas{Key: "k", Value: number(2)}},
		{"", []string{"mget", "a", "-5"}, kv.MGet{Keys: []kv.Key{"a", "-5"}}},
		{"p", []string{"mput", "a", "1", "7", "--stdin"}, kv.MPut{Pairs: []quorate.Value{text("a"), number(1), number(7), text("p")}}},
		{"", []string{"mput", "a", "1", "--nx"}, kv.MPut{NX: new(true), Pairs: []quorate.Value{text("a"), number(1)}}},
		{"", []string{"expire", "k", "90s"}, kv.Expire{Key: "k", TTL: new(int64(90_000))}},
		{"", []string{"ttl", "k"}, kv.TTL{Key: "k"}},
		{"", []string{"persist", "k"}, kv.Persist{Key: "k"}},
		{"", []string{"call-version", "k"}, kv.Version{Key: "k"}},
		{"", []string{"txn", `{"then":[{"delete":{"key":"a"}}]}`}, deletion},
		{`{"then":[{"delete":{"key":"a"}}]}`, []string{"txn", "-"}, deletion},
		{"", []string{"append", "k", "-5"}, kv.Append{Key: "k", Value: number(-5)}},
		{"", []string{"range", "k", "0", "-1"}, kv.Range{Key: "k", Start: 0, End: -1}},
	} {
		t.Run(strings.Join(c.args, " "), func(t *testing.T) {
			node := &fake{reply: done}
			got := run(t, c.in, append(c.args[:1:1], append([]string{"--addr", mustServe(t, node)}, c.args[1:]...)...)...)
			if got.exit != 0 {
				t.Fatalf("exit %d: %s", got.exit, got.log)
			}
			if sent := node.last(t); !sameCall(t, kv.Service, sent, c.want) {
				t.Errorf("sent %s %+v, want %+v", sent.Name, argsOf(kv.Service, sent), c.want)
			}
		})
	}
}

func TestAddr_URL(t *testing.T) {
	node := &fake{reply: done}
	if got := run(t, "", "inc", "hits", "--addr", "redis://"+mustServe(t, node)+"/", "--id", "call-1"); got.exit != 0 {
		t.Fatalf("exit %d: %s", got.exit, got.log)
	}
	if id := node.last(t).ID; id != "call-1" {
		t.Errorf("the id is %q", id)
	}
}

func TestStale_AgeInJSON(t *testing.T) {
	node := &fake{reply: quorate.Reply{Value: values.Bytes("green"), Revision: 17, Age: 12*time.Millisecond + 300}}
	addr := mustServe(t, node)
	const answer = `{"value":"green","revision":17,"age":"12ms"}` + "\n"
	for form, want := range map[string]string{"json": answer, "table": "green\n", "raw": "green"} {
		got := run(t, "", "get", "color", "--addr", addr, "--stale", "500ms", "-o", form)
		if read := node.last(t).StaleMax; got.exit != 0 || got.out != want || read != time.Duration(500*time.Millisecond) {
			t.Errorf("%s: exit %d, output %q, errors %q, asked for %v", form, got.exit, got.out, got.log, time.Duration(read))
		}
	}
	got := run(t, "", "get", "color", "--addr", addr, "-o", "json")
	if read := node.last(t).StaleMax; got.exit != 0 || read != 0 || strings.Contains(got.out, "age") {
		t.Errorf("without --stale: exit %d, asked for %v, output %q", got.exit, time.Duration(read), got.out)
	}
}

func TestOutput_Formats(t *testing.T) {
	big, text := values.Int(9007199254740993), values.Bytes("a<b\n")
	for _, c := range []struct {
		value      quorate.Value
		form, want string
	}{
		{big, "table", "9007199254740993\n"},
		{big, "json", `{"value":9007199254740993,"revision":17}` + "\n"},
		{big, "raw", "9007199254740993"},
		{text, "table", "a<b\n\n"},
		{text, "raw", "a<b\n"},
		{text, "json", `{"value":"a<b\n","revision":17}` + "\n"},
		{values.Bytes("\xff\x00"), "table", `{"base64":"/wA="}` + "\n"},
		{values.Bytes("\xff\x00"), "json", `{"value":{"base64":"/wA="},"revision":17}` + "\n"},
		{values.Bytes("\xff\x00"), "raw", "\xff\x00"},
		{values.Bool(true), "table", "true\n"},
		{values.Bool(false), "raw", "false"},
		{quorate.Value{}, "table", "\n"},
		{quorate.Value{}, "raw", ""},
		{quorate.Value{}, "json", `{"value":null,"revision":17}` + "\n"},
		{values.List(values.Int(1), values.Bytes("a")), "table", "1\na\n"},
		{values.List(values.Int(1), values.Bytes("a")), "raw", "1\na\n"},
	} {
		t.Run(c.form+" "+c.value.String(), func(t *testing.T) {
			node := mustServe(t, &fake{reply: quorate.Reply{Value: c.value, Revision: 17}})
			got := run(t, "", "get", "k", "--addr", node, "-o", c.form)
			if got.exit != 0 || got.out != c.want || got.log != "" {
				t.Errorf("exit %d, output %q, errors %q, want output %q", got.exit, got.out, got.log, c.want)
			}
		})
	}
}

// conflict is the reply of a command that found something else.
func conflict(there quorate.Value) quorate.Reply {
	return quorate.Reply{Revision: 17, Err: &quorate.Error{Code: quorate.CodeConflict, Message: "not as expected", Value: there}}
}

func TestExitCode_ErrorOfNode(t *testing.T) {
	const sure, unsure = false, true
	const again = "; it may have been applied: repeat the command with --id x, under which it takes effect once"
	for _, c := range []struct {
		verb  string
		reply quorate.Reply
		exit  int
		log   string
	}{
		{"get", refusing(quorate.CodeNotFound, sure, `key "k" does not exist`), 3, `key "k" does not exist`},
		{"put", conflict(values.Bytes("blue")), 6, `not as expected: it is "blue"`},
		{"put", conflict(quorate.Value{}), 6, `not as expected`},
		{"put", refusing(quorate.CodeWrongType, sure, "holds a string"), 1, `holds a string`},
		{"put", refusing(quorate.CodeOverflow, sure, "does not fit"), 1, `does not fit`},
		{"put", refusing(quorate.CodeInvalid, sure, "the key is empty"), 2, `the key is empty`},
		{"put", refusing(quorate.CodeTooLarge, sure, "too large"), 2, `too large`},
		{"put", refusing(quorate.CodeUnavailable, sure, "no leader"), 4, `no leader`},
		{"put", refusing(quorate.CodeOverloaded, sure, "the queue is full"), 4, `the queue is full`},
		{"put", refusing(quorate.CodeUnavailable, unsure, "no majority"), 4, "no majority" + again},
		{"put", refusing(quorate.CodeUnavailable, unsure, "it is not known whether the call was applied: no majority"), 4, "no majority" + again},
		{"put", refusing(quorate.CodeInternal, unsure, "the node is at fault"), 4, "the node is at fault" + again},
		{"put", refusing(quorate.CodeIDReused, sure, "the id was used for another call"), 1, `the id was used for another call`},
		{"get", refusing(quorate.CodeInternal, sure, "the node is at fault"), 1, `the node is at fault`},
		{"get", refusing(quorate.CodeUnavailable, unsure, "it is not known whether the call was applied: no leader"), 4, `no leader`},
		{"get", refusing(quorate.CodeTooStale, sure, "the copy is old"), 4, `the copy is old`},
		{"put", refusing("sold_out", sure, "two\nlines"), 1, `two; lines`},
	} {
		t.Run(c.verb+" "+c.log, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				args := []string{"put", "k", "v", "--id", "x"}
				if c.verb == "get" {
					args = []string{"get", "k"}
				}
				got := run(t, "", append(args, "--addr", mustServe(t, &fake{reply: c.reply}), "--timeout", "500ms")...)
				// With exit code 4 the call was retried, and the deadline may end an attempt in progress.
				matches := got.log == c.log+"\n" || c.exit == 4 && strings.Contains(got.log, c.log)
				if got.exit != c.exit || !matches || got.out != "" {
					t.Errorf("exit %d, output %q, errors %q, want exit %d and errors %q", got.exit, got.out, got.log, c.exit, c.log)
				}
			})
		})
	}
}

func TestOutput_ErrorsAsJSON(t *testing.T) {
	other := mustServe(t, &fake{reply: conflict(values.Int(9007199254740993))})
	missing := mustServe(t, &fake{reply: refusing(quorate.CodeNotFound, false, "nothing")})
	silent := nobody(t)
	for _, c := range []struct {
		args []string
		exit int
		want string
	}{
		{[]string{"cas", "k", "1", "--expect", "2", "--addr", other, "-o", "json"}, 6,
			`{"error":"not as expected","code":"conflict","outcome":"not_applied","value":9007199254740993}`},
		{[]string{"get", "k", "--addr", missing, "-o", "json"}, 3, `{"error":"nothing","code":"not_found"}`},
		{[]string{"inc", "k", "--addr", silent, "--output=json"}, 4,
			`{"error":"nothing answers at ` + silent + `: start a node with: cli.test dev","code":"unavailable","outcome":"not_applied"}`},
		{[]string{"inc", "k", "x", "-ojson"}, 2, `{"error":"argument value is \"x\", not an integer","code":"usage","field":"value"}`},
		{[]string{"get", "k", "--nonsense", "-o=json"}, 2,
			`{"error":"unknown flag: --nonsense; usage: cli.test get KEY [flags]","code":"usage"}`},
	} {
		got := run(t, "", c.args...)
		if got.exit != c.exit || got.log != c.want+"\n" || got.out != "" {
			t.Errorf("%s: exit %d, output %q, errors %q, want exit %d and errors %q", c.args, got.exit, got.out, got.log, c.exit, c.want)
		}
	}
}

func TestRun_InvalidCommandLine(t *testing.T) {
	testkit.Sequential(t)
	large := strings.Repeat("x", quorate.SizeLimitMax+1) // no node accepts it
	empty := mustWrite(t, "empty", "\n")
	for _, c := range []struct {
		in   string
		args []string
		want string
	}{
		{"", []string{"get"}, "KEY is missing; usage: cli.test get KEY"},
		{"", []string{"put", "k", "v", "1s", "1", "w"}, `unexpected argument "w"`},
		{"", []string{"put", "k", "v", "w"}, `argument ttl is "w", not a duration such as 1m30s`},
		{"", []string{"cas", "k"}, "VALUE is missing; usage: cli.test cas KEY VALUE [EXPECT] [flags]"},
		{"", []string{"status", "x"}, `unexpected argument "x"; usage: cli.test status [flags]`},
		{"", []string{"mput", "k", "v", "l"}, "pairs must alternate keys and values"},
		{"", []string{"txn", "nonsense"}, "not JSON"},
		{"", []string{"txn", `{"then":[{"take":{}}]}`}, "no operation"},
		{"", []string{"scan", "a", "b", "1", "d", "e", "f"}, `unexpected argument "b"`},
		{"", []string{"scan", "--limit", "-1"}, "a limit of -1 is not between"},
		{"", []string{"expire", "k", "soon"}, `argument ttl is "soon", not a duration such as 1m30s`},
		{"", []string{"expire", "k", "90"}, `argument ttl is "90", not a duration such as 1m30s`},
		{"", []string{"put", "k", "v", "--ttl", "-1s"}, "below 1 millisecond"},
		{"", []string{"get", "k", "-o", "xml"}, `--output is "xml": must be one of table, json, raw`},
		{"", []string{"get", "k", "--timeout", "soon"}, `--timeout is "soon": must be a duration such as 500ms or 5s`},
		{"", []string{"get", "k", "--stale", "0s"}, `--stale is "0s": must be a positive duration such as 500ms`},
		{"", []string{"get", "k", "--stale", "old"}, `--stale is "old": must be a positive duration such as 500ms`},
		{"", []string{"put", "k", "v", "--stale", "1s"}, "unknown flag: --stale"},
		{"", []string{"status", "--stale", "1s"}, "unknown flag: --stale"},
		{"", []string{"serve", "--snapshot-entries", "-1"}, `--snapshot-entries is "-1": must be a non-negative integer`},
		{"", []string{"get", "k", "--timeout", "0s"}, "--timeout is 0s: must be positive"},
		{"", []string{"get", "k", "--timeout", "-5"}, "--timeout"},
		{"", []string{"get", "k", "--addr", "somewhere"}, `address "somewhere": write it as host:port, such as 127.0.0.1:7301`},
		{"", []string{"get", "k", "--addr", "http://127.0.0.1:7300"}, "not http: give the Redis address of a node as host:port, such as 127.0.0.1:7301"},
		{"", []string{"get", "k", "--addr", "127.0.0.1:1/v1"}, "write it as host:port"},
		{"", []string{"get", "k", "--addr", "127.0.0.1:0"}, "the port must be from 1 to 65535"},
		{"", []string{"get", "k", "--addr", ""}, "--addr is empty"},
		{"", []string{"status", "--addr", "somewhere"}, `address "somewhere": write it as host:port`},
		{"", []string{"get", "k", "--password-file", empty}, "empty is empty"},
		{"", []string{"get", "k", "--tls-ca", empty}, "has no certificate"},
		{"", []string{"put", "k", "v", "--id", "a b"}, "printable ASCII"},
		{"", []string{"put", "k", "v", "--id", strings.Repeat("x", quorate.CallIDBytesMax+1)}, "over the limit"},
		{"", []string{"get", "k", "--id", "x"}, "unknown flag: --id"},
		{large + large, []string{"put", "k", "--stdin"}, "standard input has more than 16777216 bytes, the limit of one call"},
		{large[1:], []string{"put", "k", "--stdin"}, "arguments of 8388609 bytes are over the limit of 8388608"},
		{"v", []string{"cas", "k", "--stdin", "--stdin=expect"}, "only one argument can be read from standard input"},
		{"", []string{"inc", "k", "1.5"}, `argument value is "1.5", not an integer`},
		{"", []string{"-5"}, "-5"},
		{"", []string{"serve"}, "--data-dir is missing; it can also be set with QUORATE_DATA_DIR"},
		{"", []string{"serve", "--data-dir", "d", "--http", "127.0.0.1:1"}, "--peer is missing"},
		{"", []string{"serve", "--data-dir", "d", "--http", "nowhere", "--peer", "127.0.0.1:1"}, `address "nowhere"`},
		{"", []string{"serve", "--data-dir", "d", "--http", "127.0.0.1:1", "--resp", "nowhere", "--peer", "127.0.0.1:1"}, `--resp: address "nowhere": write it as host:port, such as 127.0.0.1:7301`},
		{"", []string{"dev", "--resp-password-file", empty}, "--resp-password-file: "},
		{"", []string{"dev", "--tls-cert", empty}, "--tls-cert and --tls-key must be set together"},
		{"", []string{"dev", "--peer-ca", empty}, "must be set together"},
		{"", []string{"dev", "--tls-also-plain"}, "needs --secret-file"},
		{"", []string{"dev", "--resp-max-clients", "0"}, "--resp-max-clients is 0"},
		{"", []string{"serve", "--data-dir", "d", "--http", "127.0.0.1:1", "--peer", "127.0.0.1:1", "--join", "a:1,b"}, `--join: address "b"`},
		{"", []string{"serve", "--data-dir", "d", "--http", "127.0.0.1:1", "--peer", ":7302", "--advertise", "0.0.0.0:7302"},
			`--advertise: address "0.0.0.0:7302": give the host name at which the other nodes reach this one`},
		{"", []string{"serve", "--data-dir", "d", "--http", "127.0.0.1:1", "--peer", ":7302", "--advertise", ":7302"}, "--advertise: address \":7302\": give the host name"},
		{"", []string{"serve", "--data-dir", "d", "--http", "127.0.0.1:1", "--peer", "n1:0"}, "--peer: address \"n1:0\": give a port"},
		{"", []string{"serve", "--data-dir", "d", "--http", "127.0.0.1:1", "--peer", "n1:1", "--join", "n1:1,[::]:1"}, `--join: address "[::]:1": give the host name`},
		{"", []string{"dev", "--advertise", "0.0.0.0:7302"}, "--advertise: address"},
		{"", []string{"dev", "--http", "10.0.0.1:7300"}, "secret > cluster.secret`, and start each node with `--secret-file cluster.secret`; or add --insecure"},
		{"", []string{"dev", "--resp", "[2620:fe::9]:7301"}, "--resp [2620:fe::9]:7301 is not on loopback"},
		{"", []string{"dev", "--peer", ":7302"}, "--peer :7302 is not on loopback"},
		{"", []string{"dev", "--advertise", "10.0.0.1:7302"}, "--advertise 10.0.0.1:7302 is not on loopback"},
		{"", []string{"dev", "--log-level", "loud"}, `--log-level is "loud": must be one of debug, info, warn, error`},
		{"", []string{"dev", "--snapshot-entries", "1"}, "unknown flag"},
	} {
		t.Run(strings.Join(c.args, " "), func(t *testing.T) {
			got := run(t, c.in, c.args...)
			if got.exit != 2 || !strings.Contains(got.log, c.want) || strings.Count(got.log, "\n") != 1 || got.out != "" {
				t.Errorf("exit %d, output %q, errors %q, want exit 2 and one line with %q", got.exit, got.out, got.log, c.want)
			}
		})
	}
}

func TestRun_UnknownCommand(t *testing.T) {
	for name, want := range map[string]string{
		"gt":       "there is no command \"gt\"\nDid you mean get?\n",
		"nonsense": "there is no command \"nonsense\"\nFor all commands: cli.test --help\n",
	} {
		if got := run(t, "", name); got.exit != 2 || got.log != want || got.out != "" {
			t.Errorf("exit %d, output %q, errors %q, want exit 2 and errors %q", got.exit, got.out, got.log, want)
		}
	}
}

func TestRun_CommandOfRedisOrEtcd_SuggestsOurs(t *testing.T) {
	for line, want := range map[string]string{
		"set k v": "put", "SET k -1": "put", "del k": "delete", "incr k": "inc", "keys": "scan", "hset h f v": "redis",
		"snapshot save f": "backup", "move-leader n1": "members make-leader",
	} {
		if got := runOf(t, builtIn, strings.Fields(line)...); got.exit != 2 || !strings.HasSuffix(got.log, "\nDid you mean "+want+"?\n") {
			t.Errorf("%s: %+v, want the suggestion %s", line, got, want)
		}
	}
	if got := runOf(t, tickets, "mset"); got.exit != 2 || strings.Contains(got.log, "put") {
		t.Errorf("a service without MPUT: %+v", got)
	}
}

func TestRun_Completion(t *testing.T) {
	for _, shell := range []string{"bash", "zsh", "fish", "powershell"} {
		if got := run(t, "", "completion", shell); got.exit != 0 || !strings.Contains(got.out, "cli.test") || got.log != "" {
			t.Errorf("%s: exit %d, output %.80q, errors %q", shell, got.exit, got.out, got.log)
		}
	}
	if got := run(t, "", "__complete", "ge"); got.exit != 0 || !strings.HasPrefix(got.out, "get\tReturn the value under a key, or ") {
		t.Errorf("exit %d, output %q", got.exit, got.out)
	}
}

func TestPut_LargestValue(t *testing.T) {
	testkit.Long(t)
	for _, text := range []string{"x", "\x00", "<", "\xff", "\"", "\u2028"} {
		node := &fake{reply: done}
		// A byte each for the key and what tells bytes from digits.
		value := strings.Repeat(text, (1<<20-2)/len(text))
		if got := run(t, value, "put", "k", "--stdin", "--addr", mustServe(t, node)); got.exit != 0 {
			t.Fatalf("%q: exit %d: %s", text, got.exit, got.log)
		}
		if got := node.last(t); !sameCall(t, kv.Service, got, kv.Put{Key: "k", Value: values.Bytes(value)}) {
			t.Errorf("a value of %q arrives as one of %d bytes", text, len(bridge.Raw(&got).Args[1]))
		}
	}
}

func TestRun_CommandsOfOtherService(t *testing.T) {
	tickets := quorate.Define("tickets", quorate.Write[kv.Inc]("INC", ""), quorate.Write[kv.Delete]("DELETE", ""))
	var out, log bytes.Buffer
	if exit := cli.Run(t.Context(), tickets, []string{"--help"}, strings.NewReader(""), &out, &log); exit != 0 {
		t.Fatalf("exit %d: %s", exit, log.String())
	}
	text := out.String()
	for verb, want := range map[string]bool{"inc": true, "delete": true, "txn": true, "put": false, "scan": false, "mget": false} {
		if strings.Contains(text, "  "+verb+" ") != want {
			t.Errorf("%s in the help of a service with INC and DELETE: want %v:\n%s", verb, want, text)
		}
	}
	for _, args := range [][]string{{"get", "k"}, {"delete", "k", "l"}} {
		if exit := cli.Run(t.Context(), tickets, args, strings.NewReader(""), &out, &log); exit != 2 {
			t.Errorf("%s without an operation for it: exit %d", args, exit)
		}
	}
}

func TestHelp_ExitCodes(t *testing.T) {
	got := run(t, "", "--help")
	want := "Exit codes: 0 ok, 1 failure, 2 usage, 3 not found, 4 unavailable or outcome\nunknown, 6 conflict."
	if got.exit != 0 || !strings.Contains(got.out, want) {
		t.Errorf("exit %d, help:\n%s", got.exit, got.out)
	}
}

func TestRun_Version(t *testing.T) {
	short := run(t, "", "--version")
	if short.exit != 0 || !strings.HasPrefix(short.out, "cli.test ") || strings.Count(short.out, "\n") != 1 {
		t.Errorf("--version: exit %d, output %q", short.exit, short.out)
	}
	long := run(t, "", "version")
	if long.exit != 0 || !strings.HasPrefix(long.out, strings.Replace(short.out, " version ", " ", 1)+"commit   ") || !strings.Contains(long.out, fmt.Sprintf(" entry=%d ", entry.Version)) {
		t.Errorf("version: exit %d, output %q", long.exit, long.out)
	}
}

func TestRun_StatedVersion(t *testing.T) {
	service := quorate.Define("app", quorate.ProgramVersion(""), quorate.Define("inner", quorate.ProgramVersion("v7.1")))
	for _, command := range []string{"--version", "version", "man"} {
		if got := runOf(t, service, command); got.exit != 0 || !strings.Contains(got.out, " v7.1") {
			t.Errorf("%s: exit %d, output %.200q", command, got.exit, got.out)
		}
	}
	for _, versions := range [][2]string{{"a\x1b[2J", ""}, {strings.Repeat("1", 65), ""}, {"v1", "v2"}} {
		func() {
			defer func() {
				if p := fmt.Sprint(recover()); !strings.Contains(p, "quorate.ProgramVersion") {
					t.Errorf("with the versions %q, Define panics with %s", versions, p)
				}
			}()
			quorate.Define("app", quorate.ProgramVersion(versions[0]), quorate.ProgramVersion(versions[1]))
		}()
	}
}

func TestRun_Interrupted(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	for _, args := range [][]string{{"get", "k"}, {"put", "k", "v"}, {"scan"}, {"status"}} {
		got := runUntil(ctx, t, "", append(args, "--addr", nobody(t))...)
		if got.exit != 1 || got.log != "interrupted\n" {
			t.Errorf("%s: exit %d, errors %q", args, got.exit, got.log)
		}
	}
}

func TestRun_PasswordInAnAddress_IsNotRepeated(t *testing.T) {
	for _, line := range []string{
		"get k --addr redis://ann:sesame@a:1", "get k --addr rediss://ann:sesame@a:1", "bench --proto http --addr http://ann:sesame@a:1", "backup verify s3://ann:sesame@a/b",
	} {
		if got := run(t, "", strings.Fields(line)...); got.exit == 0 || strings.Contains(got.log, "sesame") {
			t.Errorf("%s: exit %d, errors %s", line, got.exit, got.log)
		}
	}
}
