package node_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/base/level"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/sys/platform"
	"github.com/quorate/quorate/internal/test/seeds"
	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/internal/types/schema"
	"github.com/quorate/quorate/node"
)

// declarations has a release for each way to declare a change.
var declarations = []struct {
	name    string
	release func() *purses
}{
	{"Migrate", func() *purses { return migratedPurses(toCents) }},
	{"Move", func() *purses { return movedPurses(textKey, numberKey) }},
	{"Move without the old key", func() *purses { return movedPurses(textKey, nil) }},
	{"Rename", renamedPurses},
}

// exercise makes random calls through the running nodes. All must succeed, and agree with the model.
func (c purseCluster) exercise(r *rand.Rand, ids int64, calls int, byUpdate bool) {
	c.t.Helper()
	for range calls {
		n, id := c.nodes[r.IntN(len(c.nodes))], r.Int64N(ids+10)
		if n == nil {
			continue
		}
		var got int64
		var err error
		switch pay := (Pay{ID: id, Euros: r.Int64N(4)}); r.IntN(3) {
		case 0:
			got, err = Worth{id}.through(c.t.Context(), n)
		case 1:
			if byUpdate || n.Service() == oldPurseService {
				err = n.Update(c.t.Context(), func(tx *quorate.Tx) (err error) { got, err = pay.in(pursesOf(n), tx); return err })
				c.paid(pay)
				break
			}
			fallthrough
		default:
			got, err = pay.through(c.t.Context(), n)
			c.paid(pay)
		}
		if err != nil || got != c.cents[id] {
			c.t.Fatalf("purse %d has %d cents (%v), want %d\n%s", id, got, err, c.cents[id], c.log)
		}
	}
}

func (c purseCluster) paid(pay Pay) {
	c.cents[pay.ID] += 100 * pay.Euros
	if pay.Euros == 0 {
		delete(c.cents, pay.ID)
		delete(c.expiries, pay.ID)
	}
}

// verifyWhole is verify while a migration is unfinished.
func (c purseCluster) verifyWhole(i int, mayWait bool) {
	c.t.Helper()
	if err := c.verify(i); err != nil && (!mayWait || quorate.CodeOf(err) != quorate.CodeUnavailable) {
		c.t.Fatal(err)
	}
}

func TestMigration_RollingUpgrade(t *testing.T) {
	testkit.Sequential(t)
	for i, d := range declarations {
		t.Run(d.name, func(t *testing.T) {
			if i > 0 {
				testkit.Long(t)
			}
			for seed := range seeds.From(t, testkit.Size[uint64](1, 1, 20)) {
				inBubble(t, func(t *testing.T) {
					upgradePurses(t, rand.New(rand.NewPCG(seed, 0)), nextRelease(d.release()), strings.Contains(d.name, "without"))
				})
			}
		})
	}
}

func upgradePurses(t *testing.T, r *rand.Rand, release *quorate.Service, mayWait bool) {
	const rows = 3100 // four steps
	c := startPurses(t, 3, rows, nil)
	defer c.close()
	for from := range 3 {
		for to := range 3 {
			c.net.Delay(host(from), host(to), func() time.Duration { return time.Millisecond })
		}
	}
	// One node tries the new release, leads with it, and goes back.
	c.replace(0, release)
	c.lead(0)
	c.exercise(r, rows, 30, false)
	c.verifyWhole(0, mayWait)
	if got := fmt.Sprint(c.migrations(0)); got != "[{purses waiting 0 0 }]" {
		t.Errorf("the migrations are %s", got)
	}
	c.replace(0, oldPurseService)
	c.must(c.verify(0))

	c.replace(0, release)
	c.replace(1, release)
	c.lead(1)
	c.payInOneSlice(1)
	c.lead(1)
	for range 2 { // a leader looks at the indexes in its first entry, and after each change of the record
		c.must(c.nodes[1].Update(t.Context(), func(*quorate.Tx) error { return nil }))
	}
	c.must(c.verify(2))
	c.exercise(r, rows, 30, false)

	// The migration begins when the last node answers with the new release. That node stops again, and the first leader is lost.
	c.lead(1)
	c.stop(2)
	const leader = 1
	c.startAs(2, release)
	for c.migrations(0)[0].Done == 0 {
		time.Sleep(time.Millisecond)
	}
	c.stop(2)
	c.isolate(leader)
	c.verifyStale(1-leader, mayWait)
	c.heal()
	c.stop(leader)
	c.startAs(leader, release)
	c.exercise(r, rows, 60, true)
	err := c.open(2, oldPurseService)
	if err == nil { // it was ready an instant before it merged the beginning
		<-c.nodes[2].Done()
		err, c.nodes[2] = c.nodes[2].Err(), nil
	}
	c.mustRefuse(err, `table "purses"`)
	c.must(c.open(2, release))
	c.awaitMigrated(2)
	c.exercise(r, rows, 10, true)
	c.must(c.verify(2))
	c.converged()
	if log := c.log.String(); strings.Contains(log, "stuck") || strings.Contains(log, "not part of this release") {
		t.Errorf("the log has complaints:\n%s", log)
	}
}

// The writes of a loop move rows that its scan has found in the old table.
func TestMigration_LoopThatWritesDuringAMove(t *testing.T) {
	testkit.Sequential(t)
	inBubble(t, func(t *testing.T) {
		c := startPurses(t, 3, 5100, nil) // more than two steps without callers
		defer c.close()
		release := nextRelease(movedPurses(textKey, numberKey))
		c.replace(0, release)
		c.replace(1, release)
		c.lead(1)
		c.net.Delay(host(1), host(0), func() time.Duration { return 20 * time.Millisecond })
		c.net.Delay(host(1), host(2), func() time.Duration { return 20 * time.Millisecond })
		c.stop(2)
		c.startAs(2, release)
		for c.migrations(1)[0].Done == 0 {
			time.Sleep(time.Millisecond)
		}
		c.must(c.nodes[1].Update(t.Context(), func(tx *quorate.Tx) error {
			if state, _ := bridge.StateOf(tx); !schema.HasRows(state, "purses") {
				t.Error("the move has finished")
			}
			for id, row := range newPurses.all(&tx.View, false) {
				if row.Cents != c.cents[id] {
					t.Fatalf("purse %d has %d cents, want %d", id, row.Cents, c.cents[id])
				}
				for _, pay := range []Pay{{ID: id + 1, Euros: 1}, {ID: id + 7}} {
					if c.cents[pay.ID] > 0 {
						_, _ = pay.in(newPurses, tx)
						c.paid(pay)
					}
				}
			}
			return nil
		}))
		c.awaitMigrated(1)
		c.must(c.verify(1))
	})
}

// like is a command of the next release that does not use the migrated table.
type like struct{}

func (like) Apply(*quorate.Tx) (bool, error) { return true, nil }

// The new command needs an upgraded leader, and writes to the table need an old one.
func TestMigration_WaitsWhileANewCommandIsCalled(t *testing.T) {
	testkit.Sequential(t)
	inBubble(t, func(t *testing.T) {
		next := migratedPurses(toCents)
		next.parts = append(next.parts, quorate.Write[like]("LIKE", ""))
		release := nextRelease(next)
		c := startPurses(t, 3, 10, nil)
		defer c.close()
		c.replace(1, release)
		c.replace(2, release)
		c.lead(0)
		term := c.nodes[0].Status(t.Context()).Term
		pay := func() error {
			_, err := Pay{ID: 1, Euros: 1}.through(t.Context(), c.nodes[0])
			return err
		}
		var paying sync.WaitGroup
		for range 30 {
			paying.Go(func() { _ = pay() })
			_, err := quorate.Do(t.Context(), c.nodes[2], like{})
			c.must(err)
			time.Sleep(time.Second / 2)
		}
		c.must(pay())
		paying.Wait()
		if elections := c.nodes[0].Status(t.Context()).Term - term; elections != 2 {
			t.Errorf("%d elections, want one to the new release and one back:\n%s", elections, c.log)
		}
	})
}

// The node of a new command may get the leadership without having seen the refusal of that command.
func TestMigration_WaitsForANewCommandWhoseRefusalWasMissed(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		next := migratedPurses(toCents)
		next.parts = append(next.parts, quorate.Write[like]("LIKE", ""))
		release := nextRelease(next)
		c := startPurses(t, 3, 10, nil)
		defer c.close()
		c.replace(1, release)
		c.replace(2, release)
		c.lead(0)
		_, err := Pay{ID: 1, Euros: 1}.through(t.Context(), c.nodes[0])
		c.must(err)
		warm, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		_, _ = Pay{ID: 1, Euros: 1}.through(warm, c.nodes[2]) // the leader learns the shapes, so that the next call needs one request
		c.net.Delay(host(0), host(2), func() time.Duration { return 10 * time.Millisecond })
		brief, cancel := context.WithTimeout(t.Context(), 5*time.Millisecond)
		defer cancel()
		_, _ = quorate.Do(brief, c.nodes[2], like{})
		time.Sleep(time.Second)
		status := c.nodes[2].Status(t.Context())
		if status.Role != node.Leader {
			t.Fatalf("the node of the new command does not lead:\n%s", c.log)
		}
		var paying sync.WaitGroup
		defer paying.Wait()
		for range 10 {
			paying.Go(func() { _, _ = Pay{ID: 1, Euros: 1}.through(t.Context(), c.nodes[0]) })
			_, err := quorate.Do(t.Context(), c.nodes[2], like{})
			c.must(err)
			time.Sleep(time.Second / 2)
		}
		if elections := c.nodes[2].Status(t.Context()).Term - status.Term; elections != 0 {
			t.Errorf("%d elections while the new command was called:\n%s", elections, c.log)
		}
	})
}

// payInOneSlice makes a call that waits for the older release, and after it one that need not.
func (c purseCluster) payInOneSlice(i int) {
	c.t.Helper()
	pay, n := Pay{ID: 1, Euros: 1}, c.nodes[i]
	first, err := n.Service().Call(newPay(pay))
	c.must(err)
	second, err := n.Service().ParseCall("TXN", []byte("{}"))
	c.must(err)
	for _, reply := range n.Execute(c.t.Context(), []quorate.Call{first, second}) {
		c.must(reply.Err)
	}
	c.paid(pay)
}

// verifyStale reads from the state of a node in the middle of a migration.
func (c purseCluster) verifyStale(i int, mayWait bool) {
	c.t.Helper()
	err := c.nodes[i].View(c.t.Context(), func(view *quorate.View) error {
		for _, indexed := range []bool{false, true} {
			count := 0
			for range newPurses.all(view, indexed) {
				count++
			}
			if count != len(c.cents) {
				c.t.Errorf("a range has %d of %d rows (in the index: %v)", count, len(c.cents), indexed)
			}
		}
		for id, want := range c.cents {
			if row, _ := newPurses.get(view, id); row.Cents != want {
				c.t.Fatalf("purse %d has %d cents, want %d", id, row.Cents, want)
			}
		}
		return nil
	}, quorate.Stale(time.Hour))
	if err != nil && (!mayWait || !strings.Contains(err.Error(), "no oldKey")) {
		c.t.Fatal(err)
	}
}

// A function that the old release has run before a migration began must not store an old row afterwards.
func TestMigration_LateUpdateOfTheOldRelease(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		// The old observer is cut off for a second, and must keep its leader and its function.
		c := startPurses(t, 4, 10, func(config *node.Config) {
			config.ElectionTimeout, config.CallTimeout = 3*time.Second, 5*time.Second
			observeOnFourthNode(config)
		})
		defer c.close()
		release := nextRelease(migratedPurses(toCents))
		c.replace(0, release)
		c.replace(1, release)
		c.lead(0)
		old, runs := c.nodes[3], 0
		// This connects the old node to the leader, so that its next transaction is sent in spite of the cut.
		c.must(old.Update(t.Context(), func(tx *quorate.Tx) error {
			state, _ := bridge.StateOf(tx)
			state.Delete([]byte("no table\x00key"))
			return nil
		}))
		err := old.Update(t.Context(), func(tx *quorate.Tx) error {
			if runs++; runs == 1 {
				c.net.CutOneWay(host(0), host(3))
				c.replace(2, release)
				c.awaitMigrated(0)
				time.AfterFunc(100*time.Millisecond, c.heal)
			}
			oldPurses.put(tx, 77, centPurse{"late", 100}, time.Time{})
			return nil
		})
		<-old.Done()
		c.nodes[3] = nil
		c.mustRefuse(old.Err(), "version 2")
		if wrong := c.verify(0); err == nil || wrong != nil {
			t.Errorf("the old release has written the table: its Update returned %v, and %v", err, wrong)
		}
	})
}

// The first leader raises a cluster of level 1, so a migration needs no FinishUpgrade.
func TestMigration_InAClusterStoredAtLevel1(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		levelMax := level.First
		c := startPurses(t, 1, 10, func(config *node.Config) { platform.Of(config).LevelMax = levelMax })
		defer c.close()
		levelMax = level.Max
		c.replace(0, nextRelease(migratedPurses(toCents)))
		c.exercise(seeds.Random(t), 10, 10, true)
		c.awaitMigrated(0)
		c.replace(0, nextRelease(inCents(quorate.NewTable[int64, centPurse]("purses").AtVersion(2))))
		c.must(c.verify(0))
	})
}

// A faulty function stops the migration with the row in the log, and loses nothing: a corrected release continues.
func TestMigration_FaultyFunction(t *testing.T) {
	testkit.Long(t)
	for want, releases := range map[string][2]*purses{
		"the migration of table": {migratedPurses(func(old euroPurse) centPurse {
			if old.Euros == 5 {
				panic("five")
			}
			return toCents(old)
		}), migratedPurses(toCents)},
		"give the index a new name": {migratedPurses(func(euroPurse) centPurse { return centPurse{Owner: "all"} }), migratedPurses(toCents)},
		"which another row":         {movedPurses(func(id int64) string { return textKey(id / 2) }, nil), movedPurses(textKey, nil)},
		"does not map back":         {movedPurses(textKey, func(string) (int64, bool) { return 0, false }), movedPurses(textKey, numberKey)},
	} {
		inBubble(t, func(t *testing.T) {
			c := startPurses(t, 1, 10, nil)
			defer c.close()
			c.replace(0, nextRelease(releases[0]))
			time.Sleep(time.Second)
			c.mustLog("migration is stuck")
			c.mustLog(want)
			c.replace(0, nextRelease(releases[1]))
			c.awaitMigrated(0)
			c.must(c.verify(0))
		})
	}
}

// Rows are converted whether the old release or the new one has exported them, or one without the table.
func TestMigration_ExportAndImport(t *testing.T) {
	testkit.Long(t)
	for _, d := range declarations {
		inBubble(t, func(t *testing.T) {
			c := startPurses(t, 1, 10, nil)
			defer c.close()
			release, backup := nextRelease(d.release()), c.mustBackup(0)
			for i, exporter := range []*quorate.Service{oldPurseService, release, quorate.Define("purses", euroTable("other"))} {
				if i == 2 {
					c.addOther(release)
					backup = c.mustBackup(0)
				}
				c.stop(0)
				c.disks[0] = vfs.NewMem()
				_, err := node.Restore(release, c.config(0), strings.NewReader(exportRows(t, exporter, backup)))
				c.must(err)
				c.must(c.open(0, release))
				c.awaitMigrated(0)
				c.must(c.verify(0))
			}
		})
	}
}

// A watch of a table to which rows are being moved begins when it has all of them.
func TestMigration_Watch(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := startPurses(t, 3, 10, nil)
		defer c.close()
		wallets := euroTable("wallets")
		release := quorate.Define("purses", quorate.Rename(euroTable("purses"), wallets))
		c.replace(0, release)
		c.replace(1, release)
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		stopped := time.AfterFunc(time.Second, func() { c.replace(2, release) })
		defer stopped.Stop()
		for changes, err := range wallets.Watch(ctx, c.nodes[0], 0) {
			if err != nil || len(changes.Rows) != 10 {
				t.Errorf("the first page has %d rows: %v", len(changes.Rows), err)
			}
			break
		}
		time.Sleep(time.Second)
		synctest.Wait()
	})
}

func TestMove_ThatSkipsAMigrateOfTheSameType_IsLogged(t *testing.T) {
	testkit.Long(t)
	inBubble(t, func(t *testing.T) {
		c := startPurses(t, 1, 3, nil)
		defer c.close()
		later := quorate.Migrate(euroTable("wallets"), func(_ int64, old euroPurse) euroPurse { return old })
		c.stop(0)
		c.service = quorate.Define("purses", quorate.Move(euroTable("purses"), later, func(id int64, old euroPurse) (int64, euroPurse) { return id, old }, nil))
		c.start(0)
		time.Sleep(10 * time.Second) // the rows are moved before Ready is called
		c.ready()
		c.mustLog("skip the quorate.Migrate from version 1")
	})
}
