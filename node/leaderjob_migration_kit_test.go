package node_test

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"log/slog"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/node"
)

// The tests of shapes and migrations use releases of one service, whose rows change from euroPurse to centPurse.
type (
	euroPurse struct {
		Euros uint32
		Owner string
	}
	centPurse struct {
		Owner string
		Cents int64
	}
)

func toCents(old euroPurse) centPurse { return centPurse{old.Owner, 100 * int64(old.Euros)} }

// purses is a release, with access to its table in terms that all releases share.
type purses struct {
	parts   []quorate.Part
	service *quorate.Service
	get     func(view *quorate.View, id int64) (row centPurse, expiry time.Time)
	put     func(tx *quorate.Tx, id int64, row centPurse, expiry time.Time)
	delete  func(tx *quorate.Tx, id int64)
	// all yields the rows from the table, or from its index.
	all func(view *quorate.View, indexed bool) iter.Seq2[int64, centPurse]
}

func pursesIn[K, V any](table quorate.Table[K, V], key func(int64) K, id func(K) int64, store func(centPurse) V, load func(V) centPurse) *purses {
	byOwner := quorate.NewIndex(table, "owner", func(_ K, row V) (string, bool) { return load(row).Owner, true })
	return &purses{
		parts: []quorate.Part{table, byOwner},
		get: func(view *quorate.View, id int64) (centPurse, time.Time) {
			row, _ := table.Get(view, key(id))
			return load(row), table.Expiry(view, key(id))
		},
		put: func(tx *quorate.Tx, id int64, row centPurse, expiry time.Time) {
			if expiry.IsZero() {
				table.Replace(tx, key(id), store(row))
			} else {
				table.PutWithExpiry(tx, key(id), store(row), expiry)
			}
		},
		delete: func(tx *quorate.Tx, id int64) { table.Delete(tx, key(id)) },
		all: func(view *quorate.View, indexed bool) iter.Seq2[int64, centPurse] {
			rows := table.Range(view)
			if indexed {
				rows = byOwner.Range(view)
			}
			return func(yield func(int64, centPurse) bool) {
				for k, row := range rows {
					if !yield(id(k), load(row)) {
						return
					}
				}
			}
		},
	}
}

func itself[T any](v T) T { return v }

func euroTable(name string) quorate.Table[int64, euroPurse] {
	return quorate.NewTable[int64, euroPurse](name)
}

func inEuros(table quorate.Table[int64, euroPurse]) *purses {
	return pursesIn(table, itself, itself, func(p centPurse) euroPurse { return euroPurse{uint32(p.Cents / 100), p.Owner} }, toCents)
}

func inCents(table quorate.Table[int64, centPurse]) *purses {
	return pursesIn(table, itself, itself, itself, itself)
}

func migratedPurses(convert func(euroPurse) centPurse) *purses {
	return inCents(quorate.Migrate(euroTable("purses"), func(_ int64, old euroPurse) centPurse { return convert(old) }))
}

func textKey(id int64) string { return "#" + strconv.FormatInt(id, 10) }

func numberKey(key string) (int64, bool) {
	id, err := strconv.ParseInt(strings.TrimPrefix(key, "#"), 10, 64)
	return id, err == nil
}

func movedPurses(key func(int64) string, oldKey func(string) (int64, bool)) *purses {
	table := quorate.NewTable[string, centPurse]("wallets")
	p := pursesIn(table, textKey, func(key string) int64 { id, _ := numberKey(key); return id }, itself, itself)
	p.parts = append(p.parts, quorate.Move(euroTable("purses"), table, func(id int64, old euroPurse) (string, centPurse) { return key(id), toCents(old) }, oldKey))
	return p
}

func renamedPurses() *purses {
	table := euroTable("wallets")
	p := inEuros(table)
	p.parts = append(p.parts, quorate.Rename(euroTable("purses"), table))
	return p
}

// Pay adds euros to a purse and returns its cents, or deletes the purse if it pays nothing.
type Pay struct {
	ID, Euros int64
	Expiry    time.Time
}

func (p Pay) in(release *purses, tx *quorate.Tx) (int64, error) {
	if p.Euros == 0 {
		release.delete(tx, p.ID)
		return 0, nil
	}
	row, _ := release.get(&tx.View, p.ID)
	row = centPurse{fmt.Sprint("owner", (p.ID+p.Euros)%7), row.Cents + 100*p.Euros}
	release.put(tx, p.ID, row, p.Expiry)
	return row.Cents, nil
}

// Worth returns the cents in a purse.
type Worth struct{ ID int64 }

func (w Worth) in(release *purses, view *quorate.View) (int64, error) {
	row, _ := release.get(view, w.ID)
	return row.Cents, nil
}

// oldPurses and newPurses are the releases of the operations below. Tests that set newPurses do not run in parallel.
var (
	oldPurses = inEuros(euroTable("purses"))
	newPurses *purses
)

type (
	oldPay   Pay
	newPay   Pay
	oldWorth Worth
	newWorth Worth
)

func (p oldPay) Apply(tx *quorate.Tx) (int64, error)      { return Pay(p).in(oldPurses, tx) }
func (p newPay) Apply(tx *quorate.Tx) (int64, error)      { return Pay(p).in(newPurses, tx) }
func (w oldWorth) Read(view *quorate.View) (int64, error) { return Worth(w).in(oldPurses, view) }
func (w newWorth) Read(view *quorate.View) (int64, error) { return Worth(w).in(newPurses, view) }

var oldPurseService = quorate.Define("purses", append(oldPurses.parts, quorate.Write[oldPay]("PAY", ""), quorate.Read[oldWorth]("WORTH", ""))...)

// nextRelease makes a release the new one, and returns its service.
func nextRelease(p *purses) *quorate.Service {
	p.service = quorate.Define("purses", append(p.parts, quorate.Write[newPay]("PAY", ""), quorate.Read[newWorth]("WORTH", ""))...)
	newPurses = p
	return p.service
}

func pursesOf(n *node.Node) *purses {
	if n.Service() == oldPurseService {
		return oldPurses
	}
	return newPurses
}

func (p Pay) through(ctx context.Context, n *node.Node) (int64, error) {
	if n.Service() == oldPurseService {
		return quorate.Do(ctx, n, oldPay(p))
	}
	return quorate.Do(ctx, n, newPay(p))
}

func (w Worth) through(ctx context.Context, n *node.Node) (int64, error) {
	if n.Service() == oldPurseService {
		return quorate.Ask(ctx, n, oldWorth(w))
	}
	return quorate.Ask(ctx, n, newWorth(w))
}

// purseCluster is a cluster that starts with the old release, and a model of its rows.
type purseCluster struct {
	censusCluster
	cents    map[int64]int64
	expiries map[int64]time.Time
}

// startPurses starts nodes with count rows. Every tenth expires.
func startPurses(t *testing.T, nodes int, count int64, change func(*node.Config)) purseCluster {
	c := purseCluster{censusCluster{newCluster(t, nodes), new(testkit.Buffer)}, make(map[int64]int64), make(map[int64]time.Time)}
	c.change = func(_ int, config *node.Config) {
		config.Log = slog.New(slog.NewTextHandler(c.log, nil))
		if change != nil {
			change(config)
		}
	}
	for i := range nodes {
		c.startAs(i, oldPurseService)
	}
	c.ready()
	c.must(c.nodes[c.leader()].Update(t.Context(), func(tx *quorate.Tx) (err error) {
		for id := range count {
			pay := Pay{ID: id, Euros: 1 + id%50}
			if id%10 == 0 {
				pay.Expiry = tx.Now().Add(24 * time.Hour)
				c.expiries[id] = pay.Expiry
			}
			c.cents[id], err = pay.in(oldPurses, tx)
		}
		return err
	}))
	return c
}

// open is node.Open for a stopped node.
func (c purseCluster) open(i int, service *quorate.Service) (err error) {
	ctx, cancel := context.WithTimeout(c.t.Context(), time.Minute)
	defer cancel()
	c.nodes[i], err = node.Open(ctx, service, c.config(i))
	return err
}

func (c purseCluster) replace(i int, service *quorate.Service) {
	c.t.Helper()
	c.stop(i)
	c.must(c.open(i, service))
}

func (c purseCluster) mustRefuse(err error, says ...string) {
	c.t.Helper()
	if !errors.Is(err, node.ErrShape) {
		c.t.Fatalf("got %v, want node.ErrShape", err)
	}
	for _, text := range says {
		if !strings.Contains(err.Error(), text) {
			c.t.Errorf("%q is not in the error: %v", text, err)
		}
	}
}

func (c purseCluster) migrations(i int) []node.MigrationStatus {
	ctx, cancel := context.WithCancel(c.t.Context())
	cancel() // so that no time passes while the other members are asked
	return c.nodes[i].Status(ctx).Migrations
}

func (c purseCluster) awaitMigrated(i int) {
	c.t.Helper()
	for range 600 {
		if len(c.migrations(i)) == 0 {
			return
		}
		time.Sleep(100 * time.Millisecond)
	}
	c.t.Fatalf("unfinished: %v\n%s", c.migrations(i), c.log)
}

// verify compares the table and its index, as a node sees them, with the model.
func (c purseCluster) verify(i int) error {
	release := pursesOf(c.nodes[i])
	return c.nodes[i].View(c.t.Context(), func(view *quorate.View) error {
		for _, indexed := range []bool{false, true} {
			count := 0
			for id, row := range release.all(view, indexed) {
				count++
				_, expiry := release.get(view, id)
				if row.Cents != c.cents[id] || expiry.Sub(c.expiries[id]).Abs() > time.Second {
					return fmt.Errorf("purse %d has %d cents until %v, want %d until %v", id, row.Cents, expiry, c.cents[id], c.expiries[id])
				}
			}
			if count != len(c.cents) {
				return fmt.Errorf("there are %d purses (in the index: %v), want %d", count, indexed, len(c.cents))
			}
		}
		return nil
	})
}
