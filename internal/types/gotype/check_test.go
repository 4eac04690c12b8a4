package gotype_test

import (
	"encoding/json"
	"encoding/json/jsontext"
	jsonv2 "encoding/json/v2"
	"fmt"
	"net/url"
	"reflect"
	"strconv"
	"strings"
	"testing"
	"time"
	"uuid"

	"github.com/quorate/quorate/internal/test/seeds"
	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/internal/types/gotype"
	"github.com/quorate/quorate/values"
)

type (
	// These types have only the methods that came with encoding/json/v2.
	streamedCount      int
	streamedDay        struct{ time.Time }
	streamedBox[T any] struct{ inner T }
	wrapsStreamed      struct{ streamedBox[int] }
	appendedID         struct{ n int }
	appendedPin        string
	// bridgedPin has both generations, and the older one calls encoding/json.
	bridgedPin string
	// aroundStreamed has methods of its own, by which release v0.7.0 has stored it.
	aroundStreamed struct{ Count streamedCount }
)

func (c streamedCount) MarshalJSONTo(e *jsontext.Encoder) error {
	return e.WriteToken(jsontext.String(strings.Repeat("|", int(c))))
}

func (c *streamedCount) UnmarshalJSONFrom(d *jsontext.Decoder) error {
	token, err := d.ReadToken()
	*c = streamedCount(len(token.String()))
	return err
}

func (d streamedDay) MarshalJSONTo(e *jsontext.Encoder) error {
	return e.WriteToken(jsontext.String(d.Format(time.DateOnly)))
}

func (d *streamedDay) UnmarshalJSONFrom(from *jsontext.Decoder) error {
	token, err := from.ReadToken()
	if err == nil {
		d.Time, err = time.Parse(time.DateOnly, token.String())
	}
	return err
}

func (b streamedBox[T]) MarshalJSONTo(e *jsontext.Encoder) error {
	return jsonv2.MarshalEncode(e, [1]T{b.inner})
}

func (b *streamedBox[T]) UnmarshalJSONFrom(d *jsontext.Decoder) error {
	return jsonv2.UnmarshalDecode(d, &[1]*T{&b.inner})
}

func (id appendedID) AppendText(dst []byte) ([]byte, error) {
	return fmt.Appendf(dst, "id-%d", id.n), nil
}

func (id *appendedID) UnmarshalText(text []byte) error {
	_, err := fmt.Sscanf(string(text), "id-%d", &id.n)
	return err
}

func (appendedPin) AppendText(dst []byte) ([]byte, error) { return append(dst, "****"...), nil }

func (bridgedPin) MarshalJSONTo(e *jsontext.Encoder) error {
	return e.WriteToken(jsontext.String("****"))
}
func (p bridgedPin) MarshalJSON() ([]byte, error) { return json.Marshal(p) }

func (a aroundStreamed) MarshalText() ([]byte, error) { return []byte(strconv.Itoa(int(a.Count))), nil }

func (a *aroundStreamed) UnmarshalText(text []byte) error {
	_, err := fmt.Sscan(string(text), (*int)(&a.Count))
	return err
}

func TestJSON_NewerMethods_AreCalledAsByEncodingJSON(t *testing.T) {
	type body struct {
		Count   streamedCount               `json:"count"`
		Day     streamedDay                 `json:"day"`
		Boxes   []*streamedBox[string]      `json:"boxes"`
		Wrapped wrapsStreamed               `json:"wrapped"`
		IDs     map[appendedID][]appendedID `json:"ids"`
	}
	want := body{
		3, streamedDay{time.Date(2027, 1, 2, 0, 0, 0, 0, time.UTC)}, []*streamedBox[string]{{"a"}}, wrapsStreamed{streamedBox[int]{7}},
		map[appendedID][]appendedID{{1}: {{2}}},
	}
	for _, v := range []any{want, appendedPin("1234"), bridgedPin("1234")} {
		if got, text := shown(v), must(json.Marshal(v)); got != string(text) {
			t.Errorf("the APIs show %s, and encoding/json writes %s", got, text)
		}
	}
	for how, read := range readers {
		//lint:ignore SA1026 encoding/json accepts a key with AppendText
		if got, err := read(reflect.TypeFor[body](), must(json.Marshal(want))); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("as %s: got %+v (%v)", how, got, err)
		}
	}
	if gotype.ClassOf(reflect.TypeFor[aroundStreamed]()) != gotype.Adapted {
		t.Error("a type around such methods is no longer stored by its own methods")
	}
}

func TestURL_ThatParseReturns_IsStored(t *testing.T) {
	pieces := []string{"https://", "//", "/", "/", "a", "Köln", " ", "%2F", "%3A", "%20", "%C3", ":", "@", "?", "#", "[::1]", "[fe80::1%25ö]", ".", "*", "\xff", "|", "mailto:"}
	r, parsed := seeds.Random(t), 0
	for range testkit.Size(20_000, 1_000_000) {
		text := ""
		for range r.IntN(7) {
			text += pieces[r.IntN(len(pieces))]
		}
		u, err := url.Parse(text)
		if err != nil {
			continue
		}
		parsed++
		var back url.URL
		stored, err := values.Of(u)
		if err == nil {
			err = stored.Into(&back)
		}
		want := *u
		want.RawPath, want.RawFragment = back.RawPath, back.RawFragment
		if err != nil || want.String() != back.String() || back.Path != u.Path || back.Host != u.Host {
			t.Fatalf("%q is stored as %q: %v", text, stored, err)
		}
	}
	if parsed < 1000 {
		t.Errorf("only %d texts are URLs", parsed)
	}
}

func TestJSON_UUIDOfTheStandardLibrary(t *testing.T) {
	type row struct{ ID uuid.UUID }
	const text = `{"id":"f81d4fae-7dec-11d0-a765-00a0c91e6bf6"}`
	for how, read := range readers {
		if got, err := read(reflect.TypeFor[row](), []byte(text)); err != nil || shown(got) != text {
			t.Errorf("as %s: got %v (%v)", how, got, err)
		}
	}
}
