package node_test

import (
	"bytes"
	"errors"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/internal/types/schema"
	"github.com/quorate/quorate/node"
)

// misreading returns a release that has changed the type of the rows without saying so.
func misreading() *quorate.Service {
	return quorate.Define("purses", quorate.NewTable[int64, centPurse]("purses"))
}

func TestOpen_ChangedType_IsRefused(t *testing.T) {
	testkit.Long(t)
	inBubble(t, func(t *testing.T) {
		c := startPurses(t, 3, 10, nil)
		defer c.close()
		backup := c.mustBackup(0)
		i := c.leader()
		c.stop(i)
		table := euroTable("purses")
		for _, changed := range []struct {
			service *quorate.Service
			says    []string
		}{
			{misreading(), []string{`table "purses"`, "field Owner has moved", "quorate.Migrate"}},
			{quorate.Define("purses", quorate.NewTable[string, centPurse]("purses")), []string{"in its key", "was int64 and is now string", "quorate.Move"}},
			{quorate.Define("purses", quorate.NewTable[int64, centPurse]("purses").AtVersion(2)), []string{"rows of version 1"}},
			{quorate.Define("purses", quorate.NewIndex(table, "owner", func(id int64, _ euroPurse) (int64, bool) { return id, true })), []string{`index "owner"`, "new name"}},
		} {
			err := c.open(i, changed.service)
			c.mustRefuse(err, changed.says...)
			if !errors.Is(err, node.ErrPermanent) {
				t.Errorf("a restart would help with %v", err)
			}
			c.must(c.verify(c.leader()))
		}
		c.must(c.open(i, oldPurseService))
		c.must(c.verify(i))
		c.mustRefuse(node.ExportRows(misreading(), onDisk(vfs.NewMem()), bytes.NewReader(backup), new(bytes.Buffer)), "field Owner")
	})
}

// A member that joins a single node and then stops would take the majority with it.
func TestOpen_ChangedType_DoesNotJoin(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := startPurses(t, 1, 10, nil)
		defer c.close()
		c.nodes, c.disks = append(c.nodes, nil), append(c.disks, vfs.NewMem())
		c.mustRefuse(c.open(1, misreading()), "field Owner")
		if members := c.nodes[0].Members(); len(members) != 1 {
			t.Errorf("the members are %v", members)
		}
	})
}

// Rows of release v0.2.0 have no record. The first release that opens them records its shapes, without any write.
func TestOpen_UnrecordedRows_TakeTheFirstShape(t *testing.T) {
	testkit.Long(t)
	inBubble(t, func(t *testing.T) {
		c := startPurses(t, 1, 10, nil)
		defer c.close()
		c.addOther(oldPurseService)
		without := quorate.Define("purses", euroTable("other"))
		rows := exportRows(t, without, c.mustBackup(0)) + `{"table":"wallets","stored_key":"AA==","stored_row":"AQ=="}`
		c.stop(0)
		c.disks[0] = vfs.NewMem()
		_, err := node.Restore(without, c.config(0), strings.NewReader(rows)) // which records nothing
		c.must(err)
		second := func() quorate.Table[int64, centPurse] {
			return quorate.NewTable[int64, centPurse]("purses").AtVersion(2)
		}
		c.mustRefuse(c.open(0, quorate.Define("purses", second())), "rows of version 1")
		c.mustRefuse(c.open(0, quorate.Define("purses", quorate.Rename(euroTable("purses"), euroTable("wallets")))), "exists already")
		c.must(c.open(0, oldPurseService))
		c.stop(0)
		c.mustRefuse(c.open(0, quorate.Define("purses", quorate.Migrate(second(), func(_ int64, p centPurse) centPurse { return p }))), "rows of version 1")
		c.mustRefuse(c.open(0, misreading()), "field Owner")
	})
}

// Two releases that each add a table of the same name: the one that does not lead must not read it.
func TestNode_RecordThatConflicts_StopsIt(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		euros, cents := euroTable("new"), quorate.NewTable[int64, centPurse]("new")
		first, second := quorate.Define("purses", euros), quorate.Define("purses", cents)
		c := purseCluster{censusCluster: startCensus(t, first, first, second)}
		defer c.close()
		c.must(c.nodes[0].MakeLeader(t.Context(), addr(0))) // without a write, which would record shapes
		c.must(c.nodes[0].Update(t.Context(), func(tx *quorate.Tx) error { euros.Put(tx, 1, euroPurse{1, "ann"}); return nil }))
		other := c.nodes[2]
		err := other.View(t.Context(), func(view *quorate.View) error {
			row, _ := cents.Get(view, 1)
			t.Errorf("it has read %+v", row)
			return nil
		})
		if quorate.CodeOf(err) != quorate.CodeUnavailable {
			t.Errorf("the view ends with %v", err)
		}
		<-other.Done()
		c.nodes[2] = nil
		c.mustRefuse(other.Err(), `table "new"`)
	})
}

// A follower with a newer release writes with Update. The older leader knows neither its field nor its table.
func TestUpdate_OnAFollower_RecordsItsShapes(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		short := quorate.Define("purses", quorate.NewTable[int64, uint32]("purses"))
		longer, added := euroTable("purses"), euroTable("added")
		c := purseCluster{censusCluster: startCensus(t, short, short, quorate.Define("purses", longer, added))}
		defer c.close()
		c.must(c.nodes[0].MakeLeader(t.Context(), addr(0))) // without a write, which would record shapes
		c.must(c.nodes[2].Update(t.Context(), func(tx *quorate.Tx) error {
			longer.Put(tx, 1, euroPurse{1, "ann"})
			added.Put(tx, 1, euroPurse{1, "ann"})
			return nil
		}))
		c.must(c.nodes[0].Update(t.Context(), func(*quorate.Tx) error { return nil }))
		c.converged()
		c.stop(2)
		c.mustRefuse(c.open(2, quorate.Define("purses", quorate.NewTable[int64, otherPurse]("purses"))), "field Bank would read the values of the field Owner")
		c.mustRefuse(c.open(2, quorate.Define("purses", quorate.NewTable[int64, centPurse]("added"))), `table "added"`)
	})
}

type otherPurse struct {
	Euros uint32
	Bank  string
}

// A field that was removed at the end stays in the rows. A renamed table starts a new record, so its rows must lose it.
func TestRename_LeavesNoFieldBehind(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := startPurses(t, 1, 3, nil)
		defer c.close()
		wallets := quorate.NewTable[int64, otherPurse]("wallets")
		c.replace(0, quorate.Define("purses", quorate.Rename(quorate.NewTable[int64, uint32]("purses"), wallets)))
		c.awaitMigrated(0)
		c.must(c.nodes[0].View(t.Context(), func(view *quorate.View) error {
			if row, _ := wallets.Get(view, 2); row != (otherPurse{Euros: 3}) {
				t.Errorf("the row is %+v", row)
			}
			return nil
		}))
	})
}

// addOther adds the table "other" to a release, so that the next release can omit all other tables.
func (c purseCluster) addOther(release *quorate.Service) {
	c.t.Helper()
	c.replace(0, quorate.Define("purses", release, euroTable("other")))
	c.must(c.nodes[0].Update(c.t.Context(), func(*quorate.Tx) error { return nil }))
}

func TestOpen_TableLeftOut_IsReportedAndExported(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := startPurses(t, 1, 3, nil)
		defer c.close()
		without := quorate.Define("purses", euroTable("other"))
		c.addOther(oldPurseService)
		c.replace(0, without)
		c.mustLog(`table \"purses\" is not part of this release`)
		rows := exportRows(t, without, c.mustBackup(0))
		if n := strings.Count(rows, `{"table":"purses","stored_key":`); n != 3 {
			t.Errorf("%d rows are exported:\n%s", n, rows)
		}
		c.stop(0)
		c.disks[0] = vfs.NewMem()
		_, err := node.Restore(without, c.config(0), strings.NewReader(rows))
		c.must(err)
		c.must(c.open(0, oldPurseService))
		c.mustShow(0, "[]")
		c.must(c.verify(0))
	})
}

func TestDrop_DeletesTheTableForGood(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := startPurses(t, 1, 1100, nil)
		defer c.close()
		c.replace(0, quorate.Define("purses", euroTable("other"), quorate.Drop("purses"), quorate.Drop("never there")))
		c.awaitMigrated(0)
		c.mustShow(0, "[]")
		c.must(c.nodes[0].View(t.Context(), func(view *quorate.View) error {
			for name := range schema.StoredTables(bridge.Handle(view).State()) {
				t.Errorf("table %s has rows", name)
			}
			return nil
		}))
		if keys := c.indexKeys(0); keys != 0 {
			t.Errorf("%d keys of its index are left", keys)
		}
		c.replace(0, quorate.Define("purses", euroTable("other")))
		c.stop(0)
		c.mustRefuse(c.open(0, oldPurseService), "it was dropped")
	})
}
