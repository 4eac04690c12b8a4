package gotype_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"math/big"
	"net"
	"net/netip"
	"net/url"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate/internal/types/args"
	"github.com/quorate/quorate/internal/types/codec"
	"github.com/quorate/quorate/internal/types/gotype"
	"github.com/quorate/quorate/internal/types/jsonschema"
	"github.com/quorate/quorate/internal/types/shape"
	"github.com/quorate/quorate/values"
)

// These tests check the rules of the package where they take effect: in packages values, codec, args and shape.

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func addressable(value any) reflect.Value { return gotype.Addressable(reflect.ValueOf(value)) }

func storedRow(value any) ([]byte, error) {
	return must(codec.RowOf(reflect.TypeOf(value))).Append(nil, addressable(value), nil)
}

func readRow(t reflect.Type, stored []byte) (any, error) {
	v := reflect.New(t).Elem()
	err := must(codec.RowOf(t)).Read(new(codec.Reader), stored, v)
	return v.Interface(), err
}

func storedKey(value any) []byte {
	return must(codec.LeadingKeyOf(reflect.TypeOf(value))).Append(nil, addressable(value))
}

// argument is an operation whose only argument, v, has the type of a value.
type argument struct {
	*args.StructCodec
	operation reflect.Value
}

func argumentOf(value any) argument {
	v := reflect.New(reflect.StructOf([]reflect.StructField{{Name: "V", Type: reflect.TypeOf(value)}})).Elem()
	v.Field(0).Set(reflect.ValueOf(value))
	return argument{must(args.CodecOf(v.Type())), v}
}

func (a argument) fromJSON(text string) ([][]byte, error) {
	return a.FromJSON("OP", []byte(`{"v":`+text+`}`))
}

func (a argument) fromText(text string) ([][]byte, error) {
	return a.FromText("OP", [][]byte{[]byte(text)})
}

// check fails unless the arguments are those that a Go caller sends.
func (a argument) check(t *testing.T, how string, got [][]byte, err error) {
	t.Helper()
	if want := must(a.FromStruct(a.operation)); err != nil || !slices.EqualFunc(got, want, bytes.Equal) {
		t.Errorf("%s gives the arguments %q (%v), want %q", how, got, err, want)
	}
}

func bind[C any](list [][]byte, err error) C {
	return must(args.NewBinder(reflect.TypeFor[C](), must(args.CodecOf(reflect.TypeFor[C]()))).New(must(list, err))).(C)
}

// answer returns a result as an API gets it.
func answer(value any) values.Value { return must(values.Of(value)).As(reflect.TypeOf(value)) }

func bigInt(text string) *big.Int {
	n, _ := new(big.Int).SetString(text, 10)
	return n
}

var (
	home      = netip.MustParseAddr("127.0.0.1")
	christmas = time.Date(2026, 12, 24, 0, 0, 0, 0, time.UTC)
)

func TestOwnTypes_ReadAndSentBack_AreUnchanged(t *testing.T) {
	for _, c := range []struct {
		value      any
		json, text string
	}{
		{cents(1234), `12.34`, `12.34`},
		{cents(1200), `12.00`, `12.00`},
		{color(2), `"green"`, `green`},
		{[]color{1, 2}, `["red","green"]`, `["red","green"]`},
		{id{1, 2, 3, 4}, `"01020304"`, `01020304`},
		{email("a@b"), `"a@b"`, `a@b`},
		{day(christmas), `"2026-12-24"`, `2026-12-24`},
		{tags{"a", "b"}, `"a,b"`, `a,b`},
		{price{1200}, `{"amount":12.00}`, `{"amount":12.00}`},
		{person{"Ann"}, `{"firstName":"Ann"}`, `{"firstName":"Ann"}`},
		{extended{Base{"a"}, 1}, `{"extra":1,"name":"a"}`, `{"extra":1,"name":"a"}`},
		{struct {
			price
			N int
		}{price{1200}, 1}, `{"amount":12.00,"n":1}`, ""},
		{event{christmas, "eve"}, `{"time":"2026-12-24T00:00:00Z","name":"eve"}`, ""},
		{net.ParseIP("127.0.0.1"), `"127.0.0.1"`, `127.0.0.1`},
		{json.RawMessage(`{"b": 1e400,"a":"<"}`), `{"b": 1e400,"a":"<"}`, `{"b": 1e400,"a":"<"}`},
		{json.RawMessage(`"12"`), `"12"`, `"12"`},
		{json.RawMessage(nil), `null`, ``},
		{home, `"127.0.0.1"`, `127.0.0.1`},
		{netip.Addr{}, `""`, ``},
		{*bigInt("-123456789012345678901234567890"), `-123456789012345678901234567890`, `-123456789012345678901234567890`},
		{big.NewInt(7), `7`, `7`},
		{big.NewRat(1, 3), `"1/3"`, `1/3`},
		{must(url.Parse("http://a:b@c/d")), `"http://a:b@c/d"`, `http://a:b@c/d`},
		{anything{"12"}, `"12"`, `"12"`},
		{anything{12.0}, `12`, `12`},
		{anything{"a"}, `"a"`, `a`},
		{tree{[]tree{{}}}, `[null]`, `[null]`},
		{point{1, 2}, `{"y":2,"x":1}`, ""},
		{&message{"hi"}, `["hi"]`, `["hi"]`},
		{map[id]cents{{2}: 1, {1}: 2}, `{"01000000":0.02,"02000000":0.01}`, ""},
		{map[color]*message{2: nil, 1: {"a"}}, `{"red":["a"],"green":null}`, ""},
		{map[netip.Addr][2]json.RawMessage{home: {[]byte("1")}}, `{"127.0.0.1":[1,null]}`, ""},
		{struct{ Doc json.RawMessage }{}, `{"doc":null}`, ""},
	} {
		t.Run(fmt.Sprintf("%T %s", c.value, c.json), func(t *testing.T) {
			result, a := answer(c.value), argumentOf(c.value)
			if got, direct := must(result.MarshalJSON()), must(must(values.Show(c.value)).MarshalJSON()); string(got) != c.json || string(direct) != c.json {
				t.Errorf("it is answered as %s and shown as %s", got, direct)
			}
			list, err := a.fromJSON(c.json)
			a.check(t, "its JSON", list, err)
			if shown := must(result.Shown()); shown.Kind() != values.KindMap {
				if shown.String() != c.text {
					t.Errorf("its text is %s, want %s", shown, c.text)
				}
				list, err = a.fromText(c.text)
				a.check(t, "its text", list, err)
			}
			stored := must(storedRow(c.value))
			if row := must(readRow(reflect.TypeOf(c.value), stored)); !reflect.DeepEqual(row, c.value) {
				t.Errorf("as a row it is read as %#v", row)
			}
			into := reflect.New(reflect.TypeOf(c.value))
			if err := result.Into(into.Interface()); err != nil || !bytes.Equal(must(storedRow(into.Elem().Interface())), stored) {
				t.Errorf("a Go caller gets %#v: %v", into.Elem(), err)
			}
		})
	}
}

// These values are shown, but their types do not read that form.
func TestOwnTypes_ThatAreNotReadBack_AreShown(t *testing.T) {
	for _, c := range []struct {
		value any
		want  string
	}{
		{color(0), `0`},
		{map[color]int{0: 1}, `{"0":1}`},
		{email(""), `""`},
		{percent(250), `2.5`},
	} {
		if _, err := argumentOf(c.value).fromJSON(c.want); shown(c.value) != c.want || err == nil {
			t.Errorf("a %T is shown as %s, want %s; as an argument: %v", c.value, shown(c.value), c.want, err)
		}
	}
	if got := shown(digest{10, 11}); got != `"0a0b"` {
		t.Errorf("bytes with only a marshaler are shown as %s", got)
	}
}

// The twin of each value has the same structure and no methods.
func TestMethods_ChangeNoBytes_AndThePlainFormIsRefused(t *testing.T) {
	for _, c := range []struct {
		value, twin any
		refused     bool
	}{
		{cents(1234), int64(1234), false},
		{json.RawMessage("[1]"), []byte("[1]"), false},
		{password("x"), "x", false},
		{color(2), uint8(2), true},
		{[]color{1, 2}, []byte{1, 2}, true},
		{id{1, 2, 3, 4}, [4]byte{1, 2, 3, 4}, true},
		{net.IP{127, 0, 0, 1}, []byte{127, 0, 0, 1}, true},
		{net.IP{192, 168, 0, 1}, []byte{192, 168, 0, 1}, true},
		{day(christmas), christmas, true},
		{person{"Ann"}, struct{ FirstName string }{"Ann"}, true},
		{map[color]bool{1: true}, map[uint8]bool{1: true}, true},
	} {
		t.Run(fmt.Sprintf("%T", c.value), func(t *testing.T) {
			a, twin, plain := argumentOf(c.value), argumentOf(c.twin), must(values.Of(c.twin))
			list, err := twin.FromStruct(twin.operation)
			a.check(t, "its twin", list, err)
			if !bytes.Equal(must(storedRow(c.value)), must(storedRow(c.twin))) || !answer(c.value).Equal(plain) {
				t.Error("its row or its result differs from that of its twin")
			}
			if _, isMap := c.twin.(map[uint8]bool); !isMap && !bytes.Equal(storedKey(c.value), storedKey(c.twin)) {
				t.Error("its key differs from that of its twin")
			}
			_, errJSON := a.fromJSON(string(must(plain.MarshalJSON())))
			_, errText := a.fromText(plain.String())
			if c.refused && (errJSON == nil || errText == nil) {
				t.Errorf("its plain form gives %v in JSON, and %v as text", errJSON, errText)
			}
		})
	}
}

func TestMethods_BadInput_IsRefused(t *testing.T) {
	for _, c := range []struct {
		value            any
		json, text, want string
	}{
		{cents(0), `-5`, `-5`, "it is negative"},
		{price{}, `{"amount":"x"}`, `{"amount":"x"}`, "invalid syntax"},
		{price{}, `{"amount":-5}`, `{"amount":-5}`, "it is negative"},
		{payment{}, `{"amount":-5,"card":"4111"}`, `{"amount":-5,"card":"4111"}`, "it is negative"},
		{color(0), `"blue"`, `blue`, "is not a valid gotype_test.color: no such color"},
		{id{}, `"0102030405"`, `0102030405`, "panic"},
		{email(""), `"ann"`, `ann`, "it has no @"},
		{net.IP{}, `"nope"`, `nope`, "invalid IP address"},
		{json.RawMessage{}, `{`, "{\n", "not JSON"},
		{home, `"1.2"`, `1.2`, "is not a valid netip.Addr"},
		{big.Int{}, `1.5`, `1.5`, "is not a valid big.Int"},
		{point{}, `{"x":13,"y":0}`, `{"x":13,"y":0}`, "unlucky"},
		{&message{}, `["fail"]`, `["fail"]`, "it fails"},
		{sealed{}, `"s3cret"`, `s3cret`, "lose or change the field secret"},
		{map[id]int{}, `{"x":1}`, `{"x":1}`, `has the key "x"`},
		{account{}, `{"name":"a","age":1,"hash":"h"}`, `{"name":"a","age":1,"hash":"h"}`, "is not known"},
	} {
		a := argumentOf(c.value)
		_, errJSON := a.fromJSON(c.json)
		_, errText := a.fromText(c.text)
		if !strings.Contains(fmt.Sprint(errJSON), c.want) || !strings.Contains(fmt.Sprint(errText), c.want) {
			t.Errorf("%T: %v and %v, want %q", c.value, errJSON, errText, c.want)
		}
	}
}

func TestMethods_UsedDuringInitialization_AreNotCached(t *testing.T) {
	sizeNames = nil
	a := argumentOf(size(0))
	sizeNames = map[size]string{0: "null"}
	if _, err := a.fromJSON("null"); !gotype.Of(reflect.TypeFor[size]()).Methods.Nullable() || !strings.Contains(fmt.Sprint(err), "it is not used") {
		t.Errorf("the zero is shown as %s, and null gives %v", shown(size(0)), err)
	}
}

func TestMethods_OfAnOperation_ReadWhatTheyWrite(t *testing.T) {
	prices, persons := must(args.CodecOf(reflect.TypeFor[price]())), must(args.CodecOf(reflect.TypeFor[person]()))
	var read price
	err := prices.ReadJSON(reflect.ValueOf(&read).Elem(), []byte(`{"amount":12}`))
	if got := bind[price](prices.FromJSON("OP", []byte(`{"amount":12}`))); got.Amount != 1200 || read != got || err != nil {
		t.Errorf("the operation gets %v and %v: %v", got, read, err)
	}
	if got := bind[person](persons.FromJSON("OP", []byte(`{"firstName":"Ann"}`))); got.FirstName != "Ann" {
		t.Errorf("the operation gets %v", got)
	}
	for _, body := range []string{`{"first_name":"Ann"}`, `{"first_name":"Ann","more":1}`} {
		if _, err := persons.FromJSON("OP", []byte(body)); err == nil {
			t.Errorf("%s is accepted", body)
		}
	}
}

func TestMethods_AreNotBypassed(t *testing.T) {
	for body, want := range map[string]any{
		`{"amount":12,"card":"4111"}`:       payment{1200, "4111"},
		`{"userName":"ann","password":"a"}`: signup{"ann", "61"},
	} {
		a := argumentOf(want)
		list, err := a.fromJSON(body)
		a.check(t, body, list, err)
	}
	if _, err := argumentOf(tags{}).fromJSON(`["a,b"]`); err == nil {
		t.Error("the plain form gives a value that the methods cannot read")
	}
	payments := must(args.CodecOf(reflect.TypeFor[payment]()))
	if got := bind[payment](payments.FromJSON("OP", []byte(`{"amount":12,"card":"4111"}`))); got != (payment{1200, "4111"}) {
		t.Errorf("the operation gets %v", got)
	}
	if _, err := payments.FromJSON("OP", []byte(`{"amount":-5,"card":"4111"}`)); !strings.Contains(fmt.Sprint(err), "it is negative") {
		t.Errorf("an operation that its unmarshaler refuses: %v", err)
	}
	var read payment
	if err := payments.ReadJSON(reflect.ValueOf(&read).Elem(), []byte(`{"amount":12,"card":"4111"}`)); err != nil || read != (payment{1200, "4111"}) {
		t.Errorf("read into a struct, the operation is %v: %v", read, err)
	}
}

func TestMethods_ThatFail_LeaveTheRestReadable(t *testing.T) {
	row := struct {
		IP       net.IP
		Refund   refund
		Vault    vault
		Password password
	}{net.IP("127.0.0.1"), -5, vault{"s3cret"}, "s3cret"}
	const want = `{"ip":"127.0.0.1","refund":"(stored as -5)","vault":"(the marshaler of gotype_test.vault has failed)","password":"***"}`
	if got, err := answer(row).MarshalJSON(); string(got) != want {
		t.Errorf("the answer is %s: %v", got, err)
	}
}

func TestMaps_StoredOrder_DoesNotDependOnText(t *testing.T) {
	value := map[backward]bool{{1}: true, {2}: false}
	stored := must(storedRow(value))
	if got, err := readRow(reflect.TypeOf(value), stored); string(stored) != "\x01\x02\x01\x01\x02\x00" || !reflect.DeepEqual(got, value) {
		t.Errorf("the row is %q, and is read as %v: %v", stored, got, err)
	}
	if _, err := readRow(reflect.TypeOf(value), []byte("\x01\x02\x02\x00\x01\x01")); err == nil {
		t.Error("a map that is not in order is read")
	}
}

func TestAdapter_Failure_IsAnError(t *testing.T) {
	for _, value := range []any{sealed{"s3cret"}, &message{"fail"}} {
		a := argumentOf(value)
		_, errRow := storedRow(value)
		_, errArgs := a.FromStruct(a.operation)
		if _, errResult := values.Of(value); errRow == nil || errArgs == nil || errResult == nil {
			t.Errorf("%T: the errors are %v, %v and %v", value, errRow, errArgs, errResult)
		}
	}
	if _, err := readRow(reflect.TypeOf(home), must(storedRow("nope"))); !strings.Contains(fmt.Sprint(err), "not a valid netip.Addr") {
		t.Errorf("a damaged row: %v", err)
	}
}

func TestMethods_HideSecrets(t *testing.T) {
	type session struct {
		Login
		Until int
	}
	type readable struct {
		Session
		Until int
	}
	for want, value := range map[string]any{
		`"***"`:                    password("s3cret"),
		`{"a":["***"]}`:            map[string][]*password{"a": {new(password("s3cret"))}},
		`{"user":"ann"}`:           Login{"ann", "s3cret"},
		`{"user":"ann","until":1}`: session{Login{"ann", "s3cret"}, 1},
		`{"user":"ann","until":2}`: readable{Session{"ann", "s3cret"}, 2},
		`"redacted"`:               redacted("red"),
		`{"name":"ann","age":1}`:   account{Name: "ann", Hash: "s3cret", Age: 1},
	} {
		result, into := answer(value), reflect.New(reflect.TypeOf(value))
		if got := string(must(result.MarshalJSON())); got != want {
			t.Errorf("%T is answered as %s, want %s", value, got, want)
		}
		if err := result.Into(into.Interface()); err != nil || !reflect.DeepEqual(into.Elem().Interface(), value) {
			t.Errorf("a Go caller gets %+v: %v", into.Elem(), err)
		}
	}
}

func TestHiddenFields(t *testing.T) {
	full, kept := account{"ann", "hash", "cache", 30}, account{"ann", "hash", "", 30}
	c := must(args.CodecOf(reflect.TypeOf(full)))
	if row := must(readRow(reflect.TypeOf(full), must(storedRow(full)))); row != kept {
		t.Errorf("the row is read as %+v", row)
	}
	if got := bind[account](c.FromStruct(reflect.ValueOf(full))); got != kept {
		t.Errorf("from Go the operation gets %+v", got)
	}
	if got := bind[account](c.FromText("OP", [][]byte{[]byte("ann"), []byte("30")})); got != (account{Name: "ann", Age: 30}) {
		t.Errorf("from text the operation gets %+v", got)
	}
	_, errText := c.FromText("OP", [][]byte{[]byte("ann"), []byte("30"), []byte("hash")})
	if _, err := c.FromJSON("OP", []byte(`{"name":"ann","age":30,"hash":"h"}`)); err == nil || errText == nil {
		t.Errorf("JSON or text can set the hidden field: %v, %v", err, errText)
	}
	signature := args.NewSignature(c, reflect.TypeOf(full))
	arguments, result := jsonschema.Of(&signature)
	untyped := must(values.Of(full))
	stored := must(readRow(reflect.TypeOf(untyped), must(storedRow(untyped))))
	if all := fmt.Sprintf("%s %s %s %v %v %v", arguments, result, c.Usage(), c.Arguments(), untyped, stored); strings.Contains(all, "hash") {
		t.Errorf("the hidden field is shown: %s", all)
	}
	if n, m := len(shape.Of(reflect.TypeOf(full)).Fields), len(shape.Arguments(reflect.TypeOf(full)).Fields); n != 3 || m != 3 {
		t.Errorf("the shapes have %d and %d fields, want 3", n, m)
	}
}

func TestKeys_Order(t *testing.T) {
	addr := netip.MustParseAddr
	for _, ascending := range [][]any{
		{*bigInt("-18446744073709551616"), *big.NewInt(-256), *big.NewInt(-255), *big.NewInt(-1), *big.NewInt(0), *big.NewInt(9), *big.NewInt(10), *big.NewInt(256)},
		{netip.Addr{}, addr("10.0.0.9"), addr("10.0.0.10"), addr("255.0.0.0"), addr("::1"), addr("::1%eth0"), addr("::ffff:1.2.3.4")},
		{*big.NewRat(10, 1), *big.NewRat(9, 1)}, // by text
		{point{9, -1}, point{1, 0}, point{2, 0}},
	} {
		var last []byte
		for _, key := range ascending {
			stored, v := storedKey(key), reflect.New(reflect.TypeOf(key)).Elem()
			rest, ok := must(codec.LeadingKeyOf(v.Type())).Read(v, append(slices.Clone(stored), 7))
			if !ok || len(rest) != 1 || !must(values.Of(v.Interface())).Equal(must(values.Of(key))) || bytes.Compare(last, stored) >= 0 {
				t.Errorf("the key %v is %x after %x, and is read as %v (%v)", key, stored, last, v, ok)
			}
			last = stored
		}
	}
}

// These bytes are stored, and must never change.
func TestAdaptedTypes_StoredBytes(t *testing.T) {
	for want, got := range map[string][]byte{
		"\x7f\xff\xff\xfe\xfe\xff\x00\x01":     storedKey(*big.NewInt(-256)),
		"\x20\x7f\x00\xff\x00\xff\x01\x00\x01": storedKey(home),
		"\x01\x09127.0.0.1":                    must(storedRow(home)),
		"\x01\x04-256":                         must(storedRow(*big.NewInt(-256))),
		"\x01\x02\x04\x02":                     must(storedRow(point{1, 2})),
		"\x01":                                 must(storedRow(struct{ N big.Int }{})),
		"\x01\x02": must(storedRow(struct {
			A int
			N big.Int
		}{1, *new(big.Int).Sub(big.NewInt(5), big.NewInt(5))})),
		`{"kind":"adapted","elem":{"kind":"string"},"form":"text like \"0\""}`:     must(json.Marshal(shape.Of(reflect.TypeFor[big.Int]()))),
		`{"kind":"adapted","elem":{"kind":"string"},"form":"adapter \"message\""}`: must(json.Marshal(shape.Of(reflect.TypeFor[message]()))),
	} {
		if string(got) != want {
			t.Errorf("%q, want %q", got, want)
		}
	}
}

func TestShape_AnotherAdapterIsNoticed(t *testing.T) {
	all := []any{"", home, big.Int{}, anything{}, url.URL{}, message{}, point{}, storedPoint{}}
	for i, old := range all {
		for k, own := range all {
			a, b := shape.Of(reflect.TypeOf(old)), shape.Of(reflect.TypeOf(own))
			if errRow, errKey := shape.CompareRows(a, b), shape.CompareKeys(a, b); (errRow == nil) != (i == k) || (errKey == nil) != (i == k) {
				t.Errorf("from %T to %T: %v, %v", old, own, errRow, errKey)
			}
		}
	}
}

func TestShape_OrderedKeysDiffer(t *testing.T) {
	type named struct{ Addr netip.Addr }
	for _, pair := range [][2]any{
		{home, netip.Prefix{}},
		{struct{ netip.Addr }{}, netip.Prefix{}},
		{named{}, struct{ Addr netip.Prefix }{}},
		{big.Int{}, big.Rat{}},
	} {
		if shape.CompareKeys(shape.OfKey(reflect.TypeOf(pair[0])), shape.OfKey(reflect.TypeOf(pair[1]))) == nil {
			t.Errorf("a key may change from %T to %T", pair[0], pair[1])
		}
	}
	for _, key := range []any{named{home}, struct{ netip.Addr }{home}} {
		err := shape.CompareKeys(shape.OfKey(reflect.TypeOf(home)), shape.OfKey(reflect.TypeOf(key)))
		if err != nil || !bytes.Equal(storedKey(key), storedKey(home)) {
			t.Errorf("%T has the key %x: %v", key, storedKey(key), err)
		}
	}
}

func TestPlainFirst_DefaultsAndOldExportsKeepTheirMeaning(t *testing.T) {
	type defaults struct {
		Fee   cents      `default:"100"`
		Tip   cents      `default:"1.50"`
		Color color      `default:"green"`
		IP    net.IP     `default:"127.0.0.1"`
		Addr  netip.Addr `default:"127.0.0.1"`
		Price price      `default:"{\"amount\":7}"`
	}
	want := defaults{100, 150, 2, net.ParseIP("127.0.0.1"), home, price{7}}
	if got := bind[defaults](nil, nil); !reflect.DeepEqual(got, want) {
		t.Errorf("the defaults are %+v", got)
	}
	for origin, want := range map[args.Origin]int64{args.FromPlainExport: 12, args.FromExport: 1200, args.FromCaller: 1200} {
		a := argumentOf(price{})
		err := a.ReadStored(a.operation, map[string]json.RawMessage{"v": []byte(`{"amount":12}`)}, origin, nil)
		if got := a.operation.Field(0).Interface(); err != nil || got != (price{want}) {
			t.Errorf("origin %v: %v (%v), want %d", origin, got, err, want)
		}
	}
}

func TestSchemas(t *testing.T) {
	for want, value := range map[string]any{
		`{"type":"string"}`:                  id{},
		`{}`:                                 cents(0),
		`{"type":["string","null"]}`:         &home,
		`{"type":"array","items":{"anyOf":[`: []color{},
		`{"type":"object","properties":{"y"`: point{},
	} {
		signature := args.NewSignature(argumentOf(value).StructCodec, reflect.TypeOf(value))
		arguments, result := jsonschema.Of(&signature)
		if want == `{}` && !strings.Contains(string(arguments), `"v":{}`) || !strings.HasPrefix(string(result), want) {
			t.Errorf("%T: the schemas are %s and %s, want %s", value, arguments, result, want)
		}
		if strings.Contains(want, "string") && !strings.Contains(string(arguments), `"v":`+want) {
			t.Errorf("%T: the schema of the arguments is %s, want %s", value, arguments, want)
		}
	}
}

func TestCondition_ComparesTheExactForm(t *testing.T) {
	const long = "100000000000000000001"
	for _, c := range []struct {
		result, fromGo any
		fromJSON       string
		want           bool
	}{
		{cents(1234), cents(1234), `12.34`, true},
		{cents(1200), 1200, `12`, true},
		{cents(1200), 12, `1200`, false},
		{[]cents{1}, []cents{1}, `[0.01]`, true},
		{color(1), color(1), `"red"`, true},
		{color(1), 1, `"red"`, true},
		{password("x"), password("x"), `"x"`, true},
		{password("x"), password("wrong"), `"***"`, false},
		{bigInt(long), bigInt(long), long, true},
		{bigInt(long), bigInt("100000000000000000000"), `100000000000000000000`, false},
		{(*big.Int)(nil), (*big.Int)(nil), `null`, true},
	} {
		txns := args.TxnCodec{
			Lookup:    func(string) (args.Codec, error) { return args.CodecOf(reflect.TypeFor[struct{}]()) },
			OwnResult: func(string) reflect.Type { return reflect.TypeOf(c.result) },
		}
		for how, list := range map[string][][]byte{
			"Go":   must(args.Txn{If: []args.Condition{{Equals: answer(c.fromGo)}}}.Encode()),
			"JSON": must(txns.FromJSON("TXN", []byte(`{"if":[{"q":{},"equals":`+c.fromJSON+`}]}`))),
		} {
			if met, err := must(args.DecodeTxn(list)).If[0].Met(must(values.Of(c.result))); met != c.want || err != nil {
				t.Errorf("%T %v, expected from %s as %s: %v, %v", c.result, c.result, how, list[len(list)-1], met, err)
			}
		}
	}
}

func TestRegister_Mistakes(t *testing.T) {
	type late struct{ n int }
	type wrapper struct {
		id
		note string
	}
	refusal := values.CheckType(reflect.TypeOf(late{n: 1}))
	for want, err := range map[string]error{
		"values.Register":           refusal,
		"func init runs too late":   gotype.Register("a", func(late) (int, error) { return 0, nil }, func(int) (late, error) { return late{}, nil }),
		"only a named struct":       gotype.Register("a", func(cents) (int, error) { return 0, nil }, func(int) (cents, error) { return 0, nil }),
		"contains the type itself":  gotype.Register("a", func(late) ([]late, error) { return nil, nil }, func([]late) (late, error) { return late{}, nil }),
		"cannot be changed":         gotype.RegisterJSON(func(string) ([]byte, error) { return nil, nil }, func([]byte) (string, error) { return "", nil }),
		"wrapper has no exported":   values.CheckType(reflect.TypeOf(struct{ W wrapper }{wrapper{note: ""}})),
		"big.Float has no exported": values.CheckType(reflect.TypeFor[big.Float]()),
		"has keys of type *big.Int": values.CheckType(reflect.TypeFor[map[*big.Int]bool]()),
		"== compares a time zone":   values.CheckType(reflect.TypeFor[map[time.Time]int]()),
	} {
		if !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%v, want %q", err, want)
		}
	}
}

func TestEmptyMaps_ComeBackUsable(t *testing.T) {
	type inner struct {
		Counts map[string]int
		Limits map[string]int `default:"{\"a\":1}"`
	}
	type row struct {
		First  map[string]int
		Number int
		Inner  inner
		Pair   [2]map[int]bool
		Last   map[string]int
	}
	for _, number := range []int{0, 1} {
		got := must(readRow(reflect.TypeFor[row](), must(storedRow(row{Number: number})))).(row)
		if got.First == nil || got.Inner.Counts == nil || got.Pair[1] == nil || got.Last == nil {
			t.Errorf("a row has a nil map: %#v", got)
		}
		if again := must(storedRow(got)); !bytes.Equal(again, must(storedRow(row{Number: number}))) {
			t.Errorf("empty maps change the row to %x", again)
		}
	}
	if got := must(readRow(reflect.TypeFor[map[int]int](), []byte{codec.RowVersion})).(map[int]int); got == nil {
		t.Error("a row that is a map is nil")
	}
	c := must(args.CodecOf(reflect.TypeFor[row]()))
	for _, got := range []row{
		bind[row](c.FromStruct(reflect.ValueOf(row{Last: map[string]int{}}))),
		bind[row](c.FromJSON("OP", []byte(`{"number":0,"inner":{},"pair":[{},{}],"last":{}}`))),
	} {
		// An operation may take a nil argument for one that was left out.
		if got.First != nil || got.Last == nil || got.Inner.Counts == nil || got.Inner.Limits["a"] != 1 {
			t.Errorf("the operation gets %#v", got)
		}
	}
}
