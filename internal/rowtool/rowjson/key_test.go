package rowjson_test

import (
	"encoding/json"
	"fmt"
	"reflect"
	"strings"
	"testing"

	"github.com/quorate/quorate/internal/rowtool/rowjson"
	"github.com/quorate/quorate/internal/types/args"
	"github.com/quorate/quorate/internal/types/codec"
)

func codecOf[K any](t *testing.T) rowjson.Codec {
	key, errKey := codec.KeyOf(reflect.TypeFor[K]())
	row, errRow := codec.RowOf(reflect.TypeFor[string]())
	if errKey != nil || errRow != nil {
		t.Fatal(errKey, errRow)
	}
	return rowjson.Typed(reflect.TypeFor[K](), reflect.TypeFor[string](), key, row)
}

type (
	place struct {
		Tenant string `default:"acme"`
		Shelf  int
	}
	// seat has other names in its JSON, which omits an empty hall.
	seat     struct{ HallName, RowName string }
	seatJSON struct {
		HallName string `json:"hall,omitempty"`
		RowName  string `json:"row"`
	}
	document struct {
		Place place
		Extra json.RawMessage
		Name  string
	}
)

func (s seat) MarshalJSON() ([]byte, error) { return json.Marshal(seatJSON(s)) }

func (s *seat) UnmarshalJSON(raw []byte) error { return json.Unmarshal(raw, (*seatJSON)(s)) }

func TestKey_NeedsEachField(t *testing.T) {
	documents, seats := codecOf[document](t), codecOf[seat](t)
	for _, c := range []struct {
		table     rowjson.Codec
		key, want string
	}{
		{documents, `{"place":{"tenant":"","shelf":0},"extra":null,"name":{"base64":"/w=="}}`, ""},
		{documents, `null`, `field "key" is null`},
		{documents, `{}`, `field "key.extra" is missing`},
		{documents, `{"place":{"tenant":"","shelf":0},"extra":1}`, `field "key.name" is missing`},
		{documents, `{"place":null,"extra":1,"name":""}`, `field "key.place" is null`},
		{documents, `{"place":{"shelf":0},"extra":1,"name":""}`, `field "key.place.tenant" is missing`},
		{documents, `{"place":{"tenant":"","shelf":null},"extra":1,"name":""}`, `field "key.place.shelf" is null`},
		{seats, `{"hall":"A","row":"1"}`, ""},
		{seats, `{"row":"1"}`, ""}, // as it is exported
		{seats, `{"hall":"A"}`, `field "key.row" is missing`},
		{seats, `{"hall":"A","row":null}`, `field "key.row" is null`},
	} {
		for _, origin := range []args.Origin{args.FromCaller, args.FromExport, args.FromPlainExport} {
			_, err := c.table.ParseKey([]byte(c.key), origin)
			if (err == nil) != (c.want == "") || !strings.Contains(fmt.Sprint(err), c.want) {
				t.Errorf("%s, from origin %d: %v, want %q", c.key, origin, err, c.want)
			}
		}
	}
	const plain = `{"hall_name":"A","row_name":"1"}`
	_, errPlain := seats.ParseKey([]byte(plain), args.FromPlainExport)
	_, errShort := seats.ParseKey([]byte(`{"hall_name":"A"}`), args.FromPlainExport)
	if errPlain != nil || !strings.Contains(fmt.Sprint(errShort), "is missing") {
		t.Errorf("the plain form gives %v, and a part of it %v", errPlain, errShort)
	}
	for _, origin := range []args.Origin{args.FromCaller, args.FromExport} {
		if _, err := seats.ParseKey([]byte(plain), origin); !strings.Contains(fmt.Sprint(err), "is ignored by the unmarshaler") {
			t.Errorf("from origin %d, the plain form gives %v", origin, err)
		}
	}
}
