package node_test

import (
	"bytes"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/test/seeds"
	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/lease"
	"github.com/quorate/quorate/node"
)

// chainModel is what a cluster should hold, as if each step had had a release of its own.
type chainModel struct {
	// begun counts the steps that have begun. At least finished of them have finished.
	finished, begun int
	prefix          string
	trails          map[int]string
	owners          map[int]lease.ID
}

// after returns a copy of the model in which all the steps have begun.
func (m chainModel) after(steps []chainStep) chainModel {
	m.trails, m.owners = maps.Clone(m.trails), maps.Clone(m.owners)
	for ; m.begun < len(steps); m.begun++ {
		step := steps[m.begun]
		if step.Kind == "rename" {
			continue
		}
		if step.Kind == "move" {
			m.prefix += "+"
		}
		delete(m.trails, step.Drops)
		delete(m.owners, step.Drops)
		for id := range m.trails {
			m.trails[id] += fmt.Sprint(">", m.begun)
		}
	}
	return m
}

func (m chainModel) key(id int) string { return fmt.Sprint(m.prefix, id) }

// chainBackup is a backup with the release that has made it.
type chainBackup struct {
	data    []byte
	release chainRelease
	model   chainModel
}

// chainRun is one node that goes through the releases of a chain in any order.
type chainRun struct {
	purseCluster
	random   *rand.Rand
	steps    []chainStep
	releases []chainRelease
	running  chainRelease
	model    chainModel
	backups  []chainBackup
}

// The model also says whether a release must be accepted, so refusing everything fails.
func TestMigration_Chains_GiveTheRightRowsOrAreRefused(t *testing.T) {
	for seed := range seeds.From(t, testkit.Size[uint64](2, 20, 500)) {
		inBubble(t, func(t *testing.T) {
			c := &chainRun{random: rand.New(rand.NewPCG(seed, 0)), model: chainModel{trails: map[int]string{}, owners: map[int]lease.ID{}}}
			c.steps, c.releases = drawChain(c.random)
			t.Logf("seed %d: %+v", seed, c.steps)
			c.running = c.releases[0].define(c.steps)
			c.censusCluster = startCensus(t, c.running.service)
			defer c.close()
			for id := range chainIDs {
				c.write(id)
			}
			for range 8 {
				c.round()
			}
			c.settle()
		})
	}
}

func (c *chainRun) round() {
	c.backups = append(c.backups, chainBackup{c.mustBackup(0), c.running, c.model.after(nil)})
	c.stop(0)
	next := c.releases[c.random.IntN(len(c.releases))]
	c.t.Logf("steps %d to %d on the data of %d to %d", next.Since, next.End, c.model.finished, c.model.begun)
	switch c.random.IntN(5) {
	case 0, 1:
		c.restore(next.define(c.steps), c.backups[c.random.IntN(len(c.backups))])
	case 2:
		c.rollBackFaulty(next)
	default:
		next = next.define(c.steps)
		err := c.open(0, next.service)
		if !c.adopt(next, c.model, err) {
			c.mustRefuse(err)
		}
	}
	if c.nodes[0] == nil {
		c.must(c.open(0, c.running.service))
	}
	c.await("the beginning", func(all []node.MigrationStatus) bool {
		return !slices.ContainsFunc(all, func(m node.MigrationStatus) bool { return m.Phase == "waiting" })
	})
	if c.random.IntN(3) > 0 { // otherwise the next round interrupts the migration
		c.write(c.random.IntN(chainIDs))
		c.endSession(c.random.IntN(chainIDs))
		c.settle()
	}
}

// adopt judges whether a release was rightly accepted or refused on some data, and reports whether it was accepted.
func (c *chainRun) adopt(release chainRelease, data chainModel, err error) bool {
	c.t.Helper()
	if err != nil && release.Since <= data.finished && release.End >= data.begun {
		c.t.Fatalf("a release with all declarations is refused: %v", err)
	}
	if err != nil {
		return false
	}
	if release.Since > data.begun || release.End < data.begun {
		c.t.Fatalf("a release that lacks declarations is accepted")
	}
	c.running, c.model = release, data.after(c.steps[:release.End])
	return true
}

// restore replaces the data by a backup, or by the rows that one of the two releases exports from it.
func (c *chainRun) restore(release chainRelease, from chainBackup) {
	data, form := from.data, c.random.IntN(3)
	c.t.Logf("restoring the data of %d to %d in form %d", from.model.finished, from.model.begun, form)
	var err error
	if form > 0 {
		var rows bytes.Buffer
		err = node.ExportRows([]chainRelease{from.release, release}[form-1].service, onDisk(vfs.NewMem()), bytes.NewReader(data), &rows)
		data = rows.Bytes()
	}
	disk := vfs.NewMem()
	if err == nil {
		_, err = node.Restore(release.service, onDisk(disk), bytes.NewReader(data))
	}
	if c.adopt(release, from.model, err) {
		c.disks[0] = disk
	}
}

// rollBackFaulty runs a release until the rehearsal of its last function has failed.
func (c *chainRun) rollBackFaulty(release chainRelease) {
	release.Faulty = release.End - 1
	if release.Since > c.model.finished || release.Faulty < c.model.begun || c.steps[release.Faulty].Kind == "rename" {
		return
	}
	c.must(c.open(0, release.define(c.steps).service))
	c.awaitFailure("a mistake")
	c.stop(0)
}

// write stores a row, and may attach it to a new session.
func (c *chainRun) write(id int) {
	table, key, trail := c.running.table, c.model.key(id), fmt.Sprint(c.random.IntN(100))
	attaches := id > 0 && c.random.IntN(3) > 0
	earlier, wasAttached := c.model.owners[id]
	c.must(c.nodes[0].Update(c.t.Context(), func(tx *quorate.Tx) error {
		table.Put(tx, key, chainRow{id, trail})
		if !attaches {
			return nil
		}
		c.model.owners[id], _ = lease.Open{TTL: time.Hour}.Apply(tx)
		return lease.Attach(tx, c.model.owners[id], table, key)
	}))
	c.model.trails[id] = trail
	if attaches && wasAttached { // the last Attach wins
		_, err := quorate.Do(c.t.Context(), c.nodes[0], lease.Close{Session: earlier})
		c.must(err)
	}
}

func (c *chainRun) endSession(id int) {
	if session, attached := c.model.owners[id]; attached {
		_, err := quorate.Do(c.t.Context(), c.nodes[0], lease.Close{Session: session})
		c.must(err)
		delete(c.model.owners, id)
		delete(c.model.trails, id)
	}
}

// settle compares the rows with the model, before and after the migrations have finished.
func (c *chainRun) settle() {
	if err := c.compare(); quorate.CodeOf(err) != quorate.CodeUnavailable {
		c.must(err)
	}
	c.awaitMigrated(0)
	c.model.finished = c.model.begun
	c.mustShow(0, "[]")
	c.must(c.compare())
}

func (c *chainRun) compare() error {
	want := make(map[string]chainRow)
	for id, trail := range c.model.trails {
		want[c.model.key(id)] = chainRow{id, trail}
	}
	check := func(path string, got map[string]chainRow) {
		if !maps.Equal(got, want) {
			c.t.Errorf("by %s the rows are\n%v, want\n%v", path, got, want)
		}
	}
	return c.nodes[0].View(c.t.Context(), func(view *quorate.View) error {
		single := make(map[string]chainRow)
		for id := range chainIDs {
			if row, found := c.running.table.Get(view, c.model.key(id)); found {
				single[c.model.key(id)] = row
			}
		}
		check("key", single)
		check("range", maps.Collect(c.running.table.Range(view)))
		check("index", maps.Collect(c.running.index.Range(view)))
		return nil
	})
}

// await waits until the migrations of node 0 meet a condition.
func (c purseCluster) await(what string, met func([]node.MigrationStatus) bool) {
	c.t.Helper()
	for end := time.Now().Add(20 * time.Second); !met(c.migrations(0)); time.Sleep(10 * time.Millisecond) {
		if time.Now().After(end) {
			c.t.Fatalf("waiting for %s: %+v\n%s", what, c.migrations(0), c.log)
		}
	}
}

// awaitFailure waits until the status has a failed rehearsal with a text.
func (c purseCluster) awaitFailure(text string) {
	c.t.Helper()
	c.await(text, func(all []node.MigrationStatus) bool {
		return slices.ContainsFunc(all, func(m node.MigrationStatus) bool { return m.Phase == "waiting" && strings.Contains(m.Error, text) })
	})
}
