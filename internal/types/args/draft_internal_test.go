package args

import (
	"net/netip"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/quorate/quorate/internal/test/seeds"
	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/values"
)

type (
	crate struct {
		Count  int8
		Serial int64 `json:"serial,string,omitempty"`
		Tags   []string
		Due    *time.Time
		Sealed time.Time `json:"sealed,omitzero"`
		Seal   []byte    `json:"seal,omitempty"`
		Labels map[string][]int
		Slots  *[]int
		Doors  [2]struct{ Marks map[string]bool } `json:"doors,omitzero"`
		Notes  map[string]int                     `json:"-" quorate:"store"`
	}
	// cargo has fields that a draft decodes in place, from Crates to Name, and fields that it must not.
	cargo struct {
		Crates   []crate
		First    crate
		Spare    *crate
		Last     crate `json:"last,omitzero"`
		ByNumber map[int16]*crate
		Pair     *[2]values.Value
		Grid     [][]*bool
		Blobs    [][]byte
		Stops    *[]string
		Nothing  struct{}
		Blob     []byte    `json:",omitempty"`
		At       time.Time `json:",omitzero"`
		Any      *values.Value
		Name     string

		Lanes   *[]int `default:"[1]"`
		Parcels []parcel
		Hosts   []netip.Addr
	}
)

func partialOf(t *testing.T, of reflect.Type) (*StructCodec, *Partial) {
	t.Helper()
	whole, err := CodecOf(of)
	if err != nil {
		t.Fatal(err)
	}
	p, err := NewPartial(whole, of, nil, nil)
	if err != nil {
		t.Fatal(err)
	}
	return whole, p
}

// draftArgs returns the arguments of a body whose struct a function has seen.
func draftArgs(p *Partial, body []byte, change func(*cargo)) ([][]byte, error) {
	scratch := slices.Clone(body)
	d, err := p.Read("LOAD", scratch)
	clear(scratch) // a server reuses the memory of a body
	if err == nil {
		err = d.Complete(nil)
	}
	if err != nil {
		return nil, err
	}
	change(d.Operation.(*cargo))
	return d.Args()
}

// A retry may go to a built-in route or to a declared one, and is recognized only if its arguments have the same bytes. And
// the application checks the struct of the draft, so that must be what the operation gets.
func TestDraft_LeftAlone_IsLikeFromJSON(t *testing.T) {
	whole, p := partialOf(t, reflect.TypeFor[cargo]())
	for i, f := range whole.fields {
		if _, inPlace := p.inPlace[i]; inPlace != (i <= whole.positions["name"]) {
			t.Fatalf("field %s is decoded in place: %t", f.goName, inPlace)
		}
	}
	binder := NewBinder(reflect.TypeFor[cargo](), whole)
	r, accepted, rounds := seeds.Random(t), 0, testkit.Size(2_000, 10_000)
	for range rounds {
		body := []byte(jsonWriter{r, []int{10, 100, 100_000}[r.IntN(3)]}.value(reflect.TypeFor[cargo]()))
		want, errWant := whole.FromJSON("LOAD", body)
		var seen *cargo
		got, errGot := draftArgs(p, body, func(c *cargo) { seen = c })
		if describeError(errGot) != describeError(errWant) || !slices.EqualFunc(got, want, sameArg) {
			t.Fatalf("%s\ngot  %q, %v\nwant %q, %v", body, got, errGot, want, errWant)
		}
		if errWant != nil {
			continue
		}
		accepted++
		if run, err := binder.New(want); err != nil || !reflect.DeepEqual(*seen, run) {
			t.Fatalf("%s\nthe application sees %#v\nthe operation gets   %#v, %v", body, *seen, run, err)
		}
	}
	if accepted < rounds/20 || accepted > rounds*9/10 {
		t.Errorf("%d of %d bodies are valid, which tests too little", accepted, rounds)
	}
}

func TestDraft_FieldDecodedInPlace_HasWhatTheApplicationSets(t *testing.T) {
	whole, p := partialOf(t, reflect.TypeFor[cargo]())
	got, err := draftArgs(p, []byte(`{"name":"n","crates":[{"count":1}],"first":{"count":2},"spare":{"count":3},"grid":[[true]]}`), func(c *cargo) {
		c.Crates[0].Count++
		c.First, c.Spare, c.Grid = crate{}, nil, [][]*bool{}
	})
	want, errWant := whole.FromJSON("LOAD", []byte(`{"name":"n","crates":[{"count":2}],"first":{"count":0},"grid":[]}`))
	if err != nil || errWant != nil || !slices.EqualFunc(got, want, sameArg) {
		t.Errorf("got  %q, %v\nwant %q, %v", got, err, want, errWant)
	}
}
