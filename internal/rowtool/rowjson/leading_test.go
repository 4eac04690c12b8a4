package rowjson_test

import (
	"bytes"
	"math"
	"net/netip"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate/internal/rowtool/rowjson"
	"github.com/quorate/quorate/internal/types/codec"
	"github.com/quorate/quorate/internal/types/gotype"
)

type Scope struct{ Tenant, Project string }

type eventKey struct {
	Scope
	At     time.Time
	Serial int8
}

func TestLeadingKey_IsThePrefixOfTheStoredKey(t *testing.T) {
	at := time.Date(2030, 1, 31, 18, 0, 0, 0, time.UTC)
	for _, c := range []struct {
		key   any
		texts []string
	}{
		{"7", []string{"7"}},
		{"null", []string{"null"}},
		{` "a" `, []string{` "a" `}},
		{`{"a":1}`, []string{`{"a":1}`}},
		{"\xff\x00", []string{"\xff\x00"}},
		{[]byte{0xff, 0}, []string{`{"base64":"/wA="}`}},
		{int64(math.MinInt64), []string{"-9223372036854775808"}},
		{uint64(math.MaxUint64), []string{" 18446744073709551615"}},
		{true, []string{"true"}},
		{90 * time.Second, []string{"1m30s"}},
		{at, []string{"2030-01-31T19:00:00+01:00"}},
		{netip.MustParseAddr("10.0.0.9"), []string{"10.0.0.9"}},
		{Scope{"a\x00b", "c"}, []string{"a\x00b", "c"}},
		{eventKey{Scope{"acme", ""}, at, -3}, []string{"acme", "", "2030-01-31T18:00:00Z", "-3"}},
		{struct{ In Scope }{Scope{"a", "b"}}, []string{`{"tenant":"a","project":"b"}`}},
	} {
		keyType := reflect.TypeOf(c.key)
		plan, err := codec.KeyOf(keyType)
		if err != nil {
			t.Fatal(err)
		}
		stored := plan.Append(nil, gotype.Addressable(reflect.ValueOf(c.key)))
		for n := 1; n <= len(c.texts); n++ {
			prefix, err := rowjson.LeadingKey(keyType, false, rowjson.Leading{Texts: c.texts[:n]})
			got := prefix.Bytes
			if err != nil || !bytes.HasPrefix(stored, got) || (len(got) == len(stored)) != (n == len(c.texts)) {
				t.Errorf("%q as %s: %x, %v; the key is %x", c.texts[:n], keyType, got, err, stored)
			}
		}
	}
}

func TestLeadingKey_RefusesOtherText(t *testing.T) {
	const at = "2030-01-31T18:00:00Z"
	for texts, want := range map[string]string{
		"a,b,yesterday":       `field "at" is "yesterday", not a time such as`,
		"a,b," + at + ",":     `field "serial"`,
		"a,b," + at + ",null": `field "serial"`,
		"a,b," + at + ",1.5":  `field "serial"`,
		"a,b," + at + ",128":  `field "serial"`,
		"a,b," + at + ",1,2":  "the key has only 4",
	} {
		if _, err := rowjson.LeadingKey(reflect.TypeFor[eventKey](), false, rowjson.Leading{Texts: strings.Split(texts, ",")}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %s", texts, err, want)
		}
	}
}
