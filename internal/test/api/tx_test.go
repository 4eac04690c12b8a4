package api_test

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"iter"
	"maps"
	"math"
	"strings"
	"testing"
	"time"
	"unsafe"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/core"
	"github.com/quorate/quorate/internal/test/inmem"
	"github.com/quorate/quorate/internal/test/sample"
	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/migrate/v010"
	"github.com/quorate/quorate/quoratetest"
	"github.com/quorate/quorate/values"
)

// Script is a command that runs a function of the test.
type Script struct{ Name string }

func (s Script) Apply(tx *quorate.Tx) (quorate.Value, error) { return scripts[s.Name](tx) }

// Inquiry is a query that runs a function of the test.
type Inquiry struct{ Name string }

func (i Inquiry) Read(view *quorate.View) (quorate.Value, error) { return inquiries[i.Name](view) }

var (
	scriptRows = quorate.NewTable[string, []byte]("s")
	hits       = quorate.NewCounters[string]("hits")
	scripted   = quorate.Define("scripted", scriptRows, hits, quorate.Write[Script]("SCRIPT", ""), quorate.Read[Inquiry]("INQUIRY", ""))
)

var errForeign = errors.New("no such file")

// sizes returns a function that writes rows of the given sizes and then returns err.
func sizes(key, value, times int, err error) func(*quorate.Tx) (quorate.Value, error) {
	return func(tx *quorate.Tx) (quorate.Value, error) {
		for i := range times {
			scriptRows.Put(tx, fmt.Sprintf("%0*d", key-len("s\x00"), i), make([]byte, value-rowFrame))
		}
		return values.Int(int64(times)), err
	}
}

// rowFrame is the size of the version and the length in a row of 16 KiB to 2 MiB.
const rowFrame = 4

// fails writes a row and returns err.
func fails(err error) func(*quorate.Tx) (quorate.Value, error) {
	return sizes(3, 1<<14+rowFrame, 1, err)
}

// tooLargeKey writes a row whose key exceeds the limit.
func tooLargeKey(tx *quorate.Tx) { scriptRows.Put(tx, strings.Repeat("k", quorate.KeyBytesMax), nil) }

// goOn recovers from a panic in run.
func goOn(run func()) {
	defer func() { _ = recover() }()
	run()
}

var scripts = map[string]func(*quorate.Tx) (quorate.Value, error){
	"fails": fails(errForeign),
	"fails with a code": fails(&quorate.Error{
		Code: "sold_out", Message: "none left", OutcomeUnknown: true, Value: values.Int(3)}),
	"fails without a code":    fails(&quorate.Error{Message: "just so"}),
	"panics":                  func(tx *quorate.Tx) (quorate.Value, error) { scriptRows.Put(tx, "k", nil); panic("a secret") },
	"divides":                 func(*quorate.Tx) (quorate.Value, error) { var zero int64; return values.Int(1 / zero), nil },
	"largest key and value":   sizes(quorate.KeyBytesMax, quorate.RowBytesMax, 1, nil),
	"key too large":           sizes(quorate.KeyBytesMax+1, 1<<14+rowFrame, 1, nil),
	"value too large":         sizes(3, quorate.RowBytesMax+1, 1, nil),
	"all that a command may":  sizes(1024, quorate.TxBytesMax/16-1024, 16, nil),
	"more than a command may": sizes(1024, quorate.TxBytesMax/16-1023, 16, nil),
	"deletes a key too large": func(tx *quorate.Tx) (quorate.Value, error) {
		scriptRows.Delete(tx, strings.Repeat("k", quorate.KeyBytesMax))
		return quorate.Value{}, nil
	},
	"too large and then failing": func(tx *quorate.Tx) (quorate.Value, error) {
		goOn(func() { tooLargeKey(tx) })
		return quorate.Value{}, quorate.Errorf("sold_out", "none left")
	},
	"goes on after a limit": func(tx *quorate.Tx) (quorate.Value, error) {
		goOn(func() { tooLargeKey(tx) })
		goOn(func() { scriptRows.Put(tx, "k", make([]byte, quorate.RowBytesMax)) })
		scriptRows.Put(tx, "k", nil)
		scriptRows.Delete(tx, "there")
		return quorate.Value{}, nil
	},
	"returns the error of a savepoint": func(tx *quorate.Tx) (quorate.Value, error) {
		return quorate.Value{}, tx.Savepoint(func() error {
			goOn(func() { tooLargeKey(tx) })
			return errForeign
		})
	},
	"fails before a savepoint": func(tx *quorate.Tx) (quorate.Value, error) {
		goOn(func() { tooLargeKey(tx) })
		_ = tx.Savepoint(func() error { tooLargeKey(tx); return nil })
		return quorate.Value{}, nil
	},
	"goes on after a failed savepoint": func(tx *quorate.Tx) (quorate.Value, error) {
		_ = tx.Savepoint(func() error { tooLargeKey(tx); return nil })
		scriptRows.Put(tx, "k", nil)
		return quorate.Value{}, nil
	},
	"goes on with a table that is not listed": func(tx *quorate.Tx) (quorate.Value, error) {
		goOn(func() { loans.Put(tx, "k", "v") })
		goOn(func() { loans.Get(tx, "k") })
		return quorate.Value{}, nil
	},
	"goes on after damage": func(tx *quorate.Tx) (quorate.Value, error) {
		goOn(func() { scriptRows.Get(tx, "there") })
		return quorate.Value{}, nil
	},
	"goes on without a table": func(tx *quorate.Tx) (quorate.Value, error) {
		goOn(func() { quorate.Counters[string]{}.Add(tx, "k", 1) })
		return quorate.Value{}, nil
	},
	"goes on after an overflow": func(tx *quorate.Tx) (quorate.Value, error) {
		goOn(func() { hits.Add(tx, "k", math.MaxInt64); hits.Add(tx, "k", 1) })
		return quorate.Value{}, nil
	},
}

var inquiries = map[string]func(*quorate.View) (quorate.Value, error){
	"fails":  func(*quorate.View) (quorate.Value, error) { return values.Int(1), errForeign },
	"panics": func(*quorate.View) (quorate.Value, error) { panic("a secret") },
	"goes on with a table that is not listed": func(view *quorate.View) (quorate.Value, error) {
		goOn(func() { loans.Get(view, "k") })
		return quorate.Value{}, nil
	},
}

func TestTx_CommandErrors(t *testing.T) {
	for _, c := range []struct {
		name string
		code quorate.Code
		want string
	}{
		{"largest key and value", "", ""},
		{"all that a command may", "", ""},
		{"fails", quorate.CodeFailed, "no such file"},
		{"fails with a code", "sold_out", "none left"},
		{"fails without a code", quorate.CodeFailed, "just so"},
		{"panics", quorate.CodePanicked, "operation SCRIPT panicked"},
		{"divides", quorate.CodePanicked, "operation SCRIPT panicked"},
		{"deletes a key too large", quorate.CodeTooLarge, "a key of 4098 bytes is over the limit of 4096"},
		{"key too large", quorate.CodeTooLarge, "a key of 4097 bytes is over the limit of 4096"},
		{"value too large", quorate.CodeTooLarge, "a row of 1049601 bytes is over the limit of 1049600" + core.SizeAdvice},
		{"more than a command may", quorate.CodeTooLarge, "one command writes more than 16777216 bytes"},
		{"too large and then failing", quorate.CodeTooLarge, "a key of 4098 bytes is over the limit of 4096"},
		{"goes on after a limit", quorate.CodeTooLarge, "a key of 4098 bytes is over the limit of 4096"},
		{"returns the error of a savepoint", quorate.CodeTooLarge, "a key of 4098 bytes is over the limit of 4096"},
		{"fails before a savepoint", quorate.CodeTooLarge, "a key of 4098 bytes is over the limit of 4096"},
		{"goes on after a failed savepoint", "", ""},
		{"goes on with a table that is not listed", quorate.CodeInternal,
			`table "loans" is not part of service "scripted": list it in quorate.Define("scripted", …)`},
		{"goes on after damage", quorate.CodePanicked, "a table cannot be used"},
		{"goes on without a table", quorate.CodePanicked, "a table cannot be used"},
		{"goes on after an overflow", quorate.CodeOverflow, "counter k of hits is 9223372036854775807: adding 1 does not fit 64 bits"},
	} {
		on := inmem.New(scripted)
		on.Data["s\x00there"] = inmem.Item{Value: "x"}
		_, err := quorate.Do(t.Context(), on, Script{c.name})
		if quorate.CodeOf(err) != c.code || err != nil && err.Error() != c.want || quorate.OutcomeUnknown(err) {
			t.Errorf("%s: %q %v, want %q %s", c.name, quorate.CodeOf(err), err, c.code, c.want)
		}
		if trace := len(on.Data) != 1 || on.Data["s\x00there"].Value != "x"; trace != (err == nil) {
			t.Errorf("%s: left a trace: %v", c.name, trace)
		}
	}
}

func TestTx_CommandErrors_KeepTheValue(t *testing.T) {
	_, err := quorate.Do(t.Context(), inmem.New(scripted), Script{"fails with a code"})
	if e, ok := errors.AsType[*quorate.Error](err); !ok || e.Value.Int() != 3 || e.OutcomeUnknown {
		t.Errorf("got %#v", err)
	}
}

func TestView_QueryErrors(t *testing.T) {
	for name, want := range map[string]quorate.Code{
		"fails": quorate.CodeFailed, "panics": quorate.CodePanicked, "goes on with a table that is not listed": quorate.CodeInternal} {
		n, err := quorate.Ask(t.Context(), inmem.New(scripted), Inquiry{name})
		if quorate.CodeOf(err) != want || n.Kind() != values.KindNone {
			t.Errorf("%s: %v %v", name, n, err)
		}
	}
}

// Callers do not see internals of a service in the error of a panic.
func TestTx_Panic(t *testing.T) {
	_, err := quorate.Do(t.Context(), inmem.New(scripted), Script{"panics"})
	if strings.Contains(err.Error(), "secret") {
		t.Errorf("the answer says %v", err)
	}
	cause := errors.Unwrap(err)
	if cause == nil || !strings.Contains(cause.Error(), "a secret") || !strings.Contains(cause.Error(), "tx_test.go") {
		t.Errorf("the cause says %v", cause)
	}
}

func TestTx_RevisionAndTime(t *testing.T) {
	at := core.ApplyContext{Revision: 9, Time: 5e9}
	tx, view := bridge.NewTx(nil, inmem.State{}, at), bridge.NewView(nil, inmem.State{}, at)
	if tx.Revision() != 9 || view.Revision() != 9 || !tx.Now().Equal(time.Unix(5, 0)) || !view.Now().Equal(time.Unix(5, 0)) {
		t.Errorf("revision %d and %d, time %v and %v", tx.Revision(), view.Revision(), tx.Now(), view.Now())
	}
}

func TestTx_Savepoint(t *testing.T) {
	table := quorate.NewTable[string, int]("t")
	state := inmem.State{}
	tx := sample.OnState(state)
	table.Put(tx, "a", 1)
	table.PutWithExpiry(tx, "b", 1, tx.Now().Add(second))
	before := maps.Clone(state)
	change := func(err error) func() error {
		return func() error {
			table.Put(tx, "a", 2)
			table.Overwrite(tx, "b", 2)
			table.PutWithExpiry(tx, "c", 3, tx.Now().Add(1))
			return err
		}
	}
	if err := tx.Savepoint(change(errForeign)); err != errForeign || !maps.Equal(state, before) {
		t.Errorf("after %v the state is %v", err, state)
	}
	// A nested savepoint can be rolled back alone or with the outer one.
	err := tx.Savepoint(func() error {
		table.Put(tx, "d", 4)
		_ = tx.Savepoint(change(errForeign))
		if _, found := table.Get(tx, "c"); found {
			t.Error("the inner one left c")
		}
		if err := tx.Savepoint(change(nil)); err != nil {
			t.Error(err)
		}
		return errForeign
	})
	if err != errForeign || !maps.Equal(state, before) {
		t.Errorf("after %v the state is %v", err, state)
	}
	goOn(func() {
		_ = tx.Savepoint(func() error { _ = change(nil)(); panic("a secret") })
	})
	if !maps.Equal(state, before) {
		t.Errorf("after a panic the state is %v", state)
	}
	if err := tx.Savepoint(change(nil)); err != nil || len(state) != 3 {
		t.Errorf("after %v the state is %v", err, state)
	}
}

// Writes that were rolled back do not count towards the limit of a command.
func TestTx_Savepoint_FreesItsBytes(t *testing.T) {
	testkit.Long(t)
	err := bridge.RunTx(sample.OnState(inmem.State{}), func(tx *quorate.Tx) error {
		for range 3 {
			_ = tx.Savepoint(func() error { _, err := scripts["all that a command may"](tx); return cmp.Or(err, errForeign) })
		}
		_, err := scripts["all that a command may"](tx)
		return err
	})
	if err != nil {
		t.Error(err)
	}
}

// Slices from Alloc do not overlap, even after appends.
func TestView_Alloc(t *testing.T) {
	var view quorate.View
	var slices [][]byte
	sizes := []int{0, 1, 3, 20, 255, 256, 257, 2048, 5000}
	for i := range 2000 {
		if i%100 == 0 {
			bridge.Handle(&view).OpenView(bridge.Handle(&view), bridge.Service(nil), inmem.State{}, &core.ApplyContext{})
		}
		size := sizes[i%len(sizes)]
		slice := bridge.Handle(&view).Alloc(size)
		if len(slice) != 0 || cap(slice) != size {
			t.Fatalf("a slice for %d bytes has length %d and capacity %d", size, len(slice), cap(slice))
		}
		for range size {
			slice = append(slice, byte(i))
		}
		// An append beyond the capacity reallocates.
		if more := append(slice, 0xee); size > 0 && unsafe.SliceData(more) == unsafe.SliceData(slice) {
			t.Fatalf("a slice for %d holds %d", size, len(more))
		}
		slices = append(slices, slice)
	}
	for i, slice := range slices {
		if !bytes.Equal(slice, bytes.Repeat([]byte{byte(i)}, len(slice))) {
			t.Fatalf("slice %d holds %x, want %x only", i, slice, byte(i))
		}
	}
}

// A reset transaction keeps nothing of the previous command.
func TestTx_Reset(t *testing.T) {
	at := core.ApplyContext{Revision: 5}
	var tx quorate.Tx
	bridge.ResetTx(&tx, scripted, inmem.State{}, core.ApplyContext{Revision: 4})
	op := sample.MustOperation(t, scripted, "SCRIPT")
	if _, err := bridge.Operation(op).Run(bridge.Handle(&tx.View), [][]byte{[]byte("goes on after a limit")}); err == nil {
		t.Fatal("a key that is too large was stored")
	}
	state := inmem.State{}
	bridge.ResetTx(&tx, scripted, state, at)
	if _, err := bridge.Operation(op).Run(bridge.Handle(&tx.View), [][]byte{[]byte("all that a command may")}); err != nil || tx.Revision() != at.Revision {
		t.Errorf("after a reset, at %d: %v", tx.Revision(), err)
	}
	if len(state) != 16 {
		t.Errorf("the state has %d keys", len(state))
	}
}

// An iterator belongs to its call, whether or not its range has room for a row.
func TestTx_KeptIteratorFailsAnotherCall(t *testing.T) {
	db := quoratetest.NewLocal(t, storing)
	for _, last := range []string{"a", "z"} {
		first := "m"
		for name, keep := range map[string]func(*quorate.Tx) func(){
			"Range": func(tx *quorate.Tx) func() {
				return drain(shelves.Range(tx, quorate.From(first), quorate.Before(last)))
			},
			"Backward": func(tx *quorate.Tx) func() {
				return drain(shelves.Backward(tx, quorate.From(first), quorate.Before(last)))
			},
			"Index": func(tx *quorate.Tx) func() {
				return drain(byCount.Range(tx, quorate.From(int64(first[0])), quorate.Before(int64(last[0]))))
			},
			"Scan": func(tx *quorate.Tx) func() { return drain(v010.Scan(tx, []byte(first), []byte(last))) },
		} {
			var loop func()
			if err := db.Update(t.Context(), func(tx *quorate.Tx) error { loop = keep(tx); return nil }); err != nil {
				t.Fatal(err)
			}
			err := db.Update(t.Context(), func(*quorate.Tx) error { loop(); return nil })
			if err == nil || !strings.Contains(err.Error(), "the call has ended") {
				t.Errorf("%s from %s to %s: %v", name, first, last, err)
			}
		}
	}
}

// drain returns a function that loops over some rows.
func drain[K, V any](rows iter.Seq2[K, V]) func() {
	return func() { rows(func(K, V) bool { return true }) }
}

// keepTx is a command that keeps its Tx. That of an Update would panic at any later use.
type keepTx struct{}

func (keepTx) Apply(tx *quorate.Tx) (bool, error) {
	keptTx = tx
	return true, nil
}

// The failure of a table panics where Operation.Run or RunView will recover it. On any other goroutine, a panic would
// end the process.
func TestTx_FailurePanicsOnlyInsideACall(t *testing.T) {
	db := quoratetest.NewLocal(t, quorate.Define("late", quorate.Write[useKept]("USE", ""), quorate.Write[keepTx]("KEEP", "")))
	if _, err := quorate.Do(t.Context(), db, keepTx{}); err != nil {
		t.Fatal(err)
	}
	if keptTxPanics(0) {
		t.Error("a late use panics outside any call")
	}
	for _, depth := range []int{0, 1000} {
		if panicked, err := quorate.Do(t.Context(), db, useKept{Depth: depth}); !panicked || err != nil {
			t.Errorf("at depth %d in a command, a late use panics: %t, %v", depth, panicked, err)
		}
		err := db.View(t.Context(), func(*quorate.View) error {
			if !keptTxPanics(depth) {
				t.Errorf("at depth %d in a view, a late use does not panic", depth)
			}
			aside := make(chan bool)
			go func() { aside <- keptTxPanics(depth) }()
			if <-aside {
				t.Error("a late use panics on a goroutine that a view has started")
			}
			return nil
		})
		if err != nil {
			t.Error(err)
		}
	}
}

// keptTx is a transaction that has ended.
var keptTx *quorate.Tx

type useKept struct{ Depth int }

func (u useKept) Apply(*quorate.Tx) (bool, error) { return keptTxPanics(u.Depth), nil }

// keptTxPanics reports whether a use of keptTx panics below so many further frames.
func keptTxPanics(depth int) (panicked bool) {
	if depth > 0 {
		return keptTxPanics(depth - 1)
	}
	defer func() { panicked = recover() != nil }()
	shelves.Get(keptTx, "a")
	return false
}
