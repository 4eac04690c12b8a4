package cli_test

import (
	"flag"
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/cli"
	"github.com/quorate/quorate/kv"
	"github.com/quorate/quorate/lease"
	"github.com/quorate/quorate/values"
)

// purgeOrders is a write in pages.
type purgeOrders struct {
	Owner *string
	After *string
	Force *bool
}

func (purgeOrders) Apply(*quorate.Tx) (kv.Flushed, error) { return kv.Flushed{}, nil }

// listOrders is a query in pages whose result is only a list, and whose argument after is required, and so no cursor.
type listOrders struct {
	Owner string
	After int64
	Limit *int64
}

func (listOrders) Read(*quorate.View) ([]string, error) { return nil, nil }

// pageOrders returns a pointer to its page.
type pageOrders struct{ After *string }

func (pageOrders) Read(*quorate.View) (*quorate.Page[string, string], error) { return nil, nil }

// insertStep has an argument after that is no cursor.
type insertStep struct {
	Step, After string
	Port        *string
	Zone        *string
}

func (insertStep) Apply(*quorate.Tx) ([]string, error) { return nil, nil }

// pauseOrders has durations in several units.
type pauseOrders struct {
	Seconds int64          `unit:"s"`
	Millis  *int64         `unit:"ms"`
	Exact   *float64       `unit:"s"`
	Span    *time.Duration `unit:"ms"`
	Length  *int64         `unit:"m"`
}

func (pauseOrders) Apply(*quorate.Tx) (bool, error) { return true, nil }

var orders = quorate.Define("orders", kv.Service, lease.Service,
	quorate.Write[purgeOrders]("PURGE", ""), quorate.Read[listOrders]("LIST", ""), quorate.Read[pageOrders]("PAGE", ""),
	quorate.Write[insertStep]("INSERT", ""), quorate.Write[pauseOrders]("PAUSE", ""),
)

func TestMistakes_AreRefusedBeforeAnyCall(t *testing.T) {
	t.Setenv("ORDERS_TIMEOUT", "1m")
	const cursor = "a cursor is given with --after"
	for line, want := range map[string]any{ // a part of the error, or the call
		"flush cache:":             "use delete-prefix",
		"flush help":               cursor,
		"flush ''":                 cursor,
		"scan a b":                 cursor,
		"scan a 5":                 cursor,
		"scan a --after b 5":       cursor,
		"size a b":                 cursor,
		"delete-prefix a b":        cursor,
		"purge ann bob":            cursor,
		"list ann 7":               listOrders{Owner: "ann", After: 7},
		"page x":                   cursor,
		"list ann":                 "usage: cli.test list OWNER AFTER [LIMIT]",
		"flush --after k":          kv.Flush{After: new(kv.Key("k"))},
		"list ann --after 7":       listOrders{Owner: "ann", After: 7},
		"insert wash dry":          insertStep{Step: "wash", After: "dry"},
		"delete help":              "pass it with --key",
		"delete /?":                "pass it with --key",
		"mdelete help":             "pass it with --keys",
		"delete-prefix help":       "pass it with --prefix",
		"purge ''":                 "pass it with --owner",
		"purge --force false":      "--force=false",
		"purge false --force":      "--OPTION=false",
		"purge --force true":       "not the value of --force",
		"scan --values true":       "not the value of --values",
		"scan --values no":         "pass it with --prefix",
		"lock x --try true -- job": "put the whole command after --",
		"ORDERS_RESTORE_UNTIL=3 restore b --data-dir d":     "unset it, and use --until",
		"ORDERS_RESTORE_HISTORY=3 config check --restore b": "unset it, and use --restore-history",
		"rows count --addr a":                               "the commands of rows are: apply, delete, get, list",
		"rows list":                                         "The tables are: ",
		"put k v --until 2030-01-01":                        "give a time with a zone",
		"get help":                                          kv.Get{Key: "help"},
		"put help me":                                       kv.Put{Key: "help", Value: values.Bytes("me")},
		"delete --key help":                                 kv.Delete{Key: "help"},
		"purge ann --force":                                 purgeOrders{Owner: new("ann"), Force: new(true)},
		"purge --owner ''":                                  purgeOrders{Owner: new("")},
		"getex k 3600":                                      "not a duration",
		"pause 60":                                          "not a duration",
		"pause 1500ms":                                      "not a multiple of 1s",
		"pause 1s 500us":                                    "not a multiple of 1ms",
		"pause 1s --exact 2":                                "not a duration",
		"pause 1s --span 2":                                 "not a duration",
		"pause 1m 2s 1500ms 3s 4":                           pauseOrders{60, new(int64(2000)), new(1.5), new(3 * time.Second), new(int64(4))},
		"ORDERS_OWNER=ann purge":                            purgeOrders{},
		"ORDERS_STALE=1h get k":                             kv.Get{Key: "k"},
		"ORDERS_DB=3 get k":                                 kv.Get{Key: "k"},
		"ORDERS_PORT=80 insert a b":                         insertStep{Step: "a", After: "b"},
		"ORDERS_OWNER=ann purge bob":                        purgeOrders{Owner: new("bob")},
		"ORDERS_PORT=tcp://10.0.0.1:80 insert a b":          insertStep{Step: "a", After: "b"},
	} {
		t.Run(line, func(t *testing.T) {
			node := &fake{service: orders, reply: done}
			t.Setenv("ORDERS_ADDR", mustServe(t, node))
			var args []string
			for word := range strings.FieldsSeq(line) {
				if name, value, ok := strings.Cut(word, "="); ok {
					t.Setenv(name, value)
				} else {
					args = append(args, strings.Trim(word, "'"))
				}
			}
			got := runOf(t, orders, args...)
			if refusal, ok := want.(string); ok {
				if got.exit != 2 || !strings.Contains(strings.Replace(got.log, ".exe", "", 1), refusal) || len(node.seen()) > 0 {
					t.Errorf("%+v, %d calls; want exit 2, %q and no call", got, len(node.seen()), refusal)
				}
			} else if got.exit != 0 || got.log != "" || !sameCall(t, orders, node.last(t), want) {
				t.Errorf("%+v, want the call %+v", got, want)
			}
		})
	}
}

func TestMistakes_ExamplesAreNone(t *testing.T) {
	for name, want := range map[string]string{"list": " list owner 1\n", "pause": " pause 1s\n"} {
		if help := runOf(t, orders, name, "--help").out; !strings.Contains(help, want) {
			t.Errorf("the help lacks %q:\n%s", want, help)
		}
	}
}

// The variable of a program's own setting neither sets an argument of the same name, nor stops its operation.
func TestVariable_OfOwnSetting_LeavesArgumentAlone(t *testing.T) {
	node := &fake{service: orders, reply: done}
	t.Setenv("ORDERS_ADDR", mustServe(t, node))
	t.Setenv("ORDERS_TIMEOUT", "1m")
	t.Setenv("ORDERS_ZONE", "eu")
	settings := flag.NewFlagSet("", flag.ContinueOnError)
	settings.String("zone", "", "")
	var log strings.Builder
	exit := cli.Run(t.Context(), orders, []string{"insert", "a", "b"}, nil, &log, &log, append(networkOptions(t), cli.Flags(settings))...)
	if exit != 0 || !sameCall(t, orders, node.last(t), insertStep{Step: "a", After: "b"}) {
		t.Errorf("exit %d: %s", exit, &log)
	}
}

// An id belongs to one call, so the command cannot continue with the next batch.
func TestPages_WithID_FailIfMoreRemain(t *testing.T) {
	page, err := values.Of(kv.Flushed{Next: "k", More: true})
	must(t, err)
	node := &fake{reply: quorate.Reply{Value: page}}
	got := run(t, "", "flush", "--id", "once", "--addr", mustServe(t, node))
	if got.exit != 1 || !strings.Contains(got.log, "more batches remain") || len(node.seen()) != 1 {
		t.Errorf("%+v, %d calls", got, len(node.seen()))
	}
}
