package api_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/calls/callargs"
	"github.com/quorate/quorate/internal/core"
	"github.com/quorate/quorate/internal/test/inmem"
	"github.com/quorate/quorate/internal/test/sample"
	"github.com/quorate/quorate/internal/types/args"
	"github.com/quorate/quorate/values"
)

var noted = quorate.NewTable[string, string]("notes")

// Note sets a key, and may fail afterwards.
type Note struct {
	Key, Value string
	Fails      *string
}

func (n Note) Apply(tx *quorate.Tx) (string, error) {
	noted.Put(tx, n.Key, n.Value)
	if n.Fails != nil {
		if *n.Fails == "panic" {
			panic("as it was told")
		}
		return "", &quorate.Error{Code: quorate.Code(*n.Fails), Message: "as it was told", Value: values.Int(7)}
	}
	return n.Value, nil
}

// Find reads a key.
type Find struct{ Key string }

func (f Find) Read(view *quorate.View) (quorate.Value, error) {
	value, found := noted.Get(view, f.Key)
	if !found {
		return quorate.Value{}, quorate.Errorf(quorate.CodeNotFound, "there is no %s", f.Key)
	}
	return values.Bytes(value), nil
}

// Kinds returns a list with a value of each kind.
type Kinds struct{}

func (Kinds) Read(*quorate.View) (quorate.Value, error) {
	return values.List(values.Int(-1), values.Uint(1<<63), values.Float(0.5), values.Bool(true),
		values.Bytes("\xff"), quorate.Value{}, values.List(values.Float(1e6), values.Float(1<<63), values.Float(-1e30))), nil
}

var notes = quorate.Define("notes", noted, quorate.Write[Note]("NOTE", ""), quorate.Read[Find]("FIND", ""), quorate.Read[Kinds]("KINDS", ""))

func note(key, value string) quorate.Call { return sample.Wire("NOTE", key, value) }

func failing(key, code string) quorate.Call { return sample.Wire("NOTE", key, "fails", code) }

func find(key string) quorate.Call { return sample.Wire("FIND", key) }

// tooLarge is a command that continues after a table has refused its key.
func tooLarge() quorate.Call { return note(strings.Repeat("k", quorate.KeyBytesMax), "x") }

// content returns the rows of the table notes on one line.
func content(on *inmem.Executor) string {
	var all []string
	for key, value := range noted.Range(bridge.NewView(nil, on.Data, core.ApplyContext{})) {
		all = append(all, fmt.Sprintf("%s=%s", key, value))
	}
	return strings.Join(all, " ")
}

// inTxn returns calls as the steps of a transaction.
func inTxn(calls ...quorate.Call) (list []args.Call) {
	for _, call := range calls {
		list = append(list, callargs.InTxn(call))
	}
	return list
}

// execute runs a transaction.
func execute(t *testing.T, on *inmem.Executor, txn callargs.Txn) (callargs.TxnResult, error) {
	t.Helper()
	call, err := callargs.TxnCall(txn)
	if err != nil {
		t.Fatal(err)
	}
	reply := on.Execute(t.Context(), []quorate.Call{call})[0]
	if reply.Err != nil {
		return callargs.TxnResult{}, reply.Err
	}
	return callargs.ReadTxn(reply.Value)
}

func TestTxn_AllOrNothing(t *testing.T) {
	on := inmem.New(notes)
	result, err := execute(t, on, callargs.Txn{Then: inTxn(note("a", "1"), find("a"), note("b", "2"))})
	if err != nil || !result.Held || len(result.Results) != 3 || result.Results[1].Value.Text() != "1" || content(on) != "a=1 b=2" {
		t.Errorf("%+v, %v; the state is %s", result, err, content(on))
	}
	for code, want := range map[string]string{
		"conflict": "conflict: then[1] NOTE: as it was told", "panic": "panicked: then[1] NOTE: operation NOTE panicked", "": "failed: then[1] NOTE: ",
	} {
		_, err := execute(t, on, callargs.Txn{Then: inTxn(note("a", "9"), failing("c", code), note("b", "9"))})
		if got := fmt.Sprintf("%s: %v", quorate.CodeOf(err), err); !strings.HasPrefix(got, want) || quorate.OutcomeUnknown(err) || content(on) != "a=1 b=2" {
			t.Errorf("%q: %s; the state is %s", code, got, content(on))
		}
	}
}

func TestTxn_Each(t *testing.T) {
	on := inmem.New(notes)
	result, err := execute(t, on, callargs.Txn{Each: true, Then: inTxn(note("a", "1"), failing("a", "conflict"), find("nowhere"), failing("b", "panic"), note("c", "3"))})
	if err != nil || content(on) != "a=1 c=3" || len(result.Results) != 5 {
		t.Fatalf("%+v, %v; the state is %s", result, err, content(on))
	}
	for i, want := range []string{"1", "conflict: as it was told [7]", "not_found: there is no nowhere []", "panicked: operation NOTE panicked []", "3"} {
		got := result.Results[i].Value.String()
		if e, ok := errors.AsType[*quorate.Error](result.Results[i].Err); ok {
			got = fmt.Sprintf("%s: %s [%s]", e.Code, e.Message, e.Value)
		}
		if got != want {
			t.Errorf("call %d returned %q, want %q", i, got, want)
		}
	}
}

func TestTxn_Conditions(t *testing.T) {
	is := func(key, value string) callargs.Condition {
		return callargs.Condition{Call: callargs.InTxn(find(key)), Equals: values.Bytes(value)}
	}
	missing := callargs.Condition{Call: callargs.InTxn(find("x")), Fails: string(quorate.CodeNotFound)}
	kinds, _ := Kinds{}.Read(nil)
	for _, c := range []struct {
		name       string
		conditions []callargs.Condition
		held       bool
	}{
		{"none", nil, true},
		{"one that holds", []callargs.Condition{is("a", "1")}, true},
		{"one that does not", []callargs.Condition{is("a", "2")}, false},
		{"an integer is no string", []callargs.Condition{{Call: callargs.InTxn(find("a")), Equals: values.Int(1)}}, false},
		{"of two one does not", []callargs.Condition{is("a", "1"), is("b", "1")}, false},
		{"what is missing equals nothing", []callargs.Condition{is("x", "")}, false},
		{"missing", []callargs.Condition{missing}, true},
		{"not missing", []callargs.Condition{{Call: callargs.InTxn(find("a")), Fails: string(quorate.CodeNotFound)}}, false},
		{"values of each kind", []callargs.Condition{{Call: callargs.InTxn(sample.Wire("KINDS")), Equals: kinds}}, true},
	} {
		on := inmem.New(notes)
		quorate.Do(t.Context(), on, Note{Key: "a", Value: "1"})
		result, err := execute(t, on, callargs.Txn{If: c.conditions, Then: inTxn(note("r", "then")), Else: inTxn(note("r", "else"), find("a"))})
		want, count := "a=1 r=then", 1
		if !c.held {
			want, count = "a=1 r=else", 2
		}
		if err != nil || result.Held != c.held || len(result.Results) != count || content(on) != want {
			t.Errorf("%s: %+v, %v; the state is %s", c.name, result, err, content(on))
		}
	}
}

func TestTxn_JSON(t *testing.T) {
	op := sample.MustOperation(t, notes, "TXN")
	on := inmem.New(notes)
	run := func(body string) string {
		args, err := callargs.FromJSON(op, []byte(body))
		if err != nil {
			return fmt.Sprintf("%s: %v", quorate.CodeOf(err), err)
		}
		reply := on.Execute(t.Context(), []quorate.Call{bridge.Wire{Name: "TXN", Args: args}.Call()})[0]
		if reply.Err != nil {
			return fmt.Sprintf("%s: %v", quorate.CodeOf(reply.Err), reply.Err)
		}
		return reply.Value.String()
	}
	for _, c := range []struct{ body, want string }{
		{`{}`, `{"held":true,"results":[]}`},
		{`{"then":[{"note":{"key":"a","value":"1"}}]}`, `{"held":true,"results":[{"value":"1"}]}`},
		{`{"if":[{"find":{"key":"a"},"equals":"1"}],"then":[{"FIND":{"key":"a"}}],"else":[]}`, `{"held":true,"results":[{"value":"1"}]}`},
		{`{"if":[{"find":{"key":"a"},"equals":{"base64":"MQ=="}}]}`, `{"held":true,"results":[]}`},
		{`{"if":[{"kinds":{},"equals":[-1,9223372036854775808,0.5,true,{"base64":"/w=="},null,[1000000,9223372036854775808,-1e30]]}]}`, `{"held":true,"results":[]}`},
		{`{"if":[{"kinds":{},"equals":[-1.0,9223372036854775808.0,5e-1,true,{"base64":"/w=="},null,[1e+06,9.223372036854775808e18,-1e+30]]}]}`, `{"held":true,"results":[]}`},
		{`{"if":[{"kinds":{},"equals":[-1,9223372036854775809.0,0.5,true,{"base64":"/w=="},null,[1e6,9223372036854775808,-1e30]]}]}`, `{"held":false,"results":[]}`},
		{`{"if":[{"find":{"key":"b"},"fails":"not_found"}],"each":true,"then":[{"note":{"key":"a","value":"2","fails":"conflict"}}]}`,
			`{"held":true,"results":[{"error":"as it was told","code":"conflict","value":7}]}`},
		{`{"then":[{"note":{"key":"a","value":"2","fails":"conflict"}}]}`, `conflict: then[0] NOTE: as it was told`},
		{`{"then":[{"find":{"key":"b"}}]}`, `not_found: then[0] FIND: there is no b`},
		{`{"if":[{"find":{"key":"a"}}]}`, `invalid: if[0]: a condition must have either "equals" or "fails"`},
		{`{"if":[{"find":{"key":"a"},"equals":1,"fails":"x"}]}`, `invalid: if[0]: a condition must have either "equals" or "fails"`},
		{`{"if":[{"find":{"key":"a"},"equals":{}}]}`, `invalid: if[0]: field "equals" is an object, not a value`},
		{`{"if":[{"find":{"key":"a"},"equals":1e400}]}`, `invalid: if[0]: field "equals" is the number 1e400, which does not fit a number of 64 bits`},
		{`{"if":[{"find":{"key":"a"},"fails":7}]}`, `invalid: if[0]: field "fails" is the number 7, not a code such as "not_found"`},
		{`{"if":[{"note":{"key":"a","value":"2"},"equals":1}]}`, `invalid: if[0] NOTE: a condition must be a query, but NOTE is a command`},
		{`{"then":[{"txn":{}}]}`, `invalid: then[0]: transactions cannot be nested`},
		{`{"then":[{"nope":{}}]}`, `unknown_operation: then[0]: service notes has no operation "nope"`},
		{`{"then":[{"find":{}}]}`, `invalid: then[0]: field "key" is missing: FIND takes key (string)`},
		{`{"then":[{"find":{"key":"a"},"note":{}}]}`, `invalid: then[0]: 2 fields name an operation, not 1`},
		{`{"then":{}}`, `invalid: field "then" is an object, not a list`},
		{`{"each":1}`, `invalid: field "each" is the number 1, not true or false`},
		{`{"so":1}`, `invalid: field "so" is not known: TXN takes ` + bridge.Operation(op).Signature().Usage()},
	} {
		if got := run(c.body); got != c.want {
			t.Errorf("%s\n got %s\nwant %s", c.body, got, c.want)
		}
	}
	// Decoding copies each level with everything in it, which would take gigabytes.
	const deep = 3000
	nested := strings.Repeat(`{"then":[{"txn":`, deep) + "{}" + strings.Repeat("}]}", deep)
	if got := run(nested); !strings.HasSuffix(got, "transactions cannot be nested") || len(got) > 100 {
		t.Errorf("%d nested transactions return %.200s", deep, got)
	}
	if text, err := callargs.FromText(op, [][]byte{[]byte(`{"then":[{"find":{"key":"a"}}]}`)}); err != nil || len(text) != 6 {
		t.Errorf("from text: %q, %v", text, err)
	}
}

// Any arguments of a transaction either run or are refused without a panic. A program that does not
// know an operation says so.
func FuzzTxnArgs(f *testing.F) {
	for _, seed := range []string{
		"all 0 1 NOTE 2 a 1", "each 1 1 FIND 1 a =1 NOTE 2 a 1 NOTE 2 a 2", "all 1 0 FIND 1 a !not_found", "all 2 1", "all 0 9", "x", "",
		"all 0 0 NEW 0", "all 0 1 NOTE 9 a 1", "all 1 1 FIND 1 a =[[1],{}]", "all 18446744073709551615 1", "all -1 1",
	} {
		f.Add(seed)
	}
	op := sample.MustOperation(f, notes, "TXN")
	f.Fuzz(func(t *testing.T, text string) {
		var args [][]byte
		for _, word := range strings.Fields(text) {
			args = append(args, []byte(word))
		}
		call := bridge.Wire{Name: "TXN", Args: args}.Call()
		_, err := bridge.Check(notes, call)
		reply := inmem.New(notes).Execute(t.Context(), []quorate.Call{call})[0]
		if err != nil && reply.Err == nil || quorate.CodeOf(reply.Err) == quorate.CodePanicked && !strings.Contains(text, "panic") {
			t.Fatalf("%q: checked %v, answered %v", text, err, reply.Err)
		}
		if err == nil && bridge.Operation(op).Signature().Newer(args) {
			t.Fatalf("%q was accepted, but is from a newer program", text)
		}
	})
}

func TestTxn_UnknownOperations(t *testing.T) {
	op := sample.MustOperation(t, notes, "TXN")
	for text, want := range map[string]bool{
		"all 0 1 NOTE 2 a 1": false, "all 0 1 NEW 0": true, "all 1 0 NEW 0 =1": true, "all 0 0 NEW 0": true,
		"all 0 1 NOTE 4 a 1 x more": true, "some 0 0": true,
	} {
		var args [][]byte
		for _, word := range strings.Fields(text) {
			args = append(args, []byte(word))
		}
		if got := bridge.Operation(op).Signature().Newer(args); got != want {
			t.Errorf("%q: newer %v", text, got)
		}
	}
}

func TestTxn_NameIsReserved(t *testing.T) {
	defer func() {
		if p := recover(); p == nil || !strings.Contains(fmt.Sprint(p), "two operations are called TXN") {
			t.Errorf("it panicked with %v", p)
		}
	}()
	quorate.Define("own", noted, quorate.Write[Note]("TXN", ""))
}

func TestSessionIDs(t *testing.T) {
	for _, c := range []struct {
		id      quorate.CallID
		settled uint64
		ok      bool
	}{{"s#5", 0, true}, {"s#5", 1, true}, {"s#5", 5, true}, {"s#5", 6, false}, {"s", 1, false}, {"", 1, false}, {"s", 0, true}} {
		call := note("a", "1")
		call.ID, bridge.Raw(&call).AckedBelow = c.id, c.settled
		if _, err := bridge.Check(notes, call); (err == nil) != c.ok {
			t.Errorf("%q that settles %d: %v", c.id, c.settled, err)
		}
	}
}

func TestTxn_InnerErrors(t *testing.T) {
	on := inmem.New(notes)
	result, err := execute(t, on, callargs.Txn{Each: true, Then: inTxn(note("a", "1"), tooLarge(), note("c", "3"))})
	if err != nil || content(on) != "a=1 c=3" || quorate.CodeOf(result.Results[1].Err) != quorate.CodeTooLarge {
		t.Errorf("%+v, %v; the state is %s", result, err, content(on))
	}
}

func TestParseCall_TxnWithTwoWrongFields(t *testing.T) {
	for range 20 {
		_, err := notes.ParseCall("TXN", []byte(`{"then":1,"if":2,"else":3}`))
		if want := `field "else" is the number 3, not a list`; err == nil || err.Error() != want {
			t.Fatalf("got %v, want %s", err, want)
		}
	}
}
