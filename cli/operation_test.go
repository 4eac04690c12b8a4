package cli_test

import (
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/calls/callargs"
	"github.com/quorate/quorate/internal/test/inmem"
	"github.com/quorate/quorate/internal/types/args"
	"github.com/quorate/quorate/values"
)

// Take hands out tickets.
type Take struct {
	Queue string `doc:"which queue"`
	Count *int64 `default:"1" doc:"how many tickets"`
}

// Validate refuses to hand out nothing.
func (t Take) Validate() error {
	if *t.Count < 1 {
		return &quorate.Error{Code: quorate.CodeInvalid, Field: "count", Message: "the count must be over 0"}
	}
	return nil
}

var next = quorate.NewCounters[string]("next")

// Apply implements quorate.Command.
func (t Take) Apply(tx *quorate.Tx) (int64, error) {
	if t.Queue == "closed" {
		return 0, quorate.Errorf("sold_out", "there are no tickets for %s", t.Queue)
	}
	return next.Add(tx, t.Queue, *t.Count), nil
}

// Last is a query.
type Last struct{ Queue string }

// Read implements quorate.Query.
func (l Last) Read(view *quorate.View) (int64, error) {
	n, _ := next.Get(view, l.Queue)
	return n, nil
}

// tickets is a service as a user writes one.
var tickets = quorate.Define("tickets", next,
	quorate.Write[Take]("TAKE", "Hand out the next tickets of a queue. It prints the last of them."),
	quorate.Read[Last]("LAST", ""),
)

// Many has an argument of each form, some with names of other flags.
type Many struct {
	UserName string
	Yes      bool
	Small    int8
	Count    uint16
	Ratio    float64
	Any      quorate.Value
	Wait     time.Duration
	ID       *string `doc:"of the user, which is no call id"`
	Output   *string
	Maybe    *bool
	Raw      *[]byte        `default:"a \"b\" c"`
	After    *time.Duration `default:"90s"`
	Tag      []quorate.Value
}

// Apply implements quorate.Command.
func (m Many) Apply(*quorate.Tx) (bool, error) { return true, nil }

// Step is a part of an argument.
type Step struct {
	Name  string
	After *time.Duration `default:"1m"`
}

// Plan has arguments with parts.
type Plan struct {
	At    time.Time
	Steps []Step
}

// Apply implements quorate.Command.
func (Plan) Apply(*quorate.Tx) (bool, error) { return true, nil }

// Nothing has no arguments.
type Nothing struct{}

// Apply implements quorate.Command.
func (Nothing) Apply(*quorate.Tx) (quorate.Value, error) { return quorate.Value{}, nil }

// Elsewhere is an operation with the name of one of kv.
type Elsewhere struct{ Name string }

// Apply implements quorate.Command.
func (Elsewhere) Apply(*quorate.Tx) (string, error) { return "", nil }

// Again is the same.
type Again struct {
	Prefix string
	Limit  *int64
}

// Read implements quorate.Query.
func (Again) Read(*quorate.View) (string, error) { return "", nil }

// Status has the name of a command of the program.
type Status struct{ Of string }

// Read implements quorate.Query.
func (Status) Read(*quorate.View) (string, error) { return "", nil }

// odd is a service with names that mean something else to the program.
var odd = quorate.Define("1 odd-service",
	quorate.Write[Many]("MANY", ""),
	quorate.Write[Plan]("PLAN", ""),
	quorate.Write[Nothing]("DO_NOTHING.NOW", ""),
	quorate.Write[Elsewhere]("PUT", ""),
	quorate.Read[Again]("SCAN", ""),
	quorate.Read[Status]("STATUS", ""),
)

func runOf(t *testing.T, service *quorate.Service, args ...string) result {
	t.Helper()
	return runService(t.Context(), t, service, "", args...)
}

func TestOperation_WordsAndFlags(t *testing.T) {
	many := Many{
		UserName: "ada", Yes: true, Small: -8, Count: 2, Ratio: 0.5, Any: values.Int(7), Wait: 90 * time.Second,
		Raw: new([]byte(`a "b" c`)), After: new(90 * time.Second),
	}
	plan := Plan{At: time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC), Steps: []Step{{"a", new(time.Second)}, {"b", new(time.Minute)}}}
	with := func(change func(*Many)) Many {
		changed := many
		change(&changed)
		return changed
	}
	flags := []string{"many", "--user-name", "ada", "--yes", "--small", "-8", "--count=2", "--ratio", "0.5", "--any", "7", "--wait", "90s"}
	for _, c := range []struct {
		service *quorate.Service
		args    []string
		want    any
	}{
		{tickets, []string{"take", "visa"}, Take{"visa", new(int64(1))}},
		{tickets, []string{"take", "--queue", "visa"}, Take{"visa", new(int64(1))}},
		{tickets, []string{"take", "--queue=visa", "--count", "3"}, Take{"visa", new(int64(3))}},
		{tickets, []string{"take", "visa", "3"}, Take{"visa", new(int64(3))}},
		{tickets, []string{"take", "visa", "--count", "3"}, Take{"visa", new(int64(3))}},
		{tickets, []string{"take", ""}, Take{"", new(int64(1))}},
		{tickets, []string{"take", "--queue", ""}, Take{"", new(int64(1))}},
		{tickets, []string{"take", "--queue=-v"}, Take{"-v", new(int64(1))}},
		{tickets, []string{"take", "--queue", "-5"}, Take{"-5", new(int64(1))}},
		{tickets, []string{"take", "-5"}, Take{"-5", new(int64(1))}},
		{tickets, []string{"take", "--", "-v", "2"}, Take{"-v", new(int64(2))}},
		{tickets, []string{"take", "-", "2"}, Take{"-", new(int64(2))}},
		{tickets, []string{"take", "@visa"}, Take{"@visa", new(int64(1))}},
		{tickets, []string{"take", "\xff"}, Take{"\xff", new(int64(1))}},
		{tickets, []string{"last", "visa"}, Last{"visa"}},
		{tickets, []string{"txn", `{"then":[{"take":{"queue":"visa"}}]}`}, callargs.Txn{Then: []args.Call{{Name: "TAKE", Args: [][]byte{[]byte("visa")}}}}},
		{odd, flags, many},
		{odd, []string{"many", "ada", "true", "-8", "2", "0.5", "7", "1m30s"}, many},
		{odd, append(flags, "--arg-id", "u1", "--arg-output", "o"), with(func(m *Many) { id, output := "u1", "o"; m.ID, m.Output = &id, &output })},
		{odd, append(flags, "--maybe=false", "--raw", "\xff"), with(func(m *Many) { no := false; m.Maybe, m.Raw = &no, new([]byte("\xff")) })},
		{odd, append(flags, "--after", "1s", "--tag", "a,b", "--tag", "7"), with(func(m *Many) {
			m.After, m.Tag = new(time.Second), []quorate.Value{values.Bytes("a,b"), values.Int(7)}
		})},
		{odd, []string{"many", "ada", "true", "1", "2", "3", "x", "1s", "id", "o", "r", "2s", "t", "-7", "--maybe=false"}, Many{
			"ada", true, 1, 2, 3, values.Bytes("x"), time.Second, new("id"), new("o"), new(false), new([]byte("r")), new(2 * time.Second),
			[]quorate.Value{values.Bytes("t"), values.Int(-7)},
		}},
		{odd, []string{"plan", "2026-01-02T03:04:05Z", `{"name":"a","after":"1s"}`, `{"name":"b"}`}, plan},
		{odd, []string{"plan", "--at", "2026-01-02T03:04:05Z", "--steps", `{"name":"a","after":"1s"}`, "--steps", `{"name":"b"}`}, plan},
		{odd, []string{"do-nothing.now"}, Nothing{}},
		{odd, []string{"do_nothing.now"}, Nothing{}},
		{odd, []string{"put", "--name", "n"}, Elsewhere{"n"}},
		{odd, []string{"scan", "p", "5"}, Again{"p", new(int64(5))}},
		{odd, []string{"call-status", "x"}, Status{"x"}},
	} {
		t.Run(strings.Join(c.args, " "), func(t *testing.T) {
			node := &fake{service: c.service, reply: done}
			addr := mustServe(t, node)
			got := runOf(t, c.service, append(c.args[:1:1], append([]string{"--addr", addr, "-o", "json"}, c.args[1:]...)...)...)
			if got.exit != 0 || got.out != `{"value":1,"revision":17}`+"\n" {
				t.Fatalf("exit %d, output %q: %s", got.exit, got.out, got.log)
			}
			if sent := node.last(t); !sameCall(t, c.service, sent, c.want) {
				t.Errorf("sent %s %+v, want %+v", sent.Name, argsOf(c.service, sent), c.want)
			}
		})
	}
}

func TestHelp_ExamplesOfOperationsWork(t *testing.T) {
	for _, name := range []string{"many", "plan", "do-nothing.now", "put", "scan", "call-status", "txn"} {
		help := runOf(t, odd, name, "--help").out
		_, examples, _ := strings.Cut(help, "Examples:\n")
		examples, _, _ = strings.Cut(examples, "\n\n")
		for line := range strings.Lines(examples) {
			// No word of an example has a blank in it.
			words := strings.Fields(strings.ReplaceAll(line, "'", ""))
			for i, word := range words { // as quoted for a shell of Windows
				words[i] = strings.ReplaceAll(strings.Trim(word, `"`), `\"`, `"`)
			}
			node := &fake{service: odd, reply: done}
			if got := runOf(t, odd, append(words[1:], "--addr", mustServe(t, node))...); got.exit != 0 {
				t.Errorf("%s: exit %d: %s", line, got.exit, got.log)
			}
		}
		if examples == "" {
			t.Errorf("the help of %s has no example:\n%s", name, help)
		}
	}
}

func TestOperation_InvalidArguments(t *testing.T) {
	flags := []string{"many", "--user-name", "ada", "--yes", "--small", "-8", "--count=2", "--ratio", "0.5", "--any", "7", "--wait", "90s"}
	for _, c := range []struct {
		service *quorate.Service
		args    []string
		want    string
	}{
		{tickets, []string{"take"}, `{"error":"QUEUE is missing; usage: cli.test take QUEUE [COUNT] [flags]","code":"usage","field":"queue"}`},
		{tickets, []string{"take", "--count", "2"}, `"field":"queue"`},
		{tickets, []string{"take", "visa", "--queue", "visa"}, `{"error":"queue is given twice, as the word \"visa\" and as --queue: leave one of them out","code":"usage","field":"queue"}`},
		{tickets, []string{"take", "a", "2", "--count", "2"}, `count is given twice, as the word \"2\" and as --count`},
		{tickets, []string{"take", "a", "b"}, `{"error":"argument count is \"b\", not an integer","code":"usage","field":"count"}`},
		{tickets, []string{"take", "a", "--count", "99999999999999999999"}, `which does not fit an integer of 64 bits","code":"usage","field":"count"`},
		{tickets, []string{"take", "a", "2", "c"}, `unexpected argument \"c\"; usage: cli.test take QUEUE [COUNT] [flags]`},
		{tickets, []string{"take", "a", "-1"}, `{"error":"the count must be over 0","code":"invalid","field":"count","outcome":"not_applied"}`},
		{tickets, []string{"txn", `{"then":[{"take":{"count":1}}]}`}, `"code":"usage","field":"then[0].take.queue"`},
		{tickets, []string{"take", "a", "--stale", "1s"}, "unknown flag: --stale"},
		{tickets, []string{"last", "a", "--id", "x"}, "unknown flag: --id"},
		{tickets, []string{"put", "a", "b"}, `there is no command \"put\"`},
		{tickets, []string{"scan"}, `there is no command \"scan\"`},
		{odd, flags[:len(flags)-2], `WAIT is missing`},
		{odd, append(flags, "--wait", "soon"), `"field":"wait"`},
		{odd, append(flags, "--wait", "90"), `argument wait is \"90\", not a duration such as 1m30s`},
		{odd, []string{"plan", "now"}, `argument at is \"now\", not a time such as 2006-01-02T15:04:05Z`},
		{odd, []string{"plan", "2026-01-02T03:04:05Z", "{}"}, `"field":"steps[0].name"`},
		{odd, append(flags, "--yes=perhaps"), `argument yes is \"perhaps\", not a bool`},
		{odd, append(flags, "--small", "128"), `"field":"small"`},
		{odd, append(flags, "--arg-id", "a", "--nonsense"), `unknown flag: --nonsense`},
		{odd, []string{"put"}, "NAME is missing; usage: cli.test put NAME"},
		{odd, []string{"do-nothing.now", "x"}, `unexpected argument \"x\"`},
	} {
		t.Run(strings.Join(c.args, " "), func(t *testing.T) {
			// Nothing listens: what is wrong is known before a node is asked.
			got := runOf(t, c.service, append(c.args[:1:1], append([]string{"--addr", nobody(t), "-o", "json"}, c.args[1:]...)...)...)
			if got.exit != 2 || !strings.Contains(got.log, c.want) || strings.Count(got.log, "\n") != 1 || got.out != "" {
				t.Errorf("exit %d, output %q, errors %q, want exit 2 and one line with %q", got.exit, got.out, got.log, c.want)
			}
		})
	}
}

func TestOperation_Errors(t *testing.T) {
	addr := mustServe(t, inmem.New(tickets))
	for _, c := range []struct {
		args []string
		exit int
		out  string
		log  string
	}{
		{[]string{"take", "visa"}, 0, "1\n", ""},
		{[]string{"take", "visa", "4"}, 0, "5\n", ""},
		{[]string{"last", "visa"}, 0, "5\n", ""},
		{[]string{"take", "closed"}, 1, "", "there are no tickets for closed\n"},
		{[]string{"take", "closed", "-o", "json"}, 1, "", `{"error":"there are no tickets for closed","code":"sold_out","outcome":"not_applied"}` + "\n"},
	} {
		got := runOf(t, tickets, append(c.args, "--addr", addr)...)
		if got.exit != c.exit || got.out != c.out || got.log != c.log {
			t.Errorf("%s: exit %d, output %q, errors %q", c.args, got.exit, got.out, got.log)
		}
	}
}

func TestOperation_NameOfAnotherCommand(t *testing.T) {
	if got := runOf(t, odd, "status", "--help"); !strings.Contains(got.out, "first node that responds") {
		t.Errorf("status is:\n%s", got.out)
	}
	if got := runOf(t, odd, "--help"); !strings.Contains(got.out, "\n  call-status ") {
		t.Errorf("the help has no command for the operation STATUS:\n%s", got.out)
	}
}

func TestEnvironment_NamedAfterService(t *testing.T) {
	node := &fake{service: tickets, reply: done}
	addr := mustServe(t, node)
	t.Setenv("QUORATE_ADDR", nobody(t)) // that of another program
	t.Setenv("TICKETS_ADDR", addr)
	t.Setenv("TICKETS_OUTPUT", "json")
	t.Setenv("TICKETS_QUEUE", "visa")
	if got := runOf(t, tickets, "take", "car"); got.exit != 0 || !sameCall(t, tickets, node.last(t), Take{Queue: "car"}) || got.out != `{"value":1,"revision":17}`+"\n" {
		t.Errorf("exit %d, output %q: %s", got.exit, got.out, got.log)
	}
	if got := runOf(t, tickets, "take"); got.exit != 2 || !strings.Contains(got.log, `QUEUE is missing`) {
		t.Errorf("exit %d, errors %q", got.exit, got.log)
	}
	t.Setenv("_1_ODD_SERVICE_TIMEOUT", "soon")
	if got := runOf(t, odd, "put", "n"); got.exit != 2 || !strings.Contains(got.log, `_1_ODD_SERVICE_TIMEOUT is "soon"`) {
		t.Errorf("exit %d, errors %q", got.exit, got.log)
	}
}
