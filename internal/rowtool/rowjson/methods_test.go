package rowjson_test

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate/internal/rowtool/rowjson"
	"github.com/quorate/quorate/internal/types/args"
	"github.com/quorate/quorate/internal/types/codec"
	"github.com/quorate/quorate/internal/types/gotype"
)

type (
	// mailbox has only an unmarshaler, which changes its input.
	mailbox string
	// window has only an unmarshaler, which checks its fields.
	window struct{ FirstDay, LastDay int }
	// cents has only a marshaler, and so has the mask pin.
	cents int
	pin   int
	// level has no name for zero.
	level int
	// share refuses some of the numbers that it writes.
	share int
	// Amount has another unit in JSON.
	Amount struct{ Sum int }
	moment struct{ time.Time }
	tagged struct {
		ID   int64   `json:"id,string"`
		Note string  `json:"note,omitempty"`
		Rate *uint16 `json:"rate,string,omitzero"`
	}
	quotedText struct {
		Text string `json:"text,string"`
	}
	bill struct {
		Amount
		N int
	}
)

func (m *mailbox) UnmarshalText(text []byte) error {
	if *m = mailbox(bytes.ToLower(text)); !bytes.Contains(text, []byte("@")) {
		return errors.New("it has no @")
	}
	return nil
}

func (w *window) UnmarshalJSON(raw []byte) error {
	if err := json.Unmarshal(raw, (*struct{ FirstDay, LastDay int })(w)); err != nil || w.FirstDay > w.LastDay {
		return errors.New("it is no window")
	}
	return nil
}

func (c cents) MarshalJSON() ([]byte, error) { return fmt.Appendf(nil, "%d.%02d", c/100, c%100), nil }
func (pin) MarshalText() ([]byte, error)     { return []byte("***"), nil }
func (l level) MarshalText() ([]byte, error) { return []byte([]string{"low"}[l-1]), nil }

func (l *level) UnmarshalText(text []byte) error {
	if *l = 1; string(text) != "low" {
		return errors.New("no such level")
	}
	return nil
}

func (s share) MarshalJSON() ([]byte, error) { return json.Marshal(int(s)) }

func (s *share) UnmarshalText([]byte) error { return errors.New("it is not used") }

func (a Amount) MarshalJSON() ([]byte, error) { return fmt.Appendf(nil, `{"sum":%d}`, a.Sum/100), nil }

func (a *Amount) UnmarshalJSON(raw []byte) error {
	err := json.Unmarshal(raw, (*struct{ Sum int })(a))
	a.Sum *= 100
	return err
}

// exportedRows has rows as v0.6.0 exports them, and the JSON that an operator gets to edit; "" if there is none.
var exportedRows = []struct {
	value           any
	exported, input string
}{
	{mailbox("a@b"), `"row":"a@b"`, `"a@b"`},
	{mailbox("Ann@B"), `"row":"Ann@B"`, ``},
	{mailbox("nope"), `"row":"nope"`, ``},
	{map[mailbox]int{"X": 1}, `"row":{"X":1}`, ``},
	{window{2, 1}, `"row":{"first_day":2,"last_day":1}`, ``},
	{cents(1200), `"row":1200`, `1200`},
	{pin(1234), `"stored_row":"AaQT"`, ``},
	{level(1), `"row":"low"`, `"low"`},
	{level(0), `"row":0`, ``},
	{map[level]int{0: 1, 1: 2}, `"row":{"0":1,"low":2}`, ``},
	{share(150), `"row":150`, ``},
	{net.IP{1, 2, 3}, `"row":"\u0001\u0002\u0003"`, ``},
	{json.Number("1.0"), `"row":"1.0"`, `1.0`},
	{moment{time.Unix(0, 0)}, `"row":{"time":"1970-01-01T00:00:00Z"}`, `"1970-01-01T00:00:00Z"`},
	{tagged{ID: 1<<53 + 1}, `"row":{"id":9007199254740993,"note":"","rate":null}`, `{"id":"9007199254740993"}`},
	{quotedText{`"a"`}, `"row":{"text":"\"a\""}`, ``},
	{bill{Amount{1200}, 1}, `"row":{"sum":1200,"n":1}`, ``},
}

// lineOf returns the codec of a table with one row, the stored row, and the fields of its line.
func lineOf(t *testing.T, value any, p rowjson.Purpose) (c rowjson.Codec, stored []byte, line string) {
	t.Helper()
	key, errKey := codec.KeyOf(reflect.TypeFor[string]())
	row, errRow := codec.RowOf(reflect.TypeOf(value))
	if err := errors.Join(errKey, errRow); err != nil {
		t.Fatal(err)
	}
	stored, err := row.Append(nil, gotype.Addressable(reflect.ValueOf(value)), nil)
	if err != nil {
		t.Fatal(err)
	}
	c = rowjson.Typed(reflect.TypeFor[string](), reflect.TypeOf(value), key, row)
	return c, stored, string(c.AppendLine([]byte(`{"table":"t"`), []byte("k"), stored, p)) + "}"
}

func TestExport_OfTypesWithMethods_IsLosslessAndAsReleased(t *testing.T) {
	for _, c := range exportedRows {
		for _, p := range []rowjson.Purpose{rowjson.ForExport, rowjson.ForInput} {
			table, stored, line := lineOf(t, c.value, p)
			fields, _, row, err := rowjson.Split([]byte(line))
			if err != nil {
				t.Fatalf("%s: %v", line, err)
			}
			restored := fields.StoredRow
			if restored == nil {
				restored, err = table.ParseRow(row, fields.Origin())
			} else {
				err = table.CheckAgreement(row, restored, fields.RowSum)
				row = nil // it is only for the reader
			}
			if err != nil || !bytes.Equal(restored, stored) {
				t.Errorf("%s is restored as %q (%v), want %q", line, restored, err, stored)
			}
			if p == rowjson.ForExport && !strings.Contains(line, c.exported+"}") && !strings.Contains(line, c.exported+`,"row_sum"`) || p == rowjson.ForInput && string(row) != c.input {
				t.Errorf("for purpose %d, a %T has the line %s", p, c.value, line)
			}
		}
		table, stored, _ := lineOf(t, c.value, rowjson.ForInput)
		if row, ok := strings.CutPrefix(c.exported, `"row":`); ok { // some of these lines had no own_json
			if restored, err := table.ParseRow([]byte(row), args.FromPlainExport); err != nil || !bytes.Equal(restored, stored) {
				t.Errorf("without own_json, %s is restored as %q (%v), want %q", row, restored, err, stored)
			}
		}
		if c.input != "" {
			if typed, err := table.ParseRow([]byte(c.input), args.FromCaller); err != nil || !bytes.Equal(typed, stored) {
				t.Errorf("%s is stored as %q (%v), want %q", c.input, typed, err, stored)
			}
		}
	}
}

func TestParseRow_WhatNoExportHas_IsRefused(t *testing.T) {
	for _, c := range []struct {
		value  any
		row    string
		origin args.Origin
	}{
		{mailbox(""), `"nope"`, args.FromCaller},
		{window{}, `{"firstDay":2}`, args.FromCaller},
		{cents(0), `12.00`, args.FromCaller},
		{level(0), `0`, args.FromCaller},
		{tagged{}, `{"id":7}`, args.FromCaller},
		{level(0), `1`, args.FromExport},
		{level(0), `"high"`, args.FromExport},
		{net.IP{}, `"nope"`, args.FromExport},
	} {
		table, _, _ := lineOf(t, c.value, rowjson.ForExport)
		if _, err := table.ParseRow([]byte(c.row), c.origin); err == nil {
			t.Errorf("from origin %d, %s is accepted as a %T", c.origin, c.row, c.value)
		}
	}
}
