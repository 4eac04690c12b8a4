package api_test

import (
	"bytes"
	"encoding/json"
	"reflect"
	"strings"
	"testing"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/core/watchstep"
	"github.com/quorate/quorate/internal/test/seeds"
	"github.com/quorate/quorate/kv"
	"github.com/quorate/quorate/quoratetest"
	"github.com/quorate/quorate/values"
)

type (
	// cutTexts has a string at each kind of depth.
	cutTexts struct {
		Plain string              `json:"plain"`
		Maybe *string             `json:"maybe"`
		Lists map[string][]string `json:"lists"`
	}
	// cutOptions is shown otherwise than it is stored.
	cutOptions struct {
		Texts  [1]cutTexts `json:"texts,omitempty"`
		Quoted string      `json:"quoted,string"`
	}
	// cutBytes has the types that stay lossless.
	cutBytes struct {
		Text  string
		Bytes []byte
		Key   kv.Key
		Value quorate.Value
	}
	echoOf[T any] struct{ V T }
)

func (e echoOf[T]) Read(*quorate.View) (T, error) { return e.V, nil }

var (
	cutRows    = quorate.NewTable[string, cutTexts]("cut")
	cutService = quorate.Define("cut", cutRows, quorate.Read[echoOf[string]]("STRING", ""), quorate.Read[echoOf[cutTexts]]("TEXTS", ""),
		quorate.Read[echoOf[cutOptions]]("OPTIONS", ""), quorate.Read[echoOf[cutBytes]]("BYTES", ""))
)

// resultJSON returns the JSON of the result of a query.
func resultJSON(t *testing.T, on quorate.Executor, query any) []byte {
	t.Helper()
	call, err := cutService.Call(query)
	if err != nil {
		t.Fatal(err)
	}
	tree := on.Execute(t.Context(), []quorate.Call{call})[0].Value
	bridge.Raw(&call).Packed = true // as a server asks for it
	result := on.Execute(t.Context(), []quorate.Call{call})[0].Value
	whole, err := result.MarshalJSON()
	var pieces bytes.Buffer
	if err != nil || tree.WriteJSON(&pieces) != nil || !bytes.Equal(pieces.Bytes(), whole) {
		t.Fatalf("MarshalJSON gives %.200s, %v, and WriteJSON %.200s", whole, err, &pieces)
	}
	return whole
}

func TestResult_CutString_IsAsInEncodingJSON(t *testing.T) {
	local, r := quoratetest.NewLocal(t, cutService), seeds.Random(t)
	check := func(got []byte, value any) {
		t.Helper()
		want, _ := json.Marshal(value)
		typed, wanted := reflect.New(reflect.TypeOf(value)).Interface(), reflect.New(reflect.TypeOf(value)).Interface()
		if err := json.Unmarshal(got, typed); err != nil || json.Unmarshal(want, wanted) != nil || !reflect.DeepEqual(typed, wanted) {
			t.Fatalf("got %.200s (%v), want %.200s", got, err, want)
		}
	}
	for range 30 {
		whole := strings.Repeat("café 订单 🙂", []int{1, 30, 4000}[r.IntN(3)])
		text := whole[r.IntN(6) : len(whole)-r.IntN(6)]
		texts := cutTexts{text, &text, map[string][]string{"a": {"", text}}}
		check(resultJSON(t, local, echoOf[string]{text}), text)
		check(resultJSON(t, local, echoOf[cutTexts]{texts}), texts)
		check(resultJSON(t, local, echoOf[cutOptions]{cutOptions{[1]cutTexts{texts}, text}}), cutOptions{[1]cutTexts{texts}, text})

		key := text[max(0, len(text)-20):]
		if err := local.Update(t.Context(), func(tx *quorate.Tx) error { cutRows.Put(tx, key, texts); return nil }); err != nil {
			t.Fatal(err)
		}
		err := bridge.Table(cutRows).WatchJSON(t.Context(), bridge.Executor(local), watchstep.JSONWatch{}, func(changes watchstep.JSONChanges) bool {
			check(changes.Rows[0].Key, key)
			check(changes.Rows[0].Value, texts)
			return false
		})
		if err == nil {
			err = local.Update(t.Context(), func(tx *quorate.Tx) error { cutRows.Delete(tx, key); return nil })
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	const cut, lossless = "caf\xc3", `{"base64":"Y2Fmww=="}`
	got := resultJSON(t, local, echoOf[cutBytes]{cutBytes{cut, []byte(cut), cut, values.Bytes(cut)}})
	if want := `{"text":"caf` + "\uFFFD" + `","bytes":` + lossless + `,"key":` + lossless + `,"value":` + lossless + `}`; string(got) != want {
		t.Errorf("got %s, want %s", got, want)
	}
	if got, err := quorate.Ask(t.Context(), local, echoOf[string]{cut}); got != cut {
		t.Errorf("a caller in Go gets %q, %v", got, err)
	}
}
