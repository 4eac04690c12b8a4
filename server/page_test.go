package server_test

import (
	"fmt"
	"reflect"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/base/share"
	"github.com/quorate/quorate/kv"
	"github.com/quorate/quorate/kv/redis"
	"github.com/quorate/quorate/server"
	"github.com/quorate/quorate/values"
)

// bulky is a row whose reply is many times as large as its stored bytes.
type bulky struct {
	Numbers []int64
	Texts   []string
	Lists   [][]int8
	Map     map[int16]int8
	Structs []struct{ AFieldWithALongName int8 }
}

var (
	bulkyRows   = quorate.NewTable[int, bulky]("bulky")
	bulkyByZero = quorate.NewIndex(bulkyRows, "by_zero", func(int, bulky) (int, bool) { return 0, true })
)

// fillBulky stores rows in which one field has so many elements.
type fillBulky struct {
	Field          string
	Rows, Elements int
}

func (f fillBulky) Apply(tx *quorate.Tx) (bool, error) {
	var row bulky
	if field := reflect.ValueOf(&row).Elem().FieldByName(f.Field); field.Kind() == reflect.Slice {
		field.Set(reflect.MakeSlice(field.Type(), f.Elements, f.Elements))
	} else {
		row.Map = make(map[int16]int8)
		for i := range f.Elements {
			row.Map[int16(i)] = 0
		}
	}
	for i := range row.Lists {
		row.Lists[i] = []int8{0}
	}
	for key := range f.Rows {
		bulkyRows.Put(tx, key, row)
	}
	return true, nil
}

type listBulky struct {
	After string `default:""`
}

func (l listBulky) Read(view *quorate.View) (quorate.Page[int, bulky], error) {
	return quorate.PageOf(view, bulkyRows.Range, l.After, 10_000)
}

// takeBulky is a command, so a follower forwards it.
type takeBulky struct{}

func (takeBulky) Apply(tx *quorate.Tx) (quorate.Page[int, bulky], error) {
	return quorate.PageOf(tx, bulkyByZero.Backward, "", 10_000)
}

var bulkyService = quorate.Define("kv", redis.Service, bulkyRows, bulkyByZero, quorate.Watch(bulkyRows, "BULKY.WATCH", ""),
	quorate.Write[fillBulky]("BULKY.FILL", ""), quorate.Read[listBulky]("BULKY.LIST", ""), quorate.Write[takeBulky]("BULKY.TAKE", ""))

func withSmallestBudget(t *testing.T, test func(t *testing.T, leader, follower member)) {
	synctest.Test(t, func(t *testing.T) {
		leader, follower := startThree(t, bulkyService, func(config *server.Config) { config.Node.MemoryBytes = share.BudgetMin })
		test(t, leader, follower)
	})
}

// Each table is larger than the memory of one caller, and the last one has a single row that is.
func TestPageOf_SmallestBudget_EachPageArrives(t *testing.T) {
	for _, fill := range []fillBulky{
		{"Numbers", 750, 1000}, {"Texts", 330, 10_000}, {"Lists", 600, 1000}, {"Map", 500, 1000}, {"Structs", 2, 200_000},
	} {
		t.Run(fill.Field, func(t *testing.T) {
			withSmallestBudget(t, func(t *testing.T, leader, follower member) {
				_, err := quorate.Do(t.Context(), leader.node, fill)
				must(t, err)
				rows := 0
				for page := (quorate.Page[int, bulky]{More: true}); page.More; rows += len(page.Rows) {
					page, err = quorate.Ask(t.Context(), follower.client, listBulky{page.Next})
					if err != nil || len(page.Keys) == 0 || page.Keys[0] != rows || len(page.Keys) == fill.Rows {
						t.Fatalf("the page after %d rows has %d rows: %v", rows, len(page.Keys), err)
					}
				}
				if rows != fill.Rows {
					t.Errorf("the pages have %d rows", rows)
				}
				expect(t, follower, request("POST", "/v1/bulky.list", `{}`), 200, `"more":true`)
				expect(t, follower, request("POST", "/v1/bulky.take", `{}`), 200, `"more":true`)
				expect(t, follower, request("GET", "/v1/bulky.watch?follow=false", ""), 200, `"numbers"`)
				if fill.Field == "Texts" {
					return // the reader of this test takes at most a million values
				}
				if reply := follower.redis("BULKY.LIST"); len(reply.List()) != 8 || reply.List()[7].Int() != 1 {
					t.Errorf("a Redis client gets %d elements: %.200s", len(reply.List()), reply.Text())
				}
			})
		})
	}
}

// No retry could succeed, so the error must not invite one.
func TestPageOf_RowOverAllLimits_IsTooLarge(t *testing.T) {
	withSmallestBudget(t, func(t *testing.T, leader, _ member) {
		_, err := quorate.Do(t.Context(), leader.node, fillBulky{"Structs", 1, 900_000})
		must(t, err)
		expect(t, leader, request("POST", "/v1/bulky.list", `{}`), 413, "raise its memory budget")
	})
}

func TestScan_SmallestBudget_EachPageArrives(t *testing.T) {
	withSmallestBudget(t, func(t *testing.T, leader, follower member) {
		const keys = 12
		for i := range keys {
			key := fmt.Sprintf("%02d", i)
			if i < 8 {
				_, err := quorate.Do(t.Context(), leader.node, kv.Put{Key: kv.Key(key), Value: values.Bytes(strings.Repeat("v", 1<<20-100))})
				must(t, err)
				continue
			}
			for element := range 3 + i%2*2 { // the longer lists are too large to be shown
				if reply := leader.redis("RPUSH", key, strings.Repeat(strconv.Itoa(element), 1_000_000)); reply.IsError() {
					t.Fatal(reply.Text())
				}
			}
		}
		var lengths []int
		for page := (kv.Page{More: true}); page.More; {
			var err error
			page, err = quorate.Ask(t.Context(), follower.client, kv.Scan{After: page.Next, Limit: kv.ScanMax, Values: true})
			if err != nil || len(page.Keys) == 0 {
				t.Fatalf("the page after %d keys has %d keys: %v", len(lengths), len(page.Keys), err)
			}
			for _, value := range page.Values {
				length := len(value.List())
				if value.String() == `{"omitted":{"type":"list"}}` {
					length = -1
				}
				lengths = append(lengths, length)
			}
		}
		if got := fmt.Sprint(lengths); got != "[0 0 0 0 0 0 0 0 3 -1 3 -1]" {
			t.Errorf("the lengths of the lists are %s", got)
		}
	})
}

// A program that calls Execute itself may compare a result with a Value of its own.
func TestExecute_ReturnsATree(t *testing.T) {
	withSmallestBudget(t, func(t *testing.T, leader, follower member) {
		none := values.List([]values.Value{}...)
		want := values.Map(values.Bytes("keys"), none, values.Bytes("rows"), none, values.Bytes("next"), values.Bytes(""), values.Bytes("more"), values.Bool(false))
		for i, on := range []quorate.Executor{leader.node, follower.node, follower.client} {
			for _, operation := range []any{listBulky{}, takeBulky{}} {
				call, err := bulkyService.Call(operation)
				must(t, err)
				if reply := on.Execute(t.Context(), []quorate.Call{call})[0]; !reflect.DeepEqual(reply.Value, want) {
					t.Errorf("executor %d answers %T with %#v, %v", i, operation, reply.Value, reply.Err)
				}
			}
		}
	})
}
