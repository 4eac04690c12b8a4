package codec_test

import (
	"fmt"
	"reflect"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate/internal/test/sample"
	"github.com/quorate/quorate/internal/types/codec"
	"github.com/quorate/quorate/internal/types/codec/testdata/reference"
)

type (
	order struct {
		Customer int64
		Status   string
		Cents    int64
		Placed   time.Time
		Note     string
	}
	line struct {
		Sku   string
		Count int64
		Price float64
		Tags  []string
	}
	profile struct {
		Owner  sample.OwnerV2
		Backup *sample.OwnerV2
		Scores []int32
		Labels map[string]string
	}
)

var (
	anOrder  = order{1234, "paid", 9900, time.Unix(1_790_000_000, 0), "leave the parcel with the neighbor in flat 12, and ring twice at the side door"}
	aProfile = profile{sample.OwnerV2{Name: "eve", Email: "eve@example.com"}, &sample.OwnerV2{Name: "ann"}, []int32{1, 20, 300, 4000},
		map[string]string{"plan": "pro", "region": "north", "team": "billing"}}
)

func lines(n int) (list []line) {
	for i := range n {
		list = append(list, line{fmt.Sprint("sku-", i), int64(i), 1.5, []string{"red", "large"}})
	}
	return list
}

// stored returns a variable with a row, the plan for its type, and its bytes.
func stored(row any) (reflect.Value, codec.Row, []byte) {
	v, plan := reflect.New(reflect.TypeOf(row)).Elem(), must(codec.RowOf(reflect.TypeOf(row)))
	v.Set(reflect.ValueOf(row))
	return v, plan, must(plan.Append(nil, v, nil))
}

func TestRow_Read_Allocations(t *testing.T) {
	for _, c := range []struct {
		row  any
		want float64
	}{{order{Customer: 1, Placed: anOrder.Placed}, 0}, {anOrder, 1}, {make([]int64, 1000), 1}, {[]string{"one", "two", "three"}, 2}} {
		v, plan, row := stored(c.row)
		var r codec.Reader
		got := testing.AllocsPerRun(20, func() {
			v.SetZero()
			if err := plan.Read(&r, row, v); err != nil {
				t.Fatal(err)
			}
		})
		if got > c.want {
			t.Errorf("reading a %T allocates %v times, want %v", c.row, got, c.want)
		}
	}
}

// A program that keeps one short string of each large row does not keep the rows.
func TestRow_Read_ShortStringKeepsLittleMemory(t *testing.T) {
	v, plan, row := stored(order{Status: "paid", Note: strings.Repeat("n", 10_000)})
	kept := make([]string, 2000)
	var before, after runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&before)
	for i := range kept {
		v.SetZero()
		if err := plan.Read(new(codec.Reader), row, v); err != nil {
			t.Fatal(err)
		}
		kept[i] = v.Interface().(order).Status
	}
	runtime.GC()
	runtime.ReadMemStats(&after)
	if each := (int64(after.HeapAlloc) - int64(before.HeapAlloc)) / int64(len(kept)); each > 256 {
		t.Errorf("each string keeps %d bytes", each)
	}
	runtime.KeepAlive(kept)
}

// A plan writes to addresses, so it must refuse a variable with another layout.
func TestPlan_OtherType_Panics(t *testing.T) {
	typ, other := reflect.TypeFor[sample.KeyPlace](), reflect.New(reflect.TypeFor[int8]()).Elem()
	row, key, value := must(codec.RowOf(typ)), must(codec.KeyOf(typ)), codec.ValueOf(typ)
	for name, use := range map[string]func() any{
		"Row.Read":     func() any { return row.Read(new(codec.Reader), []byte{1}, other) },
		"Row.Append":   func() any { return must(row.Append(nil, other, nil)) },
		"Key.Read":     func() any { _, ok := key.Read(other, nil); return ok },
		"Key.Append":   func() any { return key.Append(nil, other) },
		"Value.Read":   func() any { return value.Read([]byte{0}, other, 1) },
		"Value.Append": func() any { return value.Append(nil, other) },
		"Value.IsZero": func() any { return value.IsZero(other) },
	} {
		if _, got := sample.Panicking(use); got != "codec: the plan for sample.KeyPlace was given a int8" {
			t.Errorf("%s: %q", name, got)
		}
	}
}

// BenchmarkRow compares the plans with the reference codec.
func BenchmarkRow(b *testing.B) {
	for _, row := range []any{int64(300), anOrder, aProfile, lines(500)} {
		v, plan, encoded := stored(row)
		old, into := must(reference.RowOf(v.Type())), reflect.New(v.Type()).Elem()
		reader, oldReader, buffer := new(codec.Reader), new(reference.Reader), make([]byte, 0, 2*len(encoded))
		run := func(name string, step func() error) {
			b.Run(v.Type().String()+"/"+name, func(b *testing.B) {
				b.ReportAllocs()
				for b.Loop() {
					if err := step(); err != nil {
						b.Fatal(err)
					}
				}
			})
		}
		run("read", func() error { into.SetZero(); return plan.Read(reader, encoded, into) })
		run("read_reference", func() error { into.SetZero(); return old.Read(oldReader, encoded, into) })
		run("append", func() error { _, err := plan.Append(buffer, v, nil); return err })
		run("append_reference", func() error { _, err := old.Append(buffer, v, nil); return err })
	}
}
