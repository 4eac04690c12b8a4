package kv_test

import (
	"context"
	"errors"
	"maps"
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/test/inmem"
	"github.com/quorate/quorate/internal/test/seeds"
	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/kv"
	"github.com/quorate/quorate/values"
)

func doTxn(t testing.TB, on quorate.Executor, txn kv.Txn, options ...quorate.Option) kv.TxnResult {
	t.Helper()
	result, err := txn.Do(t.Context(), on, options...)
	if err != nil {
		t.Fatal(err)
	}
	return result
}

// Whatever an operation does by itself, it does in a transaction too: with bytes that are not
// UTF-8, integers of 64 bits and all options.
func TestTxn_MatchesSingleOperations(t *testing.T) {
	r := seeds.Random(t)
	alone, inside := inmem.New(kv.Service), inmem.New(kv.Service)
	for i := range testkit.Size(1000, 5_000) {
		if r.IntN(8) == 0 {
			alone.Now = alone.Now.Add(time.Duration(r.IntN(20)) * time.Millisecond)
			inside.Now = alone.Now
		}
		operation := randomOperation(r)
		if r.IntN(2) == 0 {
			operation = randomTimed(r, alone.Now.UnixMilli())
		}
		call, err := kv.Service.Call(operation)
		if err != nil {
			t.Fatal(err)
		}
		want := alone.Execute(t.Context(), []quorate.Call{call})[0]
		got := doTxn(t, inside, kv.Txn{Then: []any{operation}, Each: true}).Results[0]
		inside.Index = alone.Index // a query by itself is no transaction
		if !got.Value.Equal(want.Value) || show(got) != show(want) || !conflictOf(got.Err).Equal(conflictOf(want.Err)) {
			t.Fatalf("operation %d, %#v: got %s, want %s", i, operation, show(got), show(want))
		}
		if !maps.Equal(inside.Data, alone.Data) {
			t.Fatalf("operation %d, %#v: the state is %v, want %v", i, operation, inside.Data, alone.Data)
		}
	}
}

// conflictOf returns the current value in an error.
func conflictOf(err error) quorate.Value {
	if e, ok := errors.AsType[*quorate.Error](err); ok {
		return e.Value
	}
	return quorate.Value{}
}

func TestTxn_Conditions(t *testing.T) {
	on := inmem.New(kv.Service)
	for key, value := range map[kv.Key]quorate.Value{
		"seven": values.Int(7), "text": values.Bytes("7"), "raw": values.Bytes("\xff\x00"), "\xfe": values.Int(-1 << 63),
	} {
		if _, err := quorate.Do(t.Context(), on, kv.Put{Key: key, Value: value}); err != nil {
			t.Fatal(err)
		}
	}
	version, err := quorate.Ask(t.Context(), on, kv.Version{Key: "seven"})
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		condition kv.Condition
		want      bool
	}{
		{kv.Condition{Query: kv.Get{Key: "seven"}, Equals: 7}, true},
		{kv.Condition{Query: kv.Get{Key: "seven"}, Equals: values.Int(7)}, true},
		{kv.Condition{Query: kv.Get{Key: "seven"}, Equals: "7"}, false},
		{kv.Condition{Query: kv.Get{Key: "text"}, Equals: "7"}, true},
		{kv.Condition{Query: kv.Get{Key: "text"}, Equals: 7}, false},
		{kv.Condition{Query: kv.Get{Key: "raw"}, Equals: "\xff\x00"}, true},
		{kv.Condition{Query: kv.Get{Key: "raw"}, Equals: []byte("\xff\x01")}, false},
		{kv.Condition{Query: kv.Get{Key: "\xfe"}, Equals: int64(-1 << 63)}, true},
		{kv.Condition{Query: kv.Get{Key: "nowhere"}, Equals: 7}, false},
		{kv.Condition{Query: kv.Get{Key: "nowhere"}, Fails: quorate.CodeNotFound}, true},
		{kv.Condition{Query: kv.Get{Key: "seven"}, Fails: quorate.CodeNotFound}, false},
		{kv.Condition{Query: kv.Version{Key: "seven"}, Equals: version}, true},
		{kv.Condition{Query: kv.Version{Key: "seven"}, Equals: version + 1}, false},
		{kv.Condition{Query: kv.Exists{Keys: []kv.Key{"seven", "raw", "nowhere"}}, Equals: 2}, true},
		{kv.Condition{Query: kv.MGet{Keys: []kv.Key{"raw", "nowhere"}}, Equals: []quorate.Value{values.Bytes("\xff\x00"), {}}}, true},
	} {
		result := doTxn(t, on, kv.Txn{If: []kv.Condition{c.condition}, Then: []any{kv.Get{Key: "seven"}}, Else: []any{kv.Get{Key: "text"}}})
		value := values.Bytes("7")
		if c.want {
			value = values.Int(7)
		}
		if result.Held != c.want || len(result.Results) != 1 || !result.Results[0].Value.Equal(value) {
			t.Errorf("%+v: %+v, want %v", c.condition, result, c.want)
		}
	}
}

func TestTxn_AllOrNothing(t *testing.T) {
	on := inmem.New(kv.Service)
	operations := []any{kv.Put{Key: "a", Value: values.Int(1)}, kv.Rename{Key: "nowhere", To: "b"}, kv.Inc{Key: "a"}}
	_, err := kv.Txn{Then: operations}.Do(t.Context(), on)
	if quorate.CodeOf(err) != quorate.CodeNotFound || quorate.OutcomeUnknown(err) || len(on.Data) != 0 {
		t.Errorf("%v, and the state is %v", err, on.Data)
	}
	result := doTxn(t, on, kv.Txn{Then: operations, Each: true})
	if len(result.Results) != 3 || quorate.CodeOf(result.Results[1].Err) != quorate.CodeNotFound || result.Results[2].Value.Int() != 2 {
		t.Errorf("with Each: %+v", result)
	}
	if result = doTxn(t, on, kv.Txn{}); !result.Held || len(result.Results) != 0 {
		t.Errorf("without anything: %+v", result)
	}
}

func TestTxn_InvalidOperations(t *testing.T) {
	on := inmem.New(kv.Service)
	get := kv.Get{Key: "a"}
	for _, c := range []struct {
		txn  kv.Txn
		code quorate.Code
		want string
	}{
		{kv.Txn{Then: []any{get, kv.Get{}}}, quorate.CodeInvalid, "then[1]: the key is empty"},
		{kv.Txn{Else: []any{kv.Put{Key: "a"}}}, quorate.CodeInvalid, "else[0]: argument value is a Value of kind none, not an integer or string"},
		{kv.Txn{Then: []any{nil}}, quorate.CodeInvalid, "then[0]: a command or query is a struct"},
		{kv.Txn{Then: []any{kv.Txn{}}}, quorate.CodeUnknownOperation, ""},
		{kv.Txn{If: []kv.Condition{{Query: get}}}, quorate.CodeInvalid, `if[0]: a condition must have either "equals" or "fails"`},
		{kv.Txn{If: []kv.Condition{{Query: get, Equals: 1, Fails: "x"}}}, quorate.CodeInvalid, `if[0]: a condition must have either "equals" or "fails"`},
		{kv.Txn{If: []kv.Condition{{Query: get, Equals: make(chan int)}}}, quorate.CodeInvalid, "if[0]: a chan int cannot be stored"},
		{kv.Txn{If: []kv.Condition{{Query: kv.Inc{Key: "a"}, Equals: 1}}}, quorate.CodeInvalid, "if[0] INC: a condition must be a query, but INC is a command"},
	} {
		_, err := c.txn.Do(t.Context(), on)
		if quorate.CodeOf(err) != c.code || quorate.OutcomeUnknown(err) || !strings.HasPrefix(err.Error(), c.want) {
			t.Errorf("%+v: %v, want %s", c.txn, err, c.want)
		}
	}
	if len(on.Calls) > 0 {
		t.Errorf("%d calls reached the executor", len(on.Calls))
	}
}

// Without an id of the caller, the executor is to choose one.
func TestTxn_TakesEffectOnce(t *testing.T) {
	on := inmem.New(kv.Service)
	doTxn(t, on, kv.Txn{})
	doTxn(t, on, kv.Txn{}, quorate.Once("mine"))
	if calls := on.Calls; calls[0].ID != "" || !bridge.Raw(&calls[0]).Once || calls[1].ID != "mine" {
		t.Errorf("the calls are %+v", calls)
	}
}

func TestTxn_ExecutorThatDoesNotAnswer(t *testing.T) {
	_, err := kv.Txn{}.Do(t.Context(), silent{inmem.New(kv.Service)})
	if quorate.CodeOf(err) != quorate.CodeInternal || !quorate.OutcomeUnknown(err) {
		t.Errorf("got %v", err)
	}
}

type silent struct{ quorate.Executor }

func (silent) Execute(context.Context, []quorate.Call) []quorate.Reply { return nil }

func TestTxn_UnknownTypeWithTheNameOfAnOperation_DoesNotRun(t *testing.T) {
	type Delete struct{ Key string }
	type Get struct{ Key string }
	on := inmem.New(kv.Service)
	doTxn(t, on, kv.Txn{Then: []any{kv.Inc{Key: "a"}}})
	for _, txn := range []kv.Txn{
		{Then: []any{Delete{"a"}}},
		{Else: []any{Delete{"a"}}, Each: true},
		{If: []kv.Condition{{Query: Get{"a"}, Equals: 1}}, Then: []any{kv.Delete{Key: "a"}}},
	} {
		if _, err := txn.Do(t.Context(), on, quorate.Once("id")); quorate.CodeOf(err) != quorate.CodeUnknownOperation {
			t.Errorf("%+v: got %v", txn, err)
		}
		// Otherwise the retry of a transaction that another release has applied would get not_applied.
		if !bridge.Raw(&on.Calls[len(on.Calls)-1]).Guessed {
			t.Errorf("%+v: the call does not count as guessed", txn)
		}
	}
	if _, err := quorate.Ask(t.Context(), on, kv.Get{Key: "a"}); err != nil {
		t.Error(err)
	}
}

// hasTags reports whether its list was given.
type hasTags struct{ Tags []string }

func (h hasTags) Apply(*quorate.Tx) (bool, error) { return h.Tags != nil, nil }

func TestTxn_KeepsNilAndEmptyListsApart(t *testing.T) {
	on := inmem.New(quorate.Define("tags", quorate.Write[hasTags]("HAS", "")))
	for _, tags := range [][]string{nil, {}} {
		if got := doTxn(t, on, kv.Txn{Then: []any{hasTags{tags}}}).Results[0].Value.Bool(); got != (tags != nil) {
			t.Errorf("%#v counts as given: %v", tags, got)
		}
	}
}
