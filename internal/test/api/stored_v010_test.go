//lint:file-ignore SA1019 these tests are about the deprecated names

package api_test

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/acl"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/core"
	"github.com/quorate/quorate/internal/legacy"
	"github.com/quorate/quorate/internal/test/inmem"
	"github.com/quorate/quorate/kv"
	"github.com/quorate/quorate/values"
)

// applies is the Apply of commands whose tests are about their arguments.
type applies struct{ N int64 }

func (a applies) Apply(*quorate.Tx) (int64, error) { return a.N, nil }

type onlyCheck struct{ applies }

func (c onlyCheck) Check() error {
	switch c.N {
	case 1:
		return errors.New("no code")
	case 2:
		return quorate.Errorf("sold_out", "own code")
	case 3:
		panic("no")
	}
	return nil
}

type pointerCheck struct{ applies }

func (*pointerCheck) Check() error { return errors.New("Check") }

type bothMethods struct{ applies }

func (bothMethods) Check() error    { return errors.New("Check") }
func (bothMethods) Validate() error { return nil }

type otherValidator struct{ M int64 }

func (otherValidator) Validate() error { return errors.New("Validate") }

// twoValidators has no method Validate, because that is ambiguous. It has the Check of kv.Get.
type twoValidators struct {
	applies
	kv.Get
	otherValidator
}

// Dice returns its argument, its index and a random number.
type Dice struct {
	Sides int64         `default:"6"`
	Wait  time.Duration `default:"1500"`
}

func (d Dice) Apply(tx *quorate.Tx) (string, error) {
	return fmt.Sprint(d.Sides, d.Wait, tx.Index(), tx.Rand().Uint64(), tx.Rand().Uint64()), nil
}

// Nest writes a raw key, and calls itself Depth times.
type Nest struct {
	Depth int64
	Fail  bool
}

func (n Nest) Apply(tx *quorate.Tx) (int64, error) {
	tx.Set(fmt.Append(nil, n.Depth), nil)
	if n.Depth == 0 && n.Fail {
		return 0, errors.New("at the bottom")
	}
	if n.Depth == 0 {
		return 0, nil
	}
	_, err := tx.Call(mustNewCall(Nest{n.Depth - 1, n.Fail}))
	if quorate.CodeOf(err) == quorate.Failed {
		return 1, nil
	}
	return 0, err
}

type Both struct{}

func (Both) Apply(tx *quorate.Tx) (quorate.TxnResult, error) {
	return quorate.Txn{Each: true, Then: []quorate.Call{mustNewCall(Nest{Fail: true}), mustNewCall(onlyCheck{applies{7}})}}.Apply(tx)
}

// firstRelease lists no tables, and the names of its operations are not those of their types.
var firstRelease = quorate.Define("first",
	quorate.Write[onlyCheck]("A", quorate.Doc("")), quorate.Write[pointerCheck]("B", ""), quorate.Write[bothMethods]("C", ""),
	quorate.Write[twoValidators]("D", ""), quorate.Write[Dice]("E", ""), quorate.Write[Nest]("F", ""), quorate.Write[Both]("G", ""),
	quorate.Write[Count]("H", ""))

func mustNewCall(operation any) quorate.Call {
	call, err := quorate.NewCall(operation)
	if err != nil {
		panic(err)
	}
	return call
}

func TestChecker(t *testing.T) {
	for _, c := range []struct {
		command quorate.Command[int64]
		want    quorate.Code
	}{
		{onlyCheck{applies{0}}, ""}, {onlyCheck{applies{1}}, quorate.Invalid}, {onlyCheck{applies{2}}, "sold_out"},
		{onlyCheck{applies{3}}, quorate.Panicked}, {pointerCheck{}, quorate.Invalid}, {bothMethods{}, ""}, {twoValidators{}, ""},
	} {
		on := inmem.New(firstRelease)
		_, direct := quorate.Do(t.Context(), on, c.command)
		_, nested := quorate.Do(t.Context(), on, quorate.Txn{Then: []quorate.Call{mustNewCall(c.command)}})
		if quorate.CodeOf(direct) != c.want || quorate.CodeOf(nested) != c.want {
			t.Errorf("%#v: %v, and in a Txn %v; want code %q", c.command, direct, nested, c.want)
		}
	}
}

func rawKeys(view *quorate.View, start, end []byte) string {
	var all []string
	for key, value := range view.Scan(start, end) {
		all = append(all, fmt.Sprintf("%s=%s", key, value))
	}
	return strings.Join(all, " ")
}

func TestRawKeys(t *testing.T) {
	state := make(inmem.State)
	tx := bridge.NewTx(firstRelease, state, core.ApplyContext{Time: 1})
	soon, later := tx.Now().Add(time.Second), tx.Now().Add(time.Hour)
	hits.Add(tx, "k", 1)
	for _, key := range []string{"a", "b", "c", "d", "e", "f", "hits\x00k"} {
		tx.SetUntil([]byte(key), []byte("1"), soon)
	}
	tx.Set([]byte("a"), []byte("2"))
	tx.Replace([]byte("b"), []byte("2"))
	tx.SetUntil([]byte("e"), nil, time.Time{})
	tx.Delete([]byte("f"))
	if !tx.SetEnd([]byte("c"), later) || !tx.SetEnd([]byte("d"), time.Time{}) || tx.SetEnd([]byte("e"), later) {
		t.Error("SetEnd does not say which keys exist")
	}
	if end, ends := tx.End([]byte("b")); !ends || !end.Equal(soon) || hits.Value(tx, "k") != 1 {
		t.Errorf("b ends at %v, and the counter is %d", end, hits.Value(tx, "k"))
	}
	if all, part := rawKeys(&tx.View, nil, nil), rawKeys(&tx.View, []byte("b"), []byte("d")); all != "a=2 b=2 c=1 d=1 hits\x00k=1" || part != "b=2 c=1" {
		t.Errorf("all keys are %q, and a part %q", all, part)
	}
	if state[legacy.RawPrefix+"a"].Value != "2" {
		t.Errorf("the state is %v", state)
	}
	view := bridge.NewView(firstRelease, state, core.ApplyContext{Time: 1 + 1e9, NextExpiry: 1})
	if _, found := view.Get([]byte("b")); found || rawKeys(view, nil, nil) != "a=2 c=1 d=1" || rawKeys(view, nil, []byte{}) != "" {
		t.Errorf("a second later the keys are %q", rawKeys(view, nil, nil))
	}
	scriptRows.PutUntil(tx, "k", nil, time.Time{})
	if _, found := scriptRows.Get(tx, "k"); found {
		t.Error("a row that ends at the zero time exists")
	}
}

func TestRawKeys_LimitsAndRights(t *testing.T) {
	all, one := acl.Ranges{{Start: "\x01", End: "\xff"}}, acl.Ranges{{Start: "kv\x00", End: "kv\x01"}}
	for _, c := range []struct {
		keyBytes    int
		user        *acl.User
		read, write quorate.Code
	}{
		{0, nil, "", quorate.Invalid}, {quorate.KeyBytesMax, nil, "", ""}, {quorate.KeyBytesMax + 1, nil, "", quorate.TooLarge},
		{1, &acl.User{Readable: all, Writable: all}, "", ""},
		{1, &acl.User{Readable: all, Writable: one}, "", quorate.CodeForbidden},
		{1, &acl.User{Readable: one, Writable: all}, quorate.CodeForbidden, ""},
	} {
		code := func(fn func(*quorate.Tx)) quorate.Code {
			tx := bridge.NewTx(firstRelease, make(inmem.State), core.ApplyContext{User: c.user})
			return quorate.CodeOf(core.RunView(bridge.Handle(&tx.View), func() error { fn(tx); return nil }))
		}
		key := make([]byte, c.keyBytes)
		got := []quorate.Code{
			code(func(tx *quorate.Tx) { tx.Get(key) }), code(func(tx *quorate.Tx) { tx.Scan(key, nil) }),
			code(func(tx *quorate.Tx) { tx.Set(key, nil) }), code(func(tx *quorate.Tx) { tx.Delete(key) }),
		}
		if !slices.Equal(got, []quorate.Code{c.read, c.read, c.write, c.write}) {
			t.Errorf("%d bytes, user %+v: Get, Scan, Set and Delete give %q", c.keyBytes, c.user, got)
		}
	}
}

func TestReplayed(t *testing.T) {
	on := inmem.New(firstRelease)
	old := rand.New(rand.NewPCG(99, 7)) // as in tx.go of v0.1.0
	want := fmt.Sprint(0, 1500*time.Nanosecond, 7, old.Uint64(), old.Uint64())
	for _, wire := range []quorate.Call{wireCall("E 0"), wireCall("TXN all 0 1 E 1 0")} {
		call, err := legacy.Replayed(firstRelease, wire, 7, 99)
		if err != nil {
			t.Fatal(err)
		}
		if reply := on.Execute(t.Context(), []quorate.Call{call})[0]; !strings.Contains(reply.Value.String(), want) {
			t.Errorf("%s: %v, %v; want %s", wire.Name, reply.Value, reply.Err, want)
		}
	}
	first, _ := quorate.Do(t.Context(), inmem.New(firstRelease), Dice{})
	second, _ := quorate.Do(t.Context(), inmem.New(firstRelease), Dice{})
	if first == second || !strings.HasPrefix(first, "6 ") {
		t.Errorf("outside of a replay the results are %q and %q", first, second)
	}
}

// wireCall returns a call from its name and arguments. The argument - is a missing one.
func wireCall(line string) quorate.Call {
	words := strings.Fields(line)
	list := make([][]byte, len(words)-1)
	for i, word := range words[1:] {
		if word != "-" {
			list[i] = []byte(word)
		}
	}
	return bridge.NewCall(words[0], list)
}

func TestArgsOfFirstRelease(t *testing.T) {
	on := inmem.New(kv.Service)
	for _, c := range [][2]string{
		{"MPUT - a 1 b \x007", "2"}, {"MGET a b c", `[1,"7",null]`}, {"INC a 0", "1"}, {"CAS a 5 1", "5"},
		{"TXN all 1 2 EXISTS 2 a b =2 MDELETE 2 a c MGET 1 b MPUT 3 - x y", `{"held":true,"results":[{"value":1},{"value":["7"]}]}`},
		{"TXN all 1 0 EXISTS 1 a =1 MPUT 3 - x y", `{"held":false,"results":[{"value":1}]}`},
		{"MGET", "invalid"}, {"TXN all 0 1 NONE 0", "unknown_operation"}, {"TXN all", "invalid"},
	} {
		call := wireCall(c[0])
		op, _ := bridge.Lookup(kv.Service, &call)
		var reply quorate.Reply
		if bridge.Raw(&call).Args, reply.Err = legacy.Args(op, bridge.Raw(&call).Args); reply.Err == nil {
			reply = on.Execute(t.Context(), []quorate.Call{call})[0]
		}
		if got := reply.Value.String() + string(quorate.CodeOf(reply.Err)); got != c[1] {
			t.Errorf("%q: %s, %v; want %s", c[0], got, reply.Err, c[1])
		}
	}
}

func TestTx_Call(t *testing.T) {
	for _, c := range []struct {
		nest Nest
		code quorate.Code
		keys string
	}{{Nest{4, false}, "", "0= 1= 2= 3= 4="}, {Nest{2, true}, "", "1= 2="}, {Nest{5, false}, quorate.Invalid, ""}} {
		on := inmem.New(firstRelease)
		_, err := quorate.Do(t.Context(), on, c.nest)
		if keys := rawKeys(bridge.NewView(firstRelease, on.Data, core.ApplyContext{}), nil, nil); quorate.CodeOf(err) != c.code || keys != c.keys {
			t.Errorf("%+v: %v, keys %q", c.nest, err, keys)
		}
	}
}

func TestDeprecatedTxn(t *testing.T) {
	get, put := mustNewCall(kv.Get{Key: "k"}), mustNewCall(kv.Put{Key: "k", Value: values.Int(3)})
	txn := quorate.Txn{If: []quorate.Condition{{Call: get, Fails: quorate.NotFound}}, Then: []quorate.Call{put}, Else: []quorate.Call{get, get}}
	on := inmem.New(kv.Service)
	for _, want := range []int{1, 2} {
		got, err := quorate.Do(t.Context(), on, txn)
		if err != nil || got.Held != (want == 1) || len(got.Results) != want || got.Results[0].Value.Int() != 3 {
			t.Errorf("%+v, %v", got, err)
		}
	}
	got, err := quorate.Do(t.Context(), inmem.New(firstRelease), Both{})
	if err != nil || len(got.Results) != 2 || got.Results[0].Err.Code != quorate.Failed || got.Results[1].Value.Int() != 7 {
		t.Errorf("as the result of a command: %+v, %v", got, err)
	}
}

func TestError_Outcome(t *testing.T) {
	shared := &quorate.Error{Code: quorate.Unavailable, Message: "lost", OutcomeUnknown: true}
	reply := legacy.Replies([]quorate.Reply{{Revision: 5, Err: shared}})[0]
	filled := *reply.Err.(*quorate.Error)
	if reply.Index != 5 || filled.Outcome != quorate.Unknown || shared.Outcome != quorate.NotApplied || !errors.Is(reply.Err, shared) {
		t.Errorf("%+v with %#v", reply, filled)
	}
	if !errors.Is(reply.Err, &quorate.Error{Code: quorate.Unavailable}) || errors.Is(reply.Err, quorate.Errorf(quorate.Unavailable, "other")) {
		t.Error("Is does not go by the code of a target without a message")
	}
	filled.OutcomeUnknown = false // as a wrapper does that knows only this field
	if quorate.OutcomeUnknown(&filled) || !quorate.OutcomeUnknown(&quorate.Error{Outcome: quorate.Unknown}) {
		t.Error("OutcomeUnknown ignores the field that was set last")
	}
}

func TestDefine_WithoutTables_UsesAny(t *testing.T) {
	on := inmem.New(firstRelease)
	if _, err := quorate.Do(t.Context(), on, Count{"k"}); err != nil || len(on.Data) != 1 {
		t.Errorf("%v, state %v", err, on.Data)
	}
	view := bridge.NewView(firstRelease, on.Data, core.ApplyContext{})
	if size := bridge.Handle(view).StoredBytes(acl.Ranges{{Start: "hits\x00", End: "hits\x01"}}); size == 0 {
		t.Error("its rows do not count toward the limit of a user")
	}
}
