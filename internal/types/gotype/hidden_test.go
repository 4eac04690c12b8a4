package gotype_test

import (
	"encoding/json"
	"fmt"
	"math/big"
	"net"
	"net/netip"
	"net/url"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate/internal/types/gotype"
)

// checkRefusals checks that each value's type is refused with its text, or accepted if that is empty.
func checkRefusals(t *testing.T, check func(reflect.Type) error, cases map[string][]any) {
	t.Helper()
	for want, samples := range cases {
		for _, sample := range samples {
			if err := check(reflect.TypeOf(sample)); (err == nil) != (want == "") || !strings.Contains(fmt.Sprint(err), want) {
				t.Errorf("%T: %v, want %q", sample, err, want)
			}
		}
	}
}

func TestCheckTags(t *testing.T) {
	type lost struct {
		Name string
		Hash string `json:"-"`
	}
	type misspelled struct {
		Name string
		Hash string `json:"-" quorate:"stored"`
	}
	type base struct{ ID int }
	type skipsBase struct {
		base `json:"-"`
		Name string
	}
	type decided struct {
		base  `json:"-" quorate:"-"`
		Hash  string `json:"-" quorate:"store"`
		Cache lost   `json:"-" quorate:"-"`
		//lint:ignore SA5008 encoding/json names this field "-", so it is not omitted
		Dash string `json:"-,"`
		_    string `json:"-"`
	}
	type hidesLost struct {
		Inner lost `json:"-" quorate:"store"`
	}
	checkRefusals(t, gotype.CheckTags, map[string][]any{
		"field Hash of": {lost{}, &lost{}, misspelled{}, map[string][][1]*lost{}, struct{ lost }{}, hidesLost{}},
		"field base of": {skipsBase{}},
		"":              {decided{}, []decided{}, time.Time{}},
	})
}

type (
	// member has a marshaler that leaves its hidden field alone.
	member struct {
		Name string
		Hash string `json:"-" quorate:"store"`
	}
	// The marshalers of login, birthday and balance need a hidden field.
	login    struct{ Member *member }
	birthday struct {
		Name string
		On   time.Time `json:"-" quorate:"store"`
	}
	balance struct {
		Owner string
		Sum   big.Int `json:"-" quorate:"store"`
	}
)

func (m member) MarshalJSON() ([]byte, error)   { return json.Marshal(m.Name) }
func (l login) MarshalJSON() ([]byte, error)    { return json.Marshal(l.Member.Hash != "") }
func (b birthday) MarshalText() ([]byte, error) { return b.On.AppendFormat(nil, time.DateOnly), nil }
func (b balance) MarshalJSON() ([]byte, error)  { return b.Sum.MarshalJSON() }

func TestMarshalsHidden(t *testing.T) {
	type hidesLogin struct {
		Name  string
		Login login `json:"-" quorate:"store"`
	}
	for want, all := range map[bool][]any{
		true:  {login{}, map[string][]*login{}, birthday{}, struct{ In birthday }{}, balance{}, member{}},
		false: {hidesLogin{}, []hidesLogin{}, big.Int{}},
	} {
		for _, v := range all {
			if got := gotype.MarshalsHidden(reflect.TypeOf(v)); got != want {
				t.Errorf("%T: got %t", v, got)
			}
		}
	}
}

func TestCheckKey(t *testing.T) {
	type compound[T any] struct {
		Tenant string
		Inner  struct{ Part T }
	}
	checkRefusals(t, gotype.CheckKey, map[string][]any{
		"use netip.Addr": {net.IP{}, net.IPNet{}, compound[net.IP]{}},
		"":               {"", []byte{}, time.Time{}, big.Int{}, netip.Addr{}, url.URL{}, netip.Prefix{}, big.Rat{}, compound[netip.Addr]{}},
	})
}
