package packed_test

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"
	"unsafe"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/calls/entry"
	"github.com/quorate/quorate/internal/test/seeds"
	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/internal/types/gotype"
	"github.com/quorate/quorate/internal/types/packed"
	"github.com/quorate/quorate/values"
)

// For random types and values, a packed result has the bytes, the errors and the JSON of release v0.5.0. It is decoded as
// that release decodes it, also into another type.
func TestOf_AgreesWithTheTreesOfARelease(t *testing.T) {
	for seed := range seeds.From(t, testkit.Size[uint64](1000, 20_000)) {
		d := drawer{rand.New(rand.NewPCG(seed, 0))}
		r := d.value(d.typ(4))
		same := func(what string, got, want any) {
			t.Helper()
			if !reflect.DeepEqual(got, want) {
				t.Fatalf("seed %d, type %s: %s:\n got %.600s\nwant %.600s", seed, r.Type(), what, fmt.Sprint(got), fmt.Sprint(want))
			}
		}
		tree, wantErr := oldOf(r, false)
		result, err := packed.Of(r.Interface())
		same("error", fmt.Sprint(err), fmt.Sprint(wantErr))
		if err != nil {
			continue
		}
		bound := packed.ValueBytes + packed.Sizer(r.Type())(r)
		same("Sizer bounds the memory", packed.Memory(result) <= bound, true)

		refusal := entry.Check(quorate.Reply{Value: tree})
		same("Check of the result", entry.Check(quorate.Reply{Value: result}), refusal)
		if refusal != nil {
			continue // it is nested too deeply to leave its node
		}

		wire := oldWire([]byte{0, 0}, tree)
		replies := must(entry.ReadReplies(slices.Concat([]byte{2}, wire, wire)))
		shared := must(entry.ReadRepliesText("\x01" + string(wire)))[0].Value
		other := pick(d, r.Type(), d.typ(2))
		for _, v := range []values.Value{result, replies[0].Value, replies[1].Value, shared, must(values.Of(r.Interface()))} {
			reply := quorate.Reply{Value: v}
			same("bytes", entry.AppendReply(nil, reply), wire)
			same("ReplySize", entry.ReplySize(reply), len(wire))
			same("Memory bounds the bytes", packed.Memory(v)+2 >= len(wire), true)
			same("Check", entry.Check(reply), nil)
			same("JSON", string(must(v.MarshalJSON())), oldJSON(tree, false))
			same("Size", v.Size(), tree.Size())
			same("Walk", walked(v), visible(nil, tree))
			for _, target := range []reflect.Type{r.Type(), other} {
				got, want := reflect.New(target), reflect.New(target)
				err, wantErr := v.Into(got.Interface()), oldInto(tree, want.Elem())
				if target == r.Type() || wantErr == nil {
					same("error of Into", fmt.Sprint(err), fmt.Sprint(wantErr))
					same("Into "+target.String(), dump(got.Elem()), dump(want.Elem()))
				}
				if known := reflect.New(target); packed.IntoKnown(v, known.Interface()) {
					same("error of IntoKnown", nil, wantErr)
					same("IntoKnown", dump(known.Elem()), dump(want.Elem()))
				} else if _, isPacked := packed.ContentOf(v); isPacked && target == r.Type() {
					same("IntoKnown fails", true, wantErr != nil)
				}
				same("Into fails", err != nil, wantErr != nil) // of several faults, it may name another one
			}
			same("Equal", v.Equal(tree) && tree.Equal(v), true)
			same("Text", v.Text(), tree.Text())
			same("Visible", len(v.Visible()), len(tree.Visible()))
			same("Field", v.Field("field1").Equal(tree.Field("field1")), true)
		}
		_, isPacked := packed.ContentOf(result)
		same("HasNames", packed.HasNames(result, r.Type()), isPacked)

		wantShown := must(oldOf(r, true))
		same("Show", string(must(gotype.Hooks.AppendLossless(nil, r.Interface()))), oldJSON(wantShown, true))
		if back := reflect.New(r.Type()).Elem(); oldInto(tree, back) == nil && values.CheckType(r.Type()) == nil {
			same("JSON with a type", string(must(result.As(r.Type()).MarshalJSON())), string(must(tree.As(r.Type()).MarshalJSON())))
		}
	}
}

// dump describes a Go value. Unlike DeepEqual, it takes NaN for NaN and compares Values by content.
func dump(r reflect.Value) string {
	var parts []string
	switch kind := r.Kind(); {
	case r.Type() == reflect.TypeFor[values.Value]():
		return string(oldWire(nil, r.Interface().(values.Value)))
	case (kind == reflect.Pointer || kind == reflect.Slice || kind == reflect.Map) && r.IsNil():
		return "nil"
	case kind == reflect.Pointer:
		return "&" + dump(r.Elem())
	case kind == reflect.Slice || kind == reflect.Array:
		for _, element := range r.Seq2() {
			parts = append(parts, dump(element))
		}
	case kind == reflect.Map:
		for _, key := range gotype.SortedKeys(r) {
			parts = append(parts, dump(key), dump(r.MapIndex(key)))
		}
	case kind == reflect.Struct && r.NumField() > 0 && r.Type().Field(0).IsExported():
		for i := range r.NumField() {
			parts = append(parts, dump(r.Field(i)))
		}
	default:
		return fmt.Sprintf("%#v", r)
	}
	return "{" + strings.Join(parts, ", ") + "}"
}

func walked(v values.Value) (visits []string) {
	packed.Walk(v, func(element values.Value, count int) {
		visits = append(visits, fmt.Sprint(oldWire(nil, element), count))
	})
	return visits
}

// visible appends what walked should return for a tree.
func visible(visits []string, v values.Value) []string {
	if v.Kind() < values.KindList {
		return append(visits, fmt.Sprint(oldWire(nil, v), 0))
	}
	visits = append(visits, fmt.Sprint([]byte{byte(v.Kind()), 0}, len(v.Visible())))
	for _, element := range v.Visible() {
		visits = visible(visits, element)
	}
	return visits
}

func TestCheck_FindsFaultsAtEveryDepth(t *testing.T) {
	nested := func(depth int, v values.Value) values.Value {
		for range depth {
			v = values.List(v)
		}
		return v
	}
	chainOf := func(depth int) (first *chain) {
		for range depth {
			first = &chain{first}
		}
		return first
	}
	cycle := make([]values.Value, 1)
	cycle[0] = values.List(cycle...)
	received := must(entry.ReadReply(oldWire([]byte{0, 0}, nested(2, values.Int(1))))).Value
	for i, c := range []struct {
		result any
		want   string
	}{
		{chainOf(32), "<nil>"},
		{chainOf(33), "nested more than 32"},
		{chainOf(256), "nested more than 32"},
		{[]values.Value{nested(31, values.Int(1))}, "<nil>"},
		{[]values.Value{nested(32, values.Int(1))}, "nested more than 32"},
		{struct {
			Deep *chain
			V    values.Value
		}{chainOf(31), nested(31, values.Int(1))}, "<nil>"},
		{nested(30, received), "<nil>"},
		{nested(31, received), "nested more than 32"},
		{cycle, "nested more than 32"},
		{[]values.Value{values.Map(values.Bytes("k"))}, "a key without a value"},
	} {
		if err := entry.Check(quorate.Reply{Value: must(packed.Of(c.result))}); !strings.Contains(fmt.Sprint(err), c.want) {
			t.Errorf("result %d: got %v, want %s", i, err, c.want)
		}
	}
}

func TestOf_SharesNoMemoryThatMayChange(t *testing.T) {
	short, long, numbers := []byte("a"), bytes.Repeat([]byte("a"), 1000), []int{1}
	v := must(packed.Of(struct {
		Short, Long []byte
		Numbers     []int
	}{short, long, numbers}))
	before := v.String()
	short[0], long[0], numbers[0] = 'b', 'b', 2
	must(packed.Of([]string{"this reuses the buffer of the encoder"}))
	if after := v.String(); after != before {
		t.Errorf("%.50s became %.50s", before, after)
	}
}

func TestOf_RepeatedLongString_IsNotCopied(t *testing.T) {
	text := strings.Repeat("x", 1<<20)
	content, _ := packed.ContentOf(must(packed.Of(slices.Repeat([]string{text}, 100))))
	if len(content.Data) > 200 || len(content.Parts) != 100 || unsafe.StringData(content.Parts[99].Text()) != unsafe.StringData(text) {
		t.Errorf("the result has %d bytes and %d parts", len(content.Data), len(content.Parts))
	}
}

func TestList_BuildsTheTreeOnce(t *testing.T) {
	rows := []house{{Floor: 1}, {Base: Base{strings.Repeat("x", 300)}}}
	v, twin := must(packed.Of(rows)), must(packed.Of(rows))
	var readers sync.WaitGroup
	for range 8 {
		readers.Go(func() {
			if floor := v.List()[0].Field("level").Int(); floor != 1 {
				t.Errorf("the floor is %d", floor)
			}
		})
	}
	readers.Wait()
	if copied := v; &copied.List()[0] != &v.List()[0] {
		t.Error("List has built a second tree")
	}
	if !reflect.DeepEqual(v, twin) {
		t.Error("DeepEqual sees that only one value has built its tree")
	}
	rows[1].City = strings.Repeat("y", 300)
	if reflect.DeepEqual(v, must(packed.Of(rows))) {
		t.Error("DeepEqual overlooks a part")
	}
}

type receiver struct{ got values.Value }

func (r *receiver) FromValue(v values.Value) error {
	r.got = v
	return nil
}

// Programs compare the Values that they get with their own.
func TestInto_GivesTrees(t *testing.T) {
	v, want := must(packed.Of([][]int{{1}})), values.List(values.List(values.Int(1)))
	var whole values.Value
	var elements []values.Value
	var own receiver
	for _, target := range []any{&whole, &elements, &own} {
		if err := v.Into(target); err != nil {
			t.Fatal(err)
		}
	}
	for i, got := range []values.Value{whole, values.List(elements...), own.got, packed.Unpack(v), must(values.Of([][]int{{1}}))} {
		if !reflect.DeepEqual(got, want) {
			t.Errorf("value %d is %#v", i, got)
		}
	}
}

func TestHasNames_OtherFields(t *testing.T) {
	type own struct{ A, B int }
	for _, sent := range []any{
		[]struct{ A, C int }{{}}, []struct{ B, A int }{{}}, []struct{ A int }{{}}, []struct{ A, B, C int }{{}},
		[]values.Value{values.Map(values.Bytes("a"), values.Int(1), values.Bytes("c"), values.Int(1))},
	} {
		if packed.HasNames(must(packed.Of(sent)), reflect.TypeFor[[]*own]()) {
			t.Errorf("%T has the names of %T", sent, own{})
		}
	}
}

// The result of another release may have other fields than the type with which it is marked.
func TestAppendJSON_OtherFields(t *testing.T) {
	type own struct{ A, B string }
	type withHidden struct {
		A      string
		Hidden int `json:"-" quorate:"store"`
	}
	for want, sent := range map[string]any{
		`{"a":"1","b":"2"}`:         own{"1", "2"},
		`{"a":"h"}`:                 withHidden{"h", 3},
		`{"b":"1","a":"2"}`:         struct{ B, A string }{"1", "2"},
		`{"aa":"1","b":"2"}`:        struct{ Aa, B string }{"1", "2"},
		`{"a":"1"}`:                 struct{ A string }{"1"},
		`{"a":"1","b":"2","c":"3"}`: struct{ A, B, C string }{"1", "2", "3"},
	} {
		if got := must(must(packed.Of(sent)).As(reflect.TypeFor[*own]()).MarshalJSON()); string(got) != want {
			t.Errorf("%+v is written as %s, want %s", sent, got, want)
		}
	}
}

func TestIntoKnown_UnknownName_Fails(t *testing.T) {
	for _, sent := range []any{[]struct{ A, C int }{{}}, []values.Value{values.Map(values.Bytes("c"), values.Int(1))}} {
		if packed.IntoKnown(must(packed.Of(sent)), new([]struct{ A, B int })) {
			t.Errorf("%T has only known names", sent)
		}
	}
}

// BenchmarkPage has the steps that a page of 1,000 rows takes on the node and in the client.
func BenchmarkPage(b *testing.B) {
	type row struct {
		Service, Host string
		Port, Weight  int64
		Healthy       bool
		Tags          []string
		Started       time.Time
	}
	type page = quorate.Page[string, row]
	one := row{"checkout-1", "host-000100.eu-west.example.com", 8000, 100, true, []string{"zone=eu-west-1b", "version=2.14.3", "canary=false"}, time.Unix(1.79e9, 0)}
	result := page{Keys: slices.Repeat([]string{"i/0000100"}, 1000), Rows: slices.Repeat([]row{one}, 1000)}
	v := must(packed.Of(result))
	wire := entry.AppendReply(nil, quorate.Reply{Value: v})
	var text []byte
	for _, step := range []struct {
		name string
		run  func()
	}{
		{"size", func() { packed.Sizer(reflect.TypeFor[page]())(reflect.ValueOf(result)) }},
		{"encode", func() { must(packed.Of(result)) }},
		{"JSON", func() { text = must(v.As(reflect.TypeFor[page]()).AppendJSON(text[:0])) }},
		{"receive", func() { must(entry.ReadReply(wire)) }},
		{"decode", func() { must(0, v.Into(new(page))) }},
	} {
		b.Run(step.name, func(b *testing.B) {
			for b.Loop() {
				step.run()
			}
		})
	}
}
