package rowjson_test

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate/internal/rowtool/rowjson"
	"github.com/quorate/quorate/internal/test/testkit"
)

type (
	tenant struct {
		Running int64
		Credit  int64  `json:"credit,omitempty"`
		ID      uint64 `json:"id,string"`
		Contact
		Limits limits
		Plan   *limits
		Quotas map[string]quota
		Usage  map[int]map[string]int64
		Tags   []string
		Price  money
		Secret string `json:"-" quorate:"store"`
	}
	// newerTenant has the fields of a later release.
	newerTenant struct {
		Running int64
		Credit  int64
		ID      uint64
		Contact
		Limits limits
		Plan   *limits
		Quotas map[string]quota
		Usage  map[int]map[string]int64
		Tags   []string
		Price  money
		Secret string
		Later  int64
	}
	Contact struct{ Mail, Phone string }
	limits  struct{ Cores, Memory int64 }
	quota   struct {
		Used  int64 `json:"used,omitempty"`
		Max   int64
		Token string `json:"-" quorate:"store"`
	}
	// money checks itself, and has other names in JSON.
	money struct {
		Cents    int64
		Currency string
	}
	moneyJSON struct {
		Amount int64  `json:"amount"`
		Unit   string `json:"unit,omitempty"`
	}
)

func (m money) MarshalJSON() ([]byte, error) { return json.Marshal(moneyJSON{m.Cents, m.Currency}) }

func (m *money) UnmarshalJSON(raw []byte) error {
	var read moneyJSON
	if err := json.Unmarshal(raw, &read); err != nil || read.Unit == "gold" {
		return errors.New("it is no money")
	}
	*m = money{read.Amount, read.Unit}
	return nil
}

// edit changes a tenant in Go, and returns the path and the value that say the same in a patch. It is the model of the test.
func edit(r *rand.Rand, t *newerTenant, kind int) (path string, value any) {
	n := []int64{0, 1, 2, 1<<53 + 1, math.MaxInt64, math.MinInt64}[r.IntN(6)]
	name, month := []string{"a", "A", "ü<"}[r.IntN(3)], r.IntN(2)
	switch kind {
	case 0:
		t.Running = n
		return "running", n
	case 1:
		t.Credit = n
		return "credit", n
	case 2:
		t.ID = uint64(n)
		return "id", strconv.FormatUint(t.ID, 10)
	case 3:
		t.Mail = name
		return "mail", name
	case 4:
		t.Limits.Cores = n
		return "limits/cores", n
	case 5:
		t.Plan = &limits{cmp.Or(t.Plan, new(limits)).Cores, n}
		return "plan/memory", n
	case 6:
		t.Plan = &limits{n, cmp.Or(t.Plan, new(limits)).Memory}
		return "plan/cores", n
	case 7:
		t.Quotas[name] = quota{n, t.Quotas[name].Max, t.Quotas[name].Token}
		return "quotas/" + name + "/used", n
	case 8:
		t.Quotas[name] = quota{t.Quotas[name].Used, n, t.Quotas[name].Token}
		return "quotas/" + name + "/max", n
	case 9:
		if t.Usage[month] == nil {
			t.Usage[month] = make(map[string]int64)
		}
		t.Usage[month][name] = n
		return fmt.Sprint("usage/", month, "/", name), n
	case 10:
		t.Tags = []string{name, "x"}[:1+month]
		return "tags", t.Tags
	case 11:
		t.Price.Cents = n
		return "price/amount", n
	case 12:
		t.Price.Currency = name
		return "price/unit", name
	case 13:
		t.Plan = nil
		return "plan", nil
	case 14:
		delete(t.Quotas, name)
		return "quotas/" + name, nil
	case 15:
		delete(t.Usage, month)
		return fmt.Sprint("usage/", month), nil
	}
	t.Tags = nil
	return "tags", nil
}

// The kinds of edit from firstRemoval on remove something.
const firstRemoval, editKinds = 13, 17

// drawPatch makes edits of different fields, and returns their patch.
func drawPatch(r *rand.Rand, t *newerTenant, kinds int) json.RawMessage {
	fields := []string{"running", "credit", "id", "mail", "limits", "plan", "plan", "quotas", "quotas", "usage", "tags", "price", "price", "plan", "quotas", "usage", "tags"}
	tree := make(map[string]any)
	for _, kind := range r.Perm(kinds)[:1+r.IntN(3)] {
		if _, edited := tree[fields[kind]]; edited {
			continue
		}
		path, value := edit(r, t, kind)
		steps, node := strings.Split(path, "/"), tree
		for _, step := range steps[:len(steps)-1] {
			inner := make(map[string]any)
			node[step], node = inner, inner
		}
		node[steps[len(steps)-1]] = value
	}
	patch, _ := json.Marshal(tree)
	return patch
}

func TestPatch_Random_ChangesWhatTheModelChanges(t *testing.T) {
	table, _, _ := lineOf(t, tenant{}, rowjson.ForExport)
	patcher, undone := table.(rowjson.Patcher), 0
	for seed := range uint64(testkit.Size(60, 500)) {
		r := rand.New(rand.NewPCG(seed, 0))
		model := newerTenant{
			Contact: Contact{Phone: "\xff"}, Limits: limits{Memory: 4}, Quotas: map[string]quota{"a": {1, 2, "token"}},
			Usage: map[int]map[string]int64{}, Secret: []string{"", "s"}[r.IntN(2)], Later: r.Int64N(2),
		}
		encoded := func() []byte {
			_, stored, _ := lineOf(t, model, rowjson.ForDisplay)
			return stored
		}
		holds := func(stored []byte, condition json.RawMessage) bool {
			found, err := patcher.Compare(stored, condition)
			if err != nil {
				t.Fatalf("seed %d: the condition %s: %v", seed, condition, err)
			}
			return found == nil
		}
		for range 10 {
			before, token := encoded(), model.Quotas["a"].Token
			patch := drawPatch(r, &model, editKinds)
			want := encoded()
			got, first, err := patcher.Patch(before, patch)
			if err != nil || !bytes.Equal(got, want) {
				t.Fatalf("seed %d: the patch %s gives %q (%v), want %q", seed, patch, got, err, want)
			}
			changed := !bytes.Equal(before, want)
			if holds(before, patch) == changed || !holds(got, patch) {
				t.Fatalf("seed %d: as a condition, %s does not tell %q from %q", seed, patch, before, got)
			}
			undoable := patcher.Undoes(first, before, got)
			if undoable != (changed && token == model.Quotas["a"].Token) {
				t.Fatalf("seed %d: the patch %s of %q is undone by %q", seed, patch, before, first.Before)
			}
			if !undoable || first.Loose {
				continue
			}
			// Undoing the patch after a later one is refused, or keeps all that the later one has changed.
			later, second, err := patcher.Patch(got, drawPatch(r, &model, firstRemoval))
			if err != nil {
				t.Fatalf("seed %d: %v", seed, err)
			}
			if patcher.Undoes(second, got, later) && holds(later, first.After) {
				undone++
				if back, _, err := patcher.Patch(later, first.Before); err != nil || !holds(back, second.After) || holds(back, first.After) {
					t.Fatalf("seed %d: the undo %s if %s, after %s, gives %q (%v)", seed, first.Before, first.After, second.After, back, err)
				}
			}
		}
	}
	if undone == 0 {
		t.Error("no patch was undone")
	}
}

type (
	order struct {
		Items    []limits
		Keys     []quota
		Optional map[string]*int
		ByDay    map[int]int
		Pair     [2]int
		Due      time.Time
		Rate     float64
		Raw      json.RawMessage
	}
	masked struct {
		Pin  pin
		Mail mailbox
		Days window
	}
)

func TestPatch_OfEachKindOfType(t *testing.T) {
	anOrder := order{
		Items: []limits{{1, 2}}, Keys: []quota{{1, 2, "token"}}, Optional: map[string]*int{"nil": nil}, ByDay: map[int]int{1: 1},
		Rate: math.Inf(1), Raw: []byte(`{"a":1,"b":2}`),
	}
	with := func(change func(*order)) order {
		changed := anOrder
		change(&changed)
		return changed
	}
	aTenant := tenant{Credit: 5, Price: money{100, "EUR"}}
	for _, c := range []struct {
		value any
		patch string
		want  any // the row, or an error
	}{
		{int64(1), `9007199254740993`, int64(1<<53 + 1)},
		{&limits{1, 2}, `{"cores":3}`, &limits{3, 2}},
		{map[string]int{"a": 1, "b": 2}, `{"a":null,"c":0,"d":null}`, map[string]int{"b": 2, "c": 0}},
		{aTenant, `{"Credit":1}`, errors.New(`"row.Credit" is not known`)},
		{aTenant, `{"secret":"x"}`, errors.New("is not known")},
		{aTenant, `{"contact":{"mail":"x"}}`, errors.New("is not known")},
		{aTenant, `{"credit":1,"credit":2}`, errors.New("is given twice")},
		{aTenant, `{"credit":null}`, errors.New(`"row.credit" is null`)},
		{aTenant, `{"limits":null}`, errors.New("is null")},
		{aTenant, `{"limits":7}`, errors.New("not an object")},
		{aTenant, `{"credit":9223372036854775808}`, errors.New("does not fit")},
		{aTenant, `{"credit":1.5}`, errors.New("not an integer")},
		{aTenant, `{"id":1}`, errors.New("option string")},
		{aTenant, `{"price":{"unit":"gold"}}`, errors.New("it is no money")},
		{aTenant, `{"price":{"amout":1}}`, errors.New(`"row.price.amout" has no effect`)},
		{aTenant, `{"price":{"Amount":1}}`, errors.New("has no effect")},
		{aTenant, `{"price":{"amount":null}}`, errors.New("is null")},
		{aTenant, `{"price":{"unit":null}}`, tenant{Credit: 5, Price: money{Cents: 100}}},
		{anOrder, `{"items":[{"cores":3,"memory":4}]}`, with(func(o *order) { o.Items = []limits{{3, 4}} })},
		{anOrder, `{"items":[{"cores":3}]}`, errors.New(`"row.items[0].memory" is missing`)},
		{anOrder, `{"items":{"0":{"cores":3}}}`, errors.New("not a list")},
		{anOrder, `{"keys":[{"used":2,"max":2}]}`, errors.New("JSON does not show")},
		{anOrder, `{"keys":[{"used":1,"max":2}]}`, anOrder},
		{anOrder, `{"keys":null}`, with(func(o *order) { o.Keys = nil })},
		{anOrder, `{"optional":{"nil":null}}`, with(func(o *order) { o.Optional = nil })},
		{anOrder, `{"by_day":{"1":2,"01":3}}`, errors.New("is given twice")},
		{anOrder, `{"by_day":{"x":2}}`, errors.New("not a valid int")},
		{anOrder, `{"pair":[1]}`, errors.New("has 1 elements")},
		{anOrder, `{"due":"2027-01-01T01:00:00+01:00"}`, with(func(o *order) { o.Due = time.Date(2027, 1, 1, 0, 0, 0, 0, time.UTC) })},
		{anOrder, `{"raw":{"a":null,"c":3}}`, with(func(o *order) { o.Raw = []byte(`{"b":2,"c":3}`) })},
		{masked{1234, "Ann", window{1, 2}}, `{"mail":"A@b"}`, masked{1234, "a@b", window{1, 2}}},
		{masked{1234, "Ann", window{1, 2}}, `{"pin":7}`, masked{7, "Ann", window{1, 2}}},
		{masked{1234, "Ann", window{1, 2}}, `{"days":{"LastDay":3}}`, errors.New("cannot be changed in part")},
		{masked{1234, "Ann", window{1, 2}}, `{"days":{"FirstDay":1,"LastDay":3}}`, masked{1234, "Ann", window{1, 3}}},
		{bill{Amount{1200}, 1}, `{"sum":13}`, bill{Amount{1300}, 1}},
		{bill{Amount{1250}, 1}, `{"n":2}`, bill{Amount{1250}, 2}},
	} {
		table, stored, _ := lineOf(t, c.value, rowjson.ForExport)
		got, _, err := table.(rowjson.Patcher).Patch(stored, []byte(c.patch))
		if want, refused := c.want.(error); refused {
			if !strings.Contains(fmt.Sprint(err), want.Error()) {
				t.Errorf("%s: got %v, want %v", c.patch, err, want)
			}
		} else if _, want, _ := lineOf(t, c.want, rowjson.ForExport); err != nil || !bytes.Equal(got, want) {
			t.Errorf("%s: got %q (%v), want %q", c.patch, got, err, want)
		}
	}
}

func TestCompare_ReportsWhatTheRowHasInstead(t *testing.T) {
	type debt struct {
		Cents int `json:"cents,omitempty"`
	}
	type sparse struct {
		Debt  debt
		Extra json.RawMessage
	}
	aTenant := tenant{Credit: 1 << 53, Usage: map[int]map[string]int64{1: {"a": 0}}, Price: money{100, "EUR"}}
	anOrder := order{Keys: []quota{{1, 2, "token"}}, Optional: map[string]*int{"nil": nil}, Rate: math.Inf(1)}
	for _, c := range []struct {
		value           any
		condition, want string
	}{
		{aTenant, `{"credit":9007199254740993,"running":0}`, `{"credit":9007199254740992}`},
		{aTenant, `{"credit":9007199254740993.0}`, `{"credit":9007199254740992}`},
		{aTenant, `{"plan":null,"quotas":{},"tags":[],"usage":{"2":null}}`, ``},
		{aTenant, `{"plan":{"cores":0}}`, `{"plan":null}`},
		{aTenant, `{"usage":{}}`, `{"usage":{"1":{"a":0}}}`},
		{aTenant, `{"usage":{"1":{"a":null,"b":0}}}`, `{"usage":{"1":{"a":0,"b":null}}}`},
		{aTenant, `{"price":{"amount":100}}`, ``},
		{aTenant, `{"price":{}}`, `{"price":{"amount":100,"unit":"EUR"}}`},
		{sparse{Extra: []byte(`{"a":{}}`)}, `{"debt":{},"extra":{"a":{}}}`, ``},
		{sparse{Debt: debt{5}}, `{"debt":{}}`, `{"debt":{"cents":5}}`},
		{sparse{Extra: []byte(`{"a":{"b":1}}`)}, `{"extra":{"a":{}}}`, `{"extra":{"a":{"b":1}}}`},
		{sparse{Extra: []byte(`{"a":1}`)}, `{"extra":{}}`, `{"extra":{"a":1}}`},
		{aTenant, `{"price":{"amout":0}}`, `{"price":{"amout":null}}`},
		{anOrder, `{"keys":[{"used":1,"max":2}],"optional":{"nil":null},"rate":"+Inf"}`, ``},
		{anOrder, `{"keys":[{"used":1,"max":3}]}`, `{"keys":[{"used":1,"max":2}]}`},
		{masked{1234, "Ann", window{1, 2}}, `{"pin":"***","mail":"Ann","days":{"last_day":2}}`, ``},
	} {
		table, stored, _ := lineOf(t, c.value, rowjson.ForExport)
		if found, err := table.(rowjson.Patcher).Compare(stored, []byte(c.condition)); err != nil || string(found) != c.want {
			t.Errorf("%s: got %s (%v), want %s", c.condition, found, err, c.want)
		}
	}
}

func TestCheckComplete_FindsAnOmittedFieldAtEveryDepth(t *testing.T) {
	const whole = `{"running":1,"id":"2","mail":"","phone":"","limits":{"cores":1,"memory":2},"plan":{"cores":3,"memory":4},` +
		`"quotas":{"a":{"max":5}},"usage":{},"tags":null,"price":{"amount":6}}`
	for _, c := range []struct {
		replaced      tenant
		cut, put, err string
	}{
		{},
		{replaced: tenant{Usage: map[int]map[string]int64{1: nil}, Quotas: map[string]quota{"b": {Used: 1}}}},
		{cut: `"plan":{"cores":3,"memory":4}`, put: `"plan":null`},
		{cut: `"running":1,`, err: "row.running"},
		{cut: `"running":1`, put: `"running":null`, err: "row.running"},
		{cut: `"phone":"",`, err: "row.phone"},
		{cut: `"tags":null,`, err: "row.tags"},
		{cut: `"cores":1,`, err: "row.limits.cores"},
		{cut: `"cores":3,`, err: "row.plan.cores"},
		{cut: `"max":5`, err: "row.quotas.a.max"},
		{cut: `"amount":6`, err: "row.price.amount"},
		{cut: `"amount":6`, put: `"amount":null`, err: "row.price.amount"},
		{replaced: tenant{Credit: 1}, err: "row.credit"},
		{replaced: tenant{Credit: 1}, cut: `"running"`, put: `"credit":0,"running"`},
		{replaced: tenant{Quotas: map[string]quota{"a": {Used: 1}}}, err: "row.quotas.a.used"},
		{replaced: tenant{Price: money{Currency: "EUR"}}, err: "row.price.unit"},
	} {
		table, stored, _ := lineOf(t, c.replaced, rowjson.ForExport)
		row := strings.Replace(whole, c.cut, c.put, 1)
		err := table.(rowjson.Patcher).CheckComplete([]byte(row), stored)
		if (err == nil) != (c.err == "") || err != nil && !strings.Contains(err.Error(), c.err+`" is missing`) {
			t.Errorf("%s over %+v: got %v, want %q", row, c.replaced, err, c.err)
		}
	}
}
