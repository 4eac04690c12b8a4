package args_test

import (
	"bytes"
	"encoding/json/jsontext"
	json "encoding/json/v2"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/quorate/quorate"
)

type (
	orderLine struct {
		SKU   string   `json:"sku"`
		Count int64    `json:"count"`
		Price float64  `json:"price"`
		Tags  []string `json:"tags"`
	}
	placeOrder struct {
		Customer int64       `json:"customer"`
		Lines    []orderLine `json:"lines"`
	}
)

func (placeOrder) Apply(*quorate.Tx) (bool, error) { return true, nil }

// checkPresence is the least that must run beside encoding/json/v2, which knows no required members, and takes null for any
// type. It reads an object with the given members, whose member lines is a list of orderLine.
func checkPresence(d *jsontext.Decoder, names []string) error {
	if _, err := d.ReadToken(); err != nil {
		return err
	}
	seen := 0
	for d.PeekKind() == '"' {
		name, err := d.ReadValue()
		if err != nil {
			return err
		}
		isLines := string(name) == `"lines"`
		for i := range names {
			if names[i] == string(name) && d.PeekKind() != 'n' {
				seen |= 1 << i
				break
			}
		}
		if isLines {
			err = checkLines(d)
		} else {
			_, err = d.ReadValue()
		}
		if err != nil {
			return err
		}
	}
	if seen != 1<<len(names)-1 {
		return errors.New("a member is missing")
	}
	_, err := d.ReadToken()
	return err
}

var orderNames, lineNames = []string{`"customer"`, `"lines"`}, []string{`"sku"`, `"count"`, `"price"`, `"tags"`}

func checkLines(d *jsontext.Decoder) error {
	_, err := d.ReadToken()
	for err == nil && d.PeekKind() == '{' {
		err = checkPresence(d, lineNames)
	}
	if err == nil {
		_, err = d.ReadToken()
	}
	return err
}

// BenchmarkParseCall_BesideJSONv2 compares the reader of arguments with a lower bound for a reader on encoding/json/v2. That
// bound has exact names in tags, no durations, no 1e3 for an integer and no base64, and checks no element of the tags.
func BenchmarkParseCall_BesideJSONv2(b *testing.B) {
	service := quorate.Define("shop", quorate.Write[placeOrder]("PLACE", ""))
	strict, lenient := json.RejectUnknownMembers(true), json.JoinOptions(jsontext.AllowDuplicateNames(true), jsontext.AllowInvalidUTF8(true))
	var decoder jsontext.Decoder
	var buffer bytes.Buffer
	withV2 := func(body []byte, checksPresence bool) error {
		if checksPresence {
			buffer = *bytes.NewBuffer(body)
			decoder.Reset(&buffer, lenient) // Unmarshal checks the rest
			if err := checkPresence(&decoder, orderNames); err != nil {
				return err
			}
		}
		var order placeOrder
		if err := json.Unmarshal(body, &order, strict); err != nil {
			return err
		}
		_, err := service.Call(&order)
		return err
	}
	readers := []struct {
		name string
		read func(body []byte) error
	}{
		{"own", func(body []byte) error { _, err := service.ParseCall("PLACE", body); return err }},
		{"v2", func(body []byte) error { return withV2(body, true) }},
		{"v2 without presence", func(body []byte) error { return withV2(body, false) }},
	}
	for _, count := range []int{1, 100} {
		lines := make([]string, count)
		for i := range lines {
			lines[i] = fmt.Sprintf(`{"sku":"sku-%d","count":%d,"price":%d.25,"tags":["fragile","gift"]}`, i*7919, i%7, i)
		}
		body := fmt.Appendf(nil, `{"customer":7,"lines":[%s]}`, strings.Join(lines, ","))
		for _, reader := range readers {
			b.Run(fmt.Sprintf("%d lines/%s", count, reader.name), func(b *testing.B) {
				for b.Loop() {
					if err := reader.read(body); err != nil {
						b.Fatal(err)
					}
				}
			})
		}
	}
}
