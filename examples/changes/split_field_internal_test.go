package changes

import (
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/quoratetest"
)

var ordersV1 = quorate.NewTable[int64, OrderV1]("orders")

// The query SHOW of each release.
type (
	show1 struct{ ID int64 }
	show2 struct{ ID int64 }
	show3 struct{ ID int64 }
	show4 struct{ ID int64 }
)

func (q show1) Read(view *quorate.View) (OrderV1, error) { return rowOf(ordersV1.Get(view, q.ID)) }
func (q show2) Read(view *quorate.View) (OrderV2, error) { return loadOrder(view, q.ID), nil }
func (q show3) Read(view *quorate.View) (OrderV2, error) { return rowOf(ordersV2.Get(view, q.ID)) }
func (q show4) Read(view *quorate.View) (Order, error)   { return rowOf(orders.Get(view, q.ID)) }

func rowOf[V any](row V, _ bool) (V, error) { return row, nil }

func TestRecipe_SplitAField(t *testing.T) {
	releases := []*quorate.Service{
		1: quorate.Define("shop", ordersV1, quorate.Read[show1]("SHOW", "")),
		2: quorate.Define("shop", ordersV2, splitAddresses, quorate.Read[show2]("SHOW", "")),
		3: quorate.Define("shop", ordersV2, quorate.Read[show3]("SHOW", "")),
		4: quorate.Define("shop", orders, shipToIsGone, quorate.Read[show4]("SHOW", "")),
	}
	t.Setenv("QUORATETEST_SCHEMA", "update")
	schema := filepath.Join(t.TempDir(), "schema.json")
	for _, release := range releases[1:] {
		quoratetest.CheckSchema(t, release, schema)
	}
	synctest.Test(t, func(t *testing.T) {
		c := quoratetest.NewCluster(t, releases[1], 3)
		deploy := func(number int) {
			for _, n := range c.All() {
				c.Upgrade(n, releases[number])
			}
			c.WaitMigrated()
		}
		ship := func(to string) {
			if err := c.Update(t.Context(), func(tx *quorate.Tx) error { ordersV1.Put(tx, 1, OrderV1{5, to}); return nil }); err != nil {
				t.Fatal(err)
			}
		}
		ship("1 Main Street, Rome")
		deploy(2)
		if o, err := quorate.Ask(t.Context(), c, show2{1}); o.City != "Rome" {
			t.Errorf("release 2 has %+v, %v", o, err)
		}
		deploy(1)
		ship("2 High Street, Oslo")
		deploy(2)
		deploy(3)
		deploy(4)
		if o, err := quorate.Ask(t.Context(), c, show4{1}); o != (Order{5, "2 High Street", "Oslo"}) {
			t.Errorf("release 4 has %+v, %v", o, err)
		}
		old, _ := releases[3].Call(show3{1}) // the reply would have its error
		if err := c.Execute(t.Context(), []quorate.Call{old})[0].Err; err == nil || !strings.Contains(err.Error(), "ShipTo was removed") {
			t.Errorf("a caller of release 3 gets %v", err)
		}
	})
}
