package shape_test

import (
	"cmp"
	"errors"
	"fmt"
	"reflect"
	"strings"
	"testing"

	"github.com/quorate/quorate/internal/types/shape"
)

func of(value any) *shape.Type { return shape.Of(reflect.TypeOf(value)) }

// check fails unless an error has a text, or is nil if the text is empty.
func check(t *testing.T, name string, err error, want string) {
	t.Helper()
	if (err == nil) != (want == "") || !strings.Contains(fmt.Sprint(err), want) {
		t.Errorf("%s: %v, want %q", name, err, want)
	}
}

// The last release of each history is compared with the record that the others have left.
func TestCompareRows_AfterSeveralReleases(t *testing.T) {
	type (
		a   = struct{ A int32 }
		ab  = struct{ A, B int32 }
		ac  = struct{ A, C int32 }
		acb = struct{ A, C, B int32 }
	)
	for name, c := range map[string]struct {
		releases []any
		want     string
	}{
		"back from an appended field":   {[]any{a{}, ab{}, a{}}, ""},
		"forward again":                 {[]any{a{}, ab{}, a{}, ab{}}, ""},
		"another field at its position": {[]any{ab{}, a{}, ac{}}, "field C would read the values of the field B"},
		"back from a rename":            {[]any{ab{}, ac{}, a{}, ab{}}, ""},
		"a former name is used again":   {[]any{ab{}, ac{}, acb{}}, ""},
		"and the first release returns": {[]any{ab{}, ac{}, acb{}, ab{}}, ""},
		"the same in one step":          {[]any{ab{}, acb{}}, "field B has moved from position 2 to 3"},
		"a swap of former names":        {[]any{ab{}, struct{ X, Y int32 }{}, struct{ B, A int32 }{}}, "field B has moved"},
		"back from a wider integer":     {[]any{a{}, struct{ A int64 }{}, a{}}, ""},
		"narrower than ever":            {[]any{a{}, struct{ A int64 }{}, struct{ A int16 }{}}, "field A was int64 and is now int16"},
		"a number becomes a struct":     {[]any{int32(0), ab{}, int32(0), ab{}}, ""},
		"an appended field is retyped":  {[]any{ab{}, a{}, struct{ A, B string }{}}, "field A was int32 and is now string"},
		"a nested struct gets a field":  {[]any{struct{ N []a }{}, struct{ N []ab }{}}, "field N[].B was added to a nested struct"},
		"new Go names, swapped JSON ones": {[]any{ab{}, struct {
			X int32 `json:"b"`
			Y int32 `json:"a"`
		}{}}, "field X has moved from position 2 to 1"},
	} {
		record, last := of(c.releases[0]), len(c.releases)-1
		for _, release := range c.releases[1:last] {
			check(t, name, shape.CompareRows(record, of(release)), "")
			record = shape.Merge(record, of(release))
		}
		check(t, name, shape.CompareRows(record, of(c.releases[last])), c.want)
	}
}

func TestSchema_Conflicts(t *testing.T) {
	type tables = map[string]shape.Table
	text, number := of(""), of(0)
	v1 := shape.Table{Version: 1, Key: text, Row: number}
	v2 := shape.Table{Version: 2, Key: text, Row: text}
	toV2 := shape.Table{Version: 2, Key: text, Row: text, Older: []*shape.Type{number}}
	moved := shape.Table{Version: 1, Key: text, Row: number, Retired: true, MovedTo: "u"}
	gone, dropped := moved, shape.Table{Retired: true}
	gone.Gone = true
	for name, c := range map[string]struct {
		recorded, release tables
		want              string
		transient         bool
	}{
		"a migration":                {tables{"t": v1}, tables{"t": toV2}, "", false},
		"a finished one":             {tables{"t": v2}, tables{"t": toV2}, "", false},
		"its code is deleted":        {tables{"t": v2}, tables{"t": v2}, "", false},
		"too early":                  {tables{"t": toV2}, tables{"t": v2}, "rows of version 1", true},
		"the old release":            {tables{"t": toV2}, tables{"t": v1}, "AtVersion(2)", false},
		"from another type":          {tables{"t": {Version: 1, Key: text, Row: text}}, tables{"t": toV2}, "must keep the stored type", false},
		"another key":                {tables{"t": v1}, tables{"t": {Version: 1, Key: number, Row: number}}, "quorate.Move", false},
		"a move":                     {tables{"t": v1}, tables{"t": moved, "u": v1}, "", false},
		"to a table that exists":     {tables{"t": v1, "u": v1}, tables{"t": moved, "u": v1}, "exists already", true},
		"deleted while it moves":     {tables{"t": moved, "u": v1}, tables{"u": v1}, "keep that declaration", true},
		"dropped while it moves":     {tables{"t": moved, "u": v1}, tables{"t": dropped}, "keep that declaration", true},
		"deleted afterwards":         {tables{"t": gone, "u": v1}, tables{"u": v1}, "", false},
		"the old name is used again": {tables{"t": gone, "u": v1}, tables{"t": v1}, `moved to the table "u"`, false},
		"a drop":                     {tables{"t": v1}, tables{"t": dropped}, "", false},
		"a table is left out":        {tables{"t": toV2}, nil, "", false},
	} {
		recorded, release := &shape.Schema{Tables: c.recorded}, &shape.Schema{Tables: c.release}
		var contents shape.Contents
		for name, t := range c.recorded {
			if !t.Gone {
				contents.Filled = append(contents.Filled, name)
			}
		}
		err := cmp.Or(errors.Join(recorded.Conflicts(release)...), errors.Join(recorded.Gaps(release, contents)...))
		check(t, name, err, c.want)
		if shape.Transient(err) != c.transient {
			t.Errorf("%s: transient is %v", name, !c.transient)
		}
	}
}

// A program of release v0.3.0 may omit a table. It must keep working when it is built with a release whose package
// lease has more tables.
func TestSchema_Gaps_NewTableOfTheLibrary(t *testing.T) {
	recorded := &shape.Schema{Tables: map[string]shape.Table{"omitted": {Version: 1}}}
	for added, want := range map[string]int{"lease.events": 0, "leases": 1} {
		release := &shape.Schema{Tables: map[string]shape.Table{added: {Version: 1}}}
		if gaps := recorded.Gaps(release, shape.Contents{Filled: []string{"omitted"}}); len(gaps) != want {
			t.Errorf("with the table %s: got %v", added, gaps)
		}
	}
}
