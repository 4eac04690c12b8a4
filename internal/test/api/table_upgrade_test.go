package api_test

import (
	"reflect"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/test/inmem"
	"github.com/quorate/quorate/internal/test/sample"
	"github.com/quorate/quorate/internal/test/seeds"
)

var (
	fullRows   = quorate.NewTable[string, sample.FullRow]("full")
	accountsV1 = quorate.NewTable[string, sample.AccountV1]("accounts")
)

// Release 2 of the service gym adds the field Email to the rows of members.
type (
	memberV1 struct {
		Name   string
		Visits int
	}
	memberV2 struct {
		Name   string
		Visits int
		Email  string
	}
)

var (
	membersV1 = quorate.NewTable[string, memberV1]("members")
	membersV2 = quorate.NewTable[string, memberV2]("members")

	gymV1 = quorate.Define("gym", membersV1, quorate.Write[VisitV1]("VISIT", ""), quorate.Write[Leave]("LEAVE", ""))
	gymV2 = quorate.Define("gym", membersV2, quorate.Write[VisitV2]("VISIT", ""), quorate.Write[LeaveV2]("LEAVE", ""),
		quorate.Write[SetEmail]("SET_EMAIL", ""), quorate.Read[Member]("MEMBER", ""))
)

// VisitV1 counts a visit in release 1. A trial member expires after an hour.
type VisitV1 struct {
	ID    string
	Trial bool
}

// Apply implements quorate.Command.
func (v VisitV1) Apply(tx *quorate.Tx) (int, error) {
	row, _ := membersV1.Get(tx, v.ID)
	row.Visits++
	if v.Trial {
		membersV1.PutWithExpiry(tx, v.ID, row, tx.Now().Add(time.Hour))
	} else {
		membersV1.Put(tx, v.ID, row)
	}
	return row.Visits, nil
}

// VisitV2 is VisitV1 with the rows of release 2.
type VisitV2 VisitV1

// Apply implements quorate.Command.
func (v VisitV2) Apply(tx *quorate.Tx) (int, error) {
	row, _ := membersV2.Get(tx, v.ID)
	row.Visits++
	if v.Trial {
		membersV2.PutWithExpiry(tx, v.ID, row, tx.Now().Add(time.Hour))
	} else {
		membersV2.Put(tx, v.ID, row)
	}
	return row.Visits, nil
}

// Leave deletes a member.
type Leave struct{ ID string }

// Apply implements quorate.Command.
func (l Leave) Apply(tx *quorate.Tx) (bool, error) {
	membersV1.Delete(tx, l.ID)
	return true, nil
}

// LeaveV2 is Leave with the rows of release 2.
type LeaveV2 Leave

// Apply implements quorate.Command.
func (l LeaveV2) Apply(tx *quorate.Tx) (bool, error) {
	membersV2.Delete(tx, l.ID)
	return true, nil
}

// SetEmail sets the field that release 2 adds.
type SetEmail struct{ ID, Email string }

// Apply implements quorate.Command.
func (s SetEmail) Apply(tx *quorate.Tx) (bool, error) {
	row, _ := membersV2.Get(tx, s.ID)
	row.Email = s.Email
	membersV2.Put(tx, s.ID, row)
	return true, nil
}

// Member reads a row of release 2.
type Member struct{ ID string }

// Read implements quorate.Query.
func (m Member) Read(view *quorate.View) (memberV2, error) {
	row, _ := membersV2.Get(view, m.ID)
	return row, nil
}

// gym is one state that both releases of the service use.
type gym struct {
	t            *testing.T
	older, newer *inmem.Executor
}

func newGym(t *testing.T) *gym { return &gym{t, inmem.New(gymV1), inmem.New(gymV2)} }

func doOlder[R any](g *gym, command quorate.Command[R]) {
	g.t.Helper()
	if _, err := quorate.Do(g.t.Context(), g.older, command); err != nil {
		g.t.Fatalf("release 1: %+v: %v", command, err)
	}
	g.newer.Data = g.older.Data
}

func doNewer[R any](g *gym, command quorate.Command[R]) {
	g.t.Helper()
	if _, err := quorate.Do(g.t.Context(), g.newer, command); err != nil {
		g.t.Fatalf("release 2: %+v: %v", command, err)
	}
	g.older.Data = g.newer.Data
}

func (g *gym) mustHold(want memberV2) {
	g.t.Helper()
	if got, err := quorate.Ask(g.t.Context(), g.newer, Member{"eve"}); got != want || err != nil {
		g.t.Errorf("release 2 reads %+v, %v, want %+v", got, err, want)
	}
}

func TestTable_Put_KeepsFieldsOfANewerRelease(t *testing.T) {
	g := newGym(t)
	doOlder(g, VisitV1{ID: "eve"})
	g.mustHold(memberV2{Visits: 1})
	doNewer(g, SetEmail{"eve", "e@x"})
	doOlder(g, VisitV1{ID: "eve"})
	g.mustHold(memberV2{Visits: 2, Email: "e@x"})
	doOlder(g, VisitV1{ID: "eve", Trial: true})
	g.mustHold(memberV2{Visits: 3, Email: "e@x"})
}

func TestTable_Overwrite_KeepsNoFieldsOfANewerRelease(t *testing.T) {
	for _, expiry := range []time.Time{{}, time.Unix(1<<32, 0).UTC()} {
		place, value := sample.Stored(fullRows, "key", sample.FullRow{Yes: true, Set: map[uint8]struct{}{1: {}}})
		tx := sample.OnState(inmem.State{place: {Value: value}})
		older := quorate.NewTable[string, fullRowV1]("full")
		if expiry.IsZero() {
			older.Overwrite(tx, "key", fullRowV1{Port: 7})
		} else {
			older.OverwriteWithExpiry(tx, "key", fullRowV1{Port: 7}, expiry)
		}
		if row, _ := fullRows.Get(tx, "key"); row.Yes || row.Port != 7 || len(row.Set) != 0 || !fullRows.Expiry(tx, "key").Equal(expiry) {
			t.Errorf("the newer release reads %+v until %v", row, fullRows.Expiry(tx, "key"))
		}
	}
}

func TestDefine_Migrations_Refused(t *testing.T) {
	table := func(name string) quorate.Table[string, fullRowV1] { return quorate.NewTable[string, fullRowV1](name) }
	a, b := table("a"), table("b")
	next := quorate.Migrate(a, func(_ string, row fullRowV1) fullRowV1 { return row })
	for want, parts := range map[string][]quorate.Part{
		`two tables are called "a"`:      {a, next},
		`table "a" is in use`:            {a, quorate.Rename(a, b)},
		`table "b" is in use`:            {b, quorate.Rename(a, b), quorate.Rename(b, table("c"))},
		"moved back to its own name":     {quorate.Rename(a, b), quorate.Rename(b, a)},
		"keep that Migrate":              {quorate.Rename(a, b), table("b").AtVersion(2)},
		`two tables are called "b"`:      {quorate.Rename(a, b), quorate.Rename(quorate.NewCounters[int]("b"), quorate.NewCounters[int]("c"))},
		"dropped twice":                  {quorate.Drop("a"), quorate.Rename(a, b)},
		"are both moved":                 {quorate.Rename(a, b), quorate.Rename(table("c"), b)},
		"use quorate.Move":               {quorate.Rename(quorate.NewCounters[string]("c"), b)},
		"needs two tables":               {quorate.Rename(quorate.Drop("a"), b)},
		"a name must have 1 to 64 bytes": {quorate.Drop("")},
	} {
		func() {
			defer func() {
				if text, _ := recover().(string); !strings.Contains(text, want) {
					t.Errorf("Define panics with %q, want %q", text, want)
				}
			}()
			quorate.Define("s", parts...)
		}()
	}
}

func TestTable_Put_KeepsNothingOfADeletedRow(t *testing.T) {
	g := newGym(t)
	doNewer(g, SetEmail{"eve", "e@x"})
	doOlder(g, Leave{"eve"})
	doOlder(g, VisitV1{ID: "eve"})
	g.mustHold(memberV2{Visits: 1})
}

func TestTable_Put_KeepsNothingOfAnExpiredRow(t *testing.T) {
	g := newGym(t)
	doNewer(g, SetEmail{"eve", "e@x"})
	doNewer(g, VisitV2{ID: "eve", Trial: true})
	g.older.Now = g.older.Now.Add(2 * time.Hour)
	doOlder(g, VisitV1{ID: "eve"})
	g.mustHold(memberV2{Visits: 1})
}

// Earlier versions of fullRow: without fields, with some, and with all but the last.
type (
	fullRowV0 struct{}
	fullRowV1 struct {
		Yes    bool
		Tiny   int8
		Number int64
		Port   uint16
		Count  uint64
		Half   float32
		Ratio  float64
		Text   string
	}
	fullRowV2 struct {
		Yes      bool
		Tiny     int8
		Number   int64
		Port     uint16
		Count    uint64
		Half     float32
		Ratio    float64
		Text     string
		Raw      []byte
		ID       [3]byte
		At       time.Time
		Stamp    sample.Stamp
		Wait     time.Duration
		Any      quorate.Value
		Maybe    *int64
		Part     sample.RowPart
		MaybeOne *sample.RowPart
		Shades   []sample.Shade
		Lists    [][]int32
		Parts    []sample.RowPart
		Pair     [2]sample.RowPart
		ByName   map[string]sample.RowPart
		ByNumber map[int16][]string
		Set      map[uint8]struct{}
	}
)

// While both releases run, a command that changes a row must write the same bytes on all nodes.
func TestTable_Put_WritesTheBytesOfANewerRelease(t *testing.T) {
	seeds.Check(t, func(t *rapid.T) {
		before, change := sample.DrawRow(t), sample.DrawRow(t)
		mustWriteAsNewer[fullRowV0](t, before, change)
		mustWriteAsNewer[fullRowV1](t, before, change)
		mustWriteAsNewer[fullRowV2](t, before, change)
	})
}

// mustWriteAsNewer changes the fields of a row that Older has.
func mustWriteAsNewer[Older any](t *rapid.T, before, change sample.FullRow) {
	var row Older
	after := before
	older, newer, from := reflect.ValueOf(&row).Elem(), reflect.ValueOf(&after).Elem(), reflect.ValueOf(change)
	for i := range older.NumField() {
		older.Field(i).Set(from.Field(i))
		newer.Field(i).Set(from.Field(i))
	}
	place, value := sample.Stored(fullRows, "key", before)
	state := inmem.State{place: {Value: value}}
	quorate.NewTable[string, Older]("full").Put(sample.OnState(state), "key", row)
	if _, want := sample.Stored(fullRows, "key", after); state[place].Value != want {
		t.Fatalf("%T replaces\n%x by\n%x, and the newer release by\n%x", row, value, state[place].Value, want)
	}
}

func TestTable_Put_RefusesToReplaceADamagedRow(t *testing.T) {
	for value, want := range map[string]string{
		"":                     "it is truncated",
		"\x02":                 "its form is 2",
		"\x01\x05\x03ev":       "it is truncated",
		"\x01\x00\x00\x02\x00": "it is truncated",
	} {
		state := inmem.State{"accounts\x00k": {Value: value}}
		put := func() bool { accountsV1.Put(sample.OnState(state), "k", sample.OldAccount); return true }
		if _, refusal := sample.Panicking(put); !strings.Contains(refusal, `row "k" of table accounts is not a sample.AccountV1: `+want+";") {
			t.Errorf("%x: %q, want %s", value, refusal, want)
		}
		accountsV1.Delete(sample.OnState(state), "k")
		if _, refusal := sample.Panicking(put); refusal != "" {
			t.Errorf("%x, deleted: %s", value, refusal)
		}
	}
}
