package api_test

import (
	"encoding/json"
	"reflect"
	"strings"
	"testing"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/quoratetest"
	"github.com/quorate/quorate/values"
)

// These tests use the root's types as Go allows, and not as the manual suggests.

var (
	shelves = quorate.NewTable[string, int64]("shelves")
	byCount = quorate.NewIndex(shelves, "by_count", func(_ string, n int64) (int64, bool) { return n, true })
	shelve  = quorate.Write[shelveItems]("SHELVE", "Shelve items.")
	storing = quorate.Define("storing", shelves, byCount, shelve)
)

type shelveItems struct{ Count int64 }

func (c shelveItems) Apply(tx *quorate.Tx) (int64, error) {
	shelves.Put(tx, "a", c.Count)
	return c.Count, nil
}

func TestTypes_Embedded(t *testing.T) {
	type (
		ownTable struct{ quorate.Table[string, int64] }
		ownIndex struct {
			quorate.Index[int64, string, int64]
		}
		ownOperation struct{ *quorate.Operation }
		ownPart      struct{ quorate.Part }
		ownReader    struct{ quorate.Reader }
		// request has unexported methods of three types, which must not hide each other.
		request struct {
			*quorate.Tx
			*quorate.Service
			quorate.Call
		}
	)
	service := quorate.Define("own", ownTable{shelves}, ownIndex{byCount}, ownOperation{&shelve}, ownPart{quorate.SizeLimit(2 << 20)}, request{Service: storing})
	if service.SizeLimit() != 2<<20 || len(service.Operations()) != 2 {
		t.Errorf("the service has the limit %d and %d operations", service.SizeLimit(), len(service.Operations()))
	}
	tx := quoratetest.NewTx(t, service)
	ownTable{shelves}.Put(tx, "a", 3)
	for _, from := range []quorate.Reader{request{Tx: tx}, ownReader{tx}, ownReader{&tx.View}, struct{ *quorate.View }{&tx.View}} {
		if key, n, ok := byCount.Get(from, 3); key != "a" || n != 3 || !ok {
			t.Errorf("%T finds %q, %d, %t", from, key, n, ok)
		}
	}
	old, renamed := quorate.NewCounters[string]("old"), quorate.NewTable[string, int64]("renamed")
	quorate.Define("renaming", quorate.Rename(old, ownTable{renamed})) // it would panic if it saw no tables
}

func TestTypes_Compared(t *testing.T) {
	for typ, want := range map[reflect.Type]bool{
		reflect.TypeOf(shelves): true, reflect.TypeOf(byCount): true, reflect.TypeFor[quorate.Counters[[]byte]](): true,
		reflect.TypeFor[quorate.Table[[]byte, []int]](): true, reflect.TypeFor[quorate.Bound[string]](): true,
		reflect.TypeFor[quorate.View](): true, reflect.TypeFor[quorate.Bound[[]byte]](): false,
	} {
		if typ.Comparable() != want {
			t.Errorf("%s is comparable: %t", typ, !want)
		}
	}
	trigger := quorate.Trigger("t", func(*quorate.Tx) error { return nil })
	parts := []quorate.Part{shelves, quorate.NewTable[string, int64]("shelves"), quorate.Table[string, int64]{}, byCount, storing, trigger, quorate.Drop("d"), quorate.SizeLimit(2 << 20)}
	for i, a := range parts {
		for j, b := range parts {
			if (a == b) != (i == j) {
				t.Errorf("parts %d and %d are equal: %t", i, j, i != j)
			}
		}
	}
	if first := &storing.Operations()[0]; first != &storing.Operations()[0] {
		t.Error("Operations returns another slice each time")
	}
	if reflect.TypeOf(shelves).ConvertibleTo(reflect.TypeFor[quorate.Table[int64, string]]()) ||
		reflect.TypeOf(byCount).ConvertibleTo(reflect.TypeFor[quorate.Index[int64, int64, string]]()) ||
		!reflect.TypeOf(byCount).ConvertibleTo(reflect.TypeFor[quorate.Index[int, string, int64]]()) {
		t.Error("a table or an index must be convertible if and only if the types of its table stay")
	}
}

func TestTypes_Copied(t *testing.T) {
	service, operation := *storing, storing.Operations()[0]
	db := quoratetest.NewLocal(t, quorate.Define("copies", &service, operation))
	call, err := service.Call(shelveItems{7})
	if err != nil {
		t.Fatal(err)
	}
	changed := call
	quorate.Wait(quorate.WaitMax + 1)(&changed)
	if err := db.Execute(t.Context(), []quorate.Call{changed})[0].Err; quorate.CodeOf(err) != quorate.CodeInvalid {
		t.Errorf("the copy has lost its option: %v", err)
	}
	if reply := db.Execute(t.Context(), []quorate.Call{call})[0]; reply.Err != nil || reply.Value.Int() != 7 || changed.Args() != (shelveItems{7}) {
		t.Errorf("the original gets %+v, and the copy has %v", reply, changed.Args())
	}
}

func TestTypes_Zero(t *testing.T) {
	var (
		service   quorate.Service
		operation quorate.Operation
		call      quorate.Call
		tx        quorate.Tx
		table     quorate.Table[string, int64]
		index     quorate.Index[int64, string, int64]
		counters  quorate.Counters[string]
	)
	if service.Name() != "" || service.Operations() != nil || service.SizeLimit() != quorate.ArgsBytesMax || operation.Name() != "" || operation.Writes() ||
		call.Args() != nil || tx.Revision() != 0 || tx.Caller() != "" || tx.Context().Err() != nil {
		t.Error("a zero value has contents")
	}
	if text, _ := json.Marshal(call); string(text) != `{"Name":"","ID":"","Caller":"","StaleMax":0,"TraceParent":""}` {
		t.Errorf("the zero call is %s", text)
	}
	if values.CheckType(reflect.TypeOf(call)) == nil {
		t.Error("a call can be stored, which would lose its arguments")
	}
	db := quoratetest.NewLocal(t, quorate.Define("zeros", &service))
	for name, use := range map[string]func(*quorate.Tx){
		"Table.Get":    func(tx *quorate.Tx) { table.Get(tx, "a") },
		"Table.Put":    func(tx *quorate.Tx) { table.Put(tx, "a", 1) },
		"Table.Delete": func(tx *quorate.Tx) { table.Delete(tx, "a") },
		"Table.Expiry": func(tx *quorate.Tx) { table.Expiry(tx, "a") },
		"Table.Ref":    func(tx *quorate.Tx) { table.Ref(tx, "a") },
		"Table.Range":  func(tx *quorate.Tx) { table.Range(tx, quorate.From("a")) },
		"Table.Add":    func(tx *quorate.Tx) { counters.Add(tx, "a", 1) },
		"Index.Get":    func(tx *quorate.Tx) { index.Get(tx, 1) },
		"Index.Range":  func(tx *quorate.Tx) { index.Range(tx) },
		"Index.Ready":  func(tx *quorate.Tx) { index.Ready(tx) },
	} {
		err := db.Update(t.Context(), func(tx *quorate.Tx) error { use(tx); return nil })
		if typ, _, _ := strings.Cut(name, "."); err == nil || !strings.Contains(err.Error(), "is the zero "+typ) {
			t.Errorf("%s: %v", name, err)
		}
	}
	for _, err := range table.Watch(t.Context(), db, 0) {
		if err == nil || !strings.Contains(err.Error(), "is the zero Table") {
			t.Errorf("Table.Watch: %v", err)
		}
	}
}
