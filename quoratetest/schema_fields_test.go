package quoratetest_test

import (
	"fmt"
	"net"
	"net/netip"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/core"
	"github.com/quorate/quorate/internal/rowtool"
	"github.com/quorate/quorate/internal/test/inmem"
)

type (
	box[T any]    struct{ V T }
	takes[T any]  struct{ V T }
	yields[T any] struct{}
	// nested has a type in each kind of container.
	nested[T comparable] struct {
		Ptr   *T
		List  []box[T]
		Array [2]T
		Map   map[string]*T
	}

	dollars int64
	// pennies is 12.34 in JSON, and grade is a letter.
	pennies int64
	grade   int64

	before struct{ Queue, Verified string }
	after  struct{ Desk, Admin string }
	tagged struct {
		Desk  string `json:"queue"`
		Admin string `json:"verified"`
	}
)

func (takes[T]) Apply(*quorate.Tx) (int, error)       { return 0, nil }
func (yields[T]) Apply(*quorate.Tx) (zero T, _ error) { return zero, nil }
func (before) Apply(*quorate.Tx) (int, error)         { return 0, nil }
func (after) Apply(*quorate.Tx) (int, error)          { return 0, nil }
func (tagged) Apply(*quorate.Tx) (int, error)         { return 0, nil }

func (c pennies) MarshalJSON() ([]byte, error) { return fmt.Appendf(nil, "%.2f", float64(c)/100), nil }

func (c *pennies) UnmarshalJSON(raw []byte) error {
	f, err := strconv.ParseFloat(string(raw), 64)
	*c = pennies(f * 100)
	return err
}

func (g grade) MarshalText() ([]byte, error) { return []byte{'A' + byte(g)}, nil }

func (g *grade) UnmarshalText(text []byte) error {
	*g = grade(text[0] - 'A')
	return nil
}

func shop(parts ...quorate.Part) *quorate.Service { return quorate.Define("shop", parts...) }

func asRow[T any]() *quorate.Service      { return shop(quorate.NewTable[string, T]("a")) }
func asKey[T any]() *quorate.Service      { return shop(quorate.NewTable[T, string]("a")) }
func asArgument[T any]() *quorate.Service { return shop(savings, quorate.Write[takes[T]]("OP", "")) }
func asResult[T any]() *quorate.Service   { return shop(savings, quorate.Write[yields[T]]("OP", "")) }

func asIndexKey[T any]() *quorate.Service {
	table := quorate.NewTable[string, string]("a")
	return shop(table, quorate.NewIndex(table, "x", func(string, string) (key T, ok bool) { return key, true }))
}

// legal checks that a change is reported with all the texts, and can then be recorded.
func legal(t *testing.T, from, to *quorate.Service, want ...string) {
	t.Helper()
	s := newSchema(t, from)
	s.check("", to, want...)
	s.check("update", to)
	s.check("", to)
}

// refused checks that a change is reported with all the texts, and cannot be recorded.
func refused(t *testing.T, from, to *quorate.Service, want ...string) {
	t.Helper()
	newSchema(t, from).check("update", to, append(want, "cannot follow")...)
}

// undefinable checks that Define refuses a part with all the texts.
func undefinable(t *testing.T, part quorate.Part, want ...string) {
	t.Helper()
	defer func() {
		got := fmt.Sprint(recover())
		for _, text := range want {
			if !strings.Contains(got, text) {
				t.Errorf("Define ends with %s, want %q", got, text)
			}
		}
	}()
	shop(part)
}

func refusedEverywhere[A, B comparable](t *testing.T, change string) {
	t.Helper()
	paths := []string{"Ptr " + change, "List[].V " + change, "Array[] " + change, "Map[] " + change}
	refused(t, asRow[nested[A]](), asRow[nested[B]](), append(paths, "quorate.Migrate")...)
	refused(t, asArgument[nested[A]](), asArgument[nested[B]](), paths...)
	refused(t, asResult[nested[A]](), asResult[nested[B]](), paths...)
	refused(t, asRow[A](), asRow[B](), "the type "+change)
	refused(t, asRow[A](), asRow[box[B]](), "field V "+change)
	refused(t, asKey[box[A]](), asKey[box[B]](), "in its key, field V was", "quorate.Move")
	refused(t, asIndexKey[box[A]](), asIndexKey[box[B]](), "in its key, field V was", "give the index a new name")
	refused(t, asArgument[A](), asArgument[*B](), "field V "+change)
	refused(t, asResult[*A](), asResult[B](), "the type "+change)
	refused(t, asResult[map[A]bool](), asResult[map[B]bool](), "[key] "+change)
	old, renamed := quorate.NewTable[string, A]("a"), quorate.NewTable[string, B]("b")
	shop(renamed) // an unlisted table would join the services of other tests
	undefinable(t, quorate.Rename(old, renamed), "another meaning", "use quorate.Move")
	retyped := quorate.NewTable[string, B]("a")
	shop(retyped) // an unlisted table would join the services of other tests
	refused(t, shop(old), shop(quorate.Migrate(retyped, func(_ string, b B) B { return b })), change, "must keep the stored type")
	// The advice works.
	legal(t, shop(old), shop(quorate.Migrate(old, func(string, A) (b B) { return b })), "table a has changed")
	legal(t, shop(old), shop(renamed, quorate.Move(old, renamed, func(k string, _ A) (_ string, b B) { return k, b }, nil)), "table b is new")
}

func TestCheckSchema_RefusesAnotherMeaning(t *testing.T) {
	refusedEverywhere[int, time.Duration](t, "was int64 and is now time.Duration")
	refusedEverywhere[time.Duration, int64](t, "was time.Duration (int64) and is now int64")
	refusedEverywhere[time.Month, time.Weekday](t, "was time.Month (int64) and is now time.Weekday")
	refusedEverywhere[netip.AddrPort, netip.Prefix](t, "was netip.AddrPort")
	refused(t, asRow[int32](), asRow[time.Duration](), "was int32 and is now time.Duration")
	refused(t, asArgument[uint16](), asArgument[time.Duration](), "was uint16 and is now time.Duration")
	refused(t, asRow[string](), asRow[net.IP](), "was string and is now net.IP")
}

func TestCheckSchema_RefusesAReplacedField(t *testing.T) {
	const replaced, advice = "Desk would take over the values of the field Queue", "tag it `json:\"queue\"`"
	refused(t, asRow[before](), asRow[after](), replaced, advice, "quorate.Migrate")
	refused(t, asRow[nested[before]](), asRow[nested[after]](), "Ptr."+replaced)
	refused(t, asKey[before](), asKey[after](), replaced, advice, "quorate.Move")
	refused(t, asIndexKey[before](), asIndexKey[after](), replaced, advice, "give the index a new name")
	old, renamed := quorate.NewTable[string, before]("a"), quorate.NewTable[string, after]("b")
	shop(old, renamed)
	undefinable(t, quorate.Rename(old, renamed), replaced, "use quorate.Move")
}

func TestCheckSchema_RefusesANewUnfitTable(t *testing.T) {
	banned := quorate.NewTable[net.IP, bool]("banned")
	refused(t, shop(savings), shop(savings, banned), `table "banned"`, "netip.Addr")
	legal(t, shop(banned), shop(savings, banned), "table savings is new")
}

func TestCheckSchema_NamesEachField(t *testing.T) {
	renames := []string{"Queue is renamed to Desk", "Verified is renamed to Admin"}
	legal(t, asRow[before](), asRow[tagged](), append(renames, "quorate.Migrate")...)
	legal(t, asRow[tagged](), asRow[after](), "exported rows", "`json:\"verified\"`")
	legal(t, asRow[nested[before]](), asRow[nested[tagged]](), "Ptr.Queue is", "List[].V.Queue is", "Array[].Queue is", "Map[].Verified is")
	legal(t, asKey[before](), asKey[tagged](), renames...)
	legal(t, asIndexKey[before](), asIndexKey[tagged](), renames...)
	legal(t, asArgument[before](), asArgument[tagged](), renames...)
	legal(t, asResult[before](), asResult[tagged](), renames...)
	legal(t, asRow[box[int32]](), asRow[box[int64]](), "field V was int32 and is now int64")
	legal(t, asRow[box[dollars]](), asRow[box[pennies]](), "field V was quoratetest_test.dollars", "not converted")
	legal(t, asRow[box[string]](), asRow[box[[]byte]](), "field V was string and is now []byte")
	legal(t, asArgument[*int](), asArgument[int](), "field V was *int64 and is now int64")
	legal(t, asRow[box[int]](), asRow[struct{ V, W int }](), "field W is new")
	legal(t, asRow[box[int]](), asRow[takes[int64]]()) // nothing has changed
	refused(t, asRow[before](), asRow[struct{ Queue, Verified bool }](), "Queue was string and is now bool", "Verified was string and is now bool")
}

func TestCheckSchema_KeepsTheJSONOfCallers(t *testing.T) {
	type swapped struct {
		Queue    string `json:"verified"`
		Verified string `json:"queue"`
	}
	type hidden struct {
		Queue    string
		Verified string `json:"-" quorate:"store"`
	}
	type hiddenRenamed struct {
		Queue string
		Admin string `json:"-" quorate:"store"`
	}
	old := shop(savings, quorate.Write[before]("OP", ""))
	refused(t, old, shop(savings, quorate.Write[after]("OP", "")), `field Desk was "queue" in JSON and is now "desk"`, "`json:\"verified\"`")
	legal(t, old, shop(savings, quorate.Write[tagged]("OP", "")), "Queue is renamed to Desk")
	refused(t, asArgument[nested[tagged]](), asArgument[nested[after]](), `V.List[].V.Desk was "queue"`, `V.Map[].Admin was "verified"`)
	refused(t, asResult[before](), asResult[after](), `Desk was "queue"`, `Admin was "verified"`)
	refused(t, asArgument[before](), asArgument[swapped](), `was "queue" in JSON and is now "verified"`)
	refused(t, asArgument[before](), asArgument[struct{ Queue string }](), "V.Verified was removed")
	refused(t, asArgument[before](), asArgument[hidden](), "is now hidden")
	refused(t, asResult[before](), asResult[hidden](), "is now hidden")
	legal(t, asArgument[hidden](), asArgument[hiddenRenamed](), "renamed to Admin")
	refused(t, asArgument[struct{ before }](), asArgument[struct{ Before before }](), "embed the struct again")
	legal(t, asArgument[struct{ before }](), asArgument[struct{ tagged }](), "renamed to tagged")

	refused(t, asArgument[int64](), asArgument[pennies](), "changes the JSON")
	refused(t, asArgument[grade](), asArgument[int64](), "changes the JSON")
	refused(t, asResult[int64](), asResult[grade](), "changes the JSON")
	refused(t, asArgument[int64](), asArgument[grade](), "marshaled as string")
}

func TestRenamedField_ExportedRows_AdviceWorks(t *testing.T) {
	restore := func(service *quorate.Service, member string) error {
		line := fmt.Appendf(nil, `{"table":"a","key":"k","row":{"v":[{%q:"visa"}]}}`, member)
		return rowtool.ImportRow(bridge.Handle(&bridge.NewTx(service, inmem.New(service).Data, core.ApplyContext{}).View), line)
	}
	err := restore(asRow[box[[]after]](), "queue")
	for _, want := range []string{`"row.v[0].queue"`, "tag it `json:\"queue\"`, or rename it in the file"} {
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %s", err, want)
		}
	}
	if err := restore(asRow[box[[]tagged]](), "queue"); err != nil {
		t.Errorf("with the tag: %v", err)
	}
	if err := restore(asRow[box[[]after]](), "desk"); err != nil {
		t.Errorf("with the new name: %v", err)
	}
}

func TestCheckSchema_RefusesAMoveThatSkipsAMigrate(t *testing.T) {
	old, euros := quorate.NewTable[int, int64]("wallets"), quorate.NewTable[string, int64]("accounts")
	cents := quorate.Migrate(euros, func(_ string, n int64) int64 { return 100 * n })
	moveTo := func(to quorate.Table[string, int64]) quorate.Part {
		return quorate.Move(old, to, func(id int, n int64) (string, int64) { return fmt.Sprint(id), n }, nil)
	}
	refused(t, shop(old), shop(moveTo(cents)), "pass version 1 to quorate.Move")
	refused(t, shop(moveTo(euros)), shop(moveTo(cents)), "pass version 1 to quorate.Move")
	legal(t, shop(moveTo(euros)), shop(moveTo(euros), cents), "table accounts has changed")
	newSchema(t, shop(moveTo(cents))).check("", shop(moveTo(cents)))
}
