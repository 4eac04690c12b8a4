package args_test

import (
	"fmt"
	"math/big"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate/internal/types/args"
	"github.com/quorate/quorate/values"
)

// sealed is stored as one string, in which JSON cannot omit its hidden field.
type sealed struct {
	Name string
	Hash string `json:"-" quorate:"store"`
}

var _ = values.Register("sealed", func(s sealed) (string, error) { return s.Name + "|" + s.Hash, nil },
	func(text string) (s sealed, _ error) {
		s.Name, s.Hash, _ = strings.Cut(text, "|")
		return s, nil
	})

func TestRefuseHidden_OnlyIfOneIsSet(t *testing.T) {
	type inner struct {
		Name   string
		At     time.Time                        `json:"-" quorate:"store"`
		Sum    big.Int                          `json:"-" quorate:"store"`
		Nested struct{ Labels map[string]bool } `json:"-" quorate:"store"`
		Level  *int                             `json:"-" quorate:"store" default:"3"`
	}
	type save struct {
		Rows   map[string][]*inner
		Sealed *sealed
		Admin  bool `json:"-" quorate:"store"`
	}
	codec, _ := args.CodecOf(reflect.TypeFor[save]())
	with := func(row inner) save { return save{Rows: map[string][]*inner{"a": {nil, &row}}} }
	for field, operations := range map[string][]save{
		"":      {{}, with(inner{Name: "ann"}), {Sealed: &sealed{Name: "ann"}}},
		"Admin": {{Admin: true}},
		"At":    {with(inner{At: time.Unix(1, 0)})},
		"Sum":   {with(inner{Sum: *big.NewInt(1)})},
		"Level": {with(inner{Level: new(0)})},
		"Hash":  {{Sealed: &sealed{"ann", "h"}}},
	} {
		for _, operation := range operations {
			list, _ := codec.FromStruct(reflect.ValueOf(operation))
			if err := codec.RefuseHidden(list); (err == nil) != (field == "") || !strings.Contains(fmt.Sprint(err), field) {
				t.Errorf("%+v: %v, want the field %q", operation, err, field)
			}
		}
	}
	_, errJSON := codec.FromJSON("SAVE", []byte(`{"sealed":"ann|h"}`))
	_, errWord := codec.FromText("SAVE", [][]byte{nil, []byte("ann|h")})
	for _, err := range []error{errJSON, errWord} {
		if !strings.Contains(fmt.Sprint(err), "sets the hidden field Hash") {
			t.Errorf("through an adapter: %v", err)
		}
	}
}
