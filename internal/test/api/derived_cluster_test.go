package api_test

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"runtime/debug"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/test/seeds"
	"github.com/quorate/quorate/lease"
	"github.com/quorate/quorate/node"
	"github.com/quorate/quorate/quoratetest"
)

// plainPostOffice returns a release without indexes.
func plainPostOffice() *postOffice {
	d := &postOffice{parcels: newParcels()}
	d.service = quorate.Define("post", d.parcels, lease.Service)
	return d
}

// mustBeExact fails the test unless the indexes equal the rows, and the totals are ready or not.
func (d *postOffice) mustBeExact(t *testing.T, db quorate.DB, ready bool) {
	t.Helper()
	err := db.View(t.Context(), func(view *quorate.View) error {
		if d.byOwner.Ready(view) != ready {
			return fmt.Errorf("the totals are ready: %t", !ready)
		}
		return d.differs(view, 100)
	})
	if err != nil {
		t.Fatal(err)
	}
}

func putParcels(t *testing.T, db quorate.DB, d *postOffice, r *rand.Rand, count int) {
	mustUpdate(t, db, func(tx *quorate.Tx) {
		for id := range count {
			p := drawParcel(r)
			p.Codes = nil
			d.parcels.Put(tx, 2*id, p)
		}
	})
}

// Rows are written before the cursor of the fill, after it, and beyond its end: by the leader, and by an observer of each release.
func TestTotals_Fill_BesideWrites(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, old := rand.New(rand.NewPCG(seeds.First(t), 0)), plainPostOffice()
		d := newPostOffice(newParcels(), func() {
			if bytes.Contains(debug.Stack(), []byte("core.(*indexFill)")) { // only the fill holds no lock that stops virtual time
				time.Sleep(10 * time.Millisecond)
			}
		})
		c := quoratetest.NewCluster(t, old.service, 1)
		leader, oldObserver, newObserver := c.Leader(), c.AddObserver(), c.AddObserver()
		putParcels(t, leader, old, r, 100)
		c.Upgrade(newObserver, d.service)
		for range 2 { // the second fill follows a rollback
			c.Upgrade(leader, d.service)
			writes := 0
			for ready := false; !ready && writes < 1000; writes++ {
				n, release := leader, d
				switch r.IntN(3) {
				case 0:
					n = newObserver
				case 1:
					n, release = oldObserver, old
				}
				id, p := r.IntN(230), drawParcel(r)
				p.Codes = nil
				mustUpdate(t, n, func(tx *quorate.Tx) {
					if p.Grams == 0 {
						release.parcels.Delete(tx, id)
					} else {
						release.parcels.Put(tx, id, p)
					}
				})
				time.Sleep(20 * time.Millisecond)
				mustUpdate(t, leader, func(tx *quorate.Tx) { ready = d.byOwner.Ready(tx) })
			}
			if writes < 10 {
				t.Errorf("only %d writes have met the fill", writes)
			}
			d.mustBeExact(t, leader, true)

			if err := c.RollBack(leader, old.service); err != nil {
				t.Fatal(err)
			}
			putParcels(t, leader, old, r, 50)
			d.mustBeExact(t, newObserver, false)
		}
	})
}

// An Update on a follower conflicts with other writes to a group only if it has read the total.
func TestTotals_UpdateOnFollower_Conflicts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newPostOffice(newParcels(), nil)
		c := quoratetest.NewCluster(t, d.service, 1)
		leader, observer := c.Leader(), c.AddObserver()
		mustUpdate(t, leader, func(tx *quorate.Tx) { d.parcels.Put(tx, 0, parcel{Owner: "a"}) })
		for i, test := range []struct {
			read func(*quorate.Tx)
			runs int
		}{
			{func(*quorate.Tx) {}, 1},
			{func(tx *quorate.Tx) { d.byOwner.Get(tx, "other") }, 1},
			{func(tx *quorate.Tx) { d.byOwner.Get(tx, "a") }, 2},
			{func(tx *quorate.Tx) { keysIn(d.byOwner.Range(tx)) }, 2},
		} {
			began, written := make(chan struct{}), make(chan error)
			go func() {
				<-began
				written <- leader.Update(t.Context(), func(tx *quorate.Tx) error { d.parcels.Put(tx, 10+i, parcel{Owner: "a", Grams: 1}); return nil })
			}()
			runs := 0
			mustUpdate(t, observer, func(tx *quorate.Tx) {
				d.parcels.Put(tx, 20+i, parcel{Owner: "a", Grams: 10})
				test.read(tx)
				if runs++; runs == 1 {
					close(began)
					if err := <-written; err != nil {
						t.Error(err)
					}
				}
			})
			if runs != test.runs {
				t.Errorf("case %d has run %d times, want %d", i, runs, test.runs)
			}
			d.mustBeExact(t, leader, true)
		}
	})
}

// statusText returns the whole status of the leader, after its jobs have had time.
func statusText(t *testing.T, c *quoratetest.Cluster) string {
	time.Sleep(time.Minute)
	return fmt.Sprintf("%+v", c.Leader().Node().Status(t.Context()))
}

func backupOf(t *testing.T, c *quoratetest.Cluster) []byte {
	var backup bytes.Buffer
	if err := c.Leader().Node().Backup(t.Context(), &backup); err != nil {
		t.Fatal(err)
	}
	return backup.Bytes()
}

// mustFailCheck fails the test unless the check of an upgrade refuses a backup with a text.
func mustFailCheck(t *testing.T, d *postOffice, backup []byte, says string) {
	t.Helper()
	config := node.Config{Dir: t.TempDir(), Log: slog.New(slog.DiscardHandler)}
	if _, err := node.CheckBackup(t.Context(), d.service, config, bytes.NewReader(backup)); !strings.Contains(fmt.Sprint(err), says) {
		t.Errorf("the check of the upgrade says %v, want %q", err, says)
	}
}

func TestTotals_StoredExpiry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		old, d := plainPostOffice(), newPostOffice(newParcels(), nil)
		c := quoratetest.NewCluster(t, old.service, 1)
		n, row := c.Leader(), parcel{Owner: "a", Grams: 2}
		mustUpdate(t, n, func(tx *quorate.Tx) {
			old.parcels.Put(tx, 1, row)
			old.parcels.PutWithExpiry(tx, 7, row, tx.Now().Add(10*time.Minute))
		})
		const says = `row 7 of table "parcels" has an expiry`
		backup := backupOf(t, c)
		mustFailCheck(t, d, backup, says)
		renamed := quorate.NewTable[int, parcel]("packets")
		mustFailCheck(t, newPostOffice(renamed, nil, quorate.Rename(newParcels(), renamed)), backup, `row 7 of table "packets" has an expiry`)

		mustWait := func() {
			t.Helper()
			if status := statusText(t, c); !strings.Contains(status, says) {
				t.Errorf("the status does not name the row: %s", status)
			}
			d.mustBeExact(t, n, false)
		}
		upgradeAll(c, d.service)
		mustUpdate(t, n, func(tx *quorate.Tx) { d.parcels.Replace(tx, 7, parcel{Owner: "ab", Grams: 3}) })
		mustRefuse(t, n, quorate.CodeInvalid, "cannot expire", func(tx *quorate.Tx) { d.parcels.PutWithExpiry(tx, 7, row, tx.Now().Add(time.Hour)) })
		mustWait()
		time.Sleep(10 * time.Minute)
		d.mustBeExact(t, n, true)

		if err := restoreParcel(t, n, 7, row, time.Now().Add(time.Hour)); err != nil {
			t.Fatal(err)
		}
		mustWait()
		mustUpdate(t, n, func(tx *quorate.Tx) {
			if d.parcels.Expiry(tx, 7).IsZero() {
				t.Error("the restored row has lost its expiry")
			}
			d.parcels.PutWithExpiry(tx, 7, row, time.Time{})
		})
		time.Sleep(time.Minute)
		d.mustBeExact(t, n, true)
	})
}

func TestMultiIndex_StoredRowOverTheLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		old, d := plainPostOffice(), newPostOffice(newParcels(), nil)
		c := quoratetest.NewCluster(t, old.service, 1)
		n, large := c.Leader(), parcel{Owner: "a", Tags: manyTags(1500)}
		mustUpdate(t, n, func(tx *quorate.Tx) { old.parcels.Put(tx, 7, large) })
		const says = `row 7 of table "parcels" has more than 1000 different keys`
		mustFailCheck(t, d, backupOf(t, c), says)
		upgradeAll(c, d.service)
		for range 2 { // the row was stored before the index, and then restored
			large.Grams++
			mustUpdate(t, n, func(tx *quorate.Tx) { d.parcels.Put(tx, 7, large) })
			if status := statusText(t, c); !strings.Contains(status, says) {
				t.Errorf("the status does not name the row: %s", status)
			}
			mustRefuse(t, n, quorate.CodeUnavailable, "index tag", func(tx *quorate.Tx) { d.byTag.Count(tx) })
			mustUpdate(t, n, func(tx *quorate.Tx) { d.parcels.Put(tx, 7, parcel{Tags: []string{"x"}}) })
			c.WaitMigrated()
			d.mustBeExact(t, n, true)
			if err := restoreParcel(t, n, 7, large, time.Time{}); err != nil {
				t.Fatal(err)
			}
		}
	})
}

// The rows of a fill may have more entries than one transaction can write.
func TestMultiIndex_Fill_ManyLongKeys(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		plain, numbers := quorate.NewTable[int, int]("numbers"), quorate.NewTable[int, int]("numbers")
		x := quorate.NewMultiIndex(numbers, "long", func(_, n int) (keys []string) {
			for _, tag := range manyTags(n) {
				keys = append(keys, strings.Repeat("x", 4000)+tag)
			}
			return keys
		})
		c := quoratetest.NewCluster(t, quorate.Define("numbers", plain), 1)
		mustUpdate(t, c, func(tx *quorate.Tx) {
			for id := range 5 {
				plain.Put(tx, id, 1000)
			}
		})
		c.Upgrade(c.Leader(), quorate.Define("numbers", x))
		c.WaitMigrated()
	})
}

func TestDerived_Migrations(t *testing.T) {
	double := func(_ int, p parcel) parcel { p.Grams *= 2; return p }
	for name, next := range map[string]func() *postOffice{
		"Migrate": func() *postOffice { return newPostOffice(quorate.Migrate(newParcels(), double), nil) },
		"Rename": func() *postOffice {
			packets := quorate.NewTable[int, parcel]("packets")
			return newPostOffice(packets, nil, quorate.Rename(newParcels(), packets))
		},
		"Move": func() *postOffice {
			packets := quorate.NewTable[int, parcel]("packets")
			return newPostOffice(packets, nil, quorate.Move(newParcels(), packets,
				func(id int, p parcel) (int, parcel) { return -id, double(id, p) }, func(id int) (int, bool) { return -id, true }))
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r, old, d := rand.New(rand.NewPCG(seeds.First(t), 0)), newPostOffice(newParcels(), nil), next()
				c := quoratetest.NewCluster(t, old.service, 1)
				leader, observer := c.Leader(), c.AddObserver()
				putParcels(t, leader, old, r, 40)
				c.Upgrade(observer, d.service)
				d.mustBeExact(t, observer, false) // the stored groups have the amounts from before the migration
				c.Upgrade(leader, d.service)
				for range 30 {
					err := leader.Update(t.Context(), func(tx *quorate.Tx) error { d.writeAnyhow(tx, r, r.IntN(160)-80); return nil })
					if err != nil && !isRefusal(err) {
						t.Fatal(err)
					}
				}
				c.WaitMigrated()
				d.mustBeExact(t, leader, true)
			})
		})
	}
}

func TestMultiIndex_MigrationChangesKeys(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		old := newPostOffice(newParcels(), nil)
		c := quoratetest.NewCluster(t, old.service, 1)
		mustUpdate(t, c, func(tx *quorate.Tx) { old.parcels.Put(tx, 1, parcel{Tags: []string{"x", "y"}}) })
		backup := backupOf(t, c)
		for _, tags := range [][]string{{"x"}, {"x", "y", "z"}, nil} {
			d := newPostOffice(quorate.Migrate(newParcels(), func(_ int, p parcel) parcel { p.Tags = tags; return p }), nil)
			mustFailCheck(t, d, backup, `index "tag": give the index a new name`)
		}
	})
}

// Before its rehearsal, a Migrate may change the keys of a row. Range notices that, and Count and Keys must too.
func TestIndex_KeysAndCount_UnprovenMigration(t *testing.T) {
	for name, count := range map[string]func(*postOffice, *quorate.View) int{
		"Count": func(d *postOffice, view *quorate.View) int { return d.byTag.Count(view) },
		"Keys":  func(d *postOffice, view *quorate.View) int { return len(keysIn(d.byTag.Keys(view))) },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				old := newPostOffice(newParcels(), nil)
				d := newPostOffice(quorate.Migrate(newParcels(), func(_ int, p parcel) parcel { p.Tags = p.Tags[:1]; return p }), nil)
				c := quoratetest.NewCluster(t, old.service, 1)
				observer := c.AddObserver()
				mustUpdate(t, c.Leader(), func(tx *quorate.Tx) { old.parcels.Put(tx, 1, parcel{Tags: []string{"x", "y"}}) })
				c.Upgrade(observer, d.service)
				got := 0
				err := observer.View(t.Context(), func(view *quorate.View) error { got = count(d, view); return nil })
				if refused := quorate.CodeOf(err) == quorate.CodeUnavailable; !refused && (err != nil || got != 1) {
					t.Errorf("got %d entries (%v), but the converted row has one key", got, err)
				}
			})
		})
	}
}

func TestDerived_AnotherKindUnderTheSameName(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newPostOffice(newParcels(), nil)
		c := quoratetest.NewCluster(t, d.service, 1)
		n := c.Leader()
		mustUpdate(t, n, func(tx *quorate.Tx) { d.parcels.Put(tx, 1, parcel{Owner: "a"}) })
		for _, name := range []string{"owner", "tag"} {
			x := quorate.NewIndex(newParcels(), name, func(_ int, p parcel) (string, bool) { return p.Owner, true })
			err := c.RollBack(n, quorate.Define("post", x, lease.Service))
			if !errors.Is(err, node.ErrShape) || !strings.Contains(err.Error(), "this release uses quorate.NewIndex: give the index a new name") {
				t.Errorf("a release with a plain index %q starts with %v", name, err)
			}
		}
	})
}

func TestDerived_FunctionHasChanged(t *testing.T) {
	for name, change := range map[string]func(parcel) parcel{
		"amount":    func(p parcel) parcel { p.Grams++; return p },
		"group":     func(p parcel) parcel { p.Owner += "!"; return p },
		"condition": func(p parcel) parcel { p.Owner = strings.TrimPrefix(p.Owner, "ab"); return p },
		"fewer":     func(p parcel) parcel { p.Tags = p.Tags[:min(1, len(p.Tags))]; return p },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				old, d := newPostOffice(newParcels(), nil), &postOffice{parcels: newParcels()}
				d.byOwner = quorate.NewTotals(d.parcels, "owner", func(_ int, p parcel) (string, int64, bool) {
					p = change(p)
					return p.Owner, p.Grams, p.Owner != "" && p.Owner != "!"
				})
				d.byTag = quorate.NewMultiIndex(d.parcels, "tag", func(_ int, p parcel) []string { return change(p).Tags })
				d.service = quorate.Define("post", d.byOwner, d.byTag, lease.Service)
				c := quoratetest.NewCluster(t, old.service, 1)
				n := c.Leader()
				putParcels(t, n, old, rand.New(rand.NewPCG(1, 0)), 1500)
				mustFailCheck(t, d, backupOf(t, c), "does not match the rows")
				upgradeAll(c, d.service)
				time.Sleep(time.Minute)
				mustUpdate(t, n, func(tx *quorate.Tx) {
					stored := fmt.Sprint(d.byOwner.Ready(tx), d.byTag.Ready(tx), allPages(tx, d.byOwner.Range, 10), d.byTag.Count(tx))
					removeMarks(tx)
					if scanned := fmt.Sprint(true, true, allPages(tx, d.byOwner.Range, 10), d.byTag.Count(tx)); stored != scanned {
						t.Errorf("the indexes have %s, and the rows %s", stored, scanned)
					}
				})
			})
		})
	}
}

// The comparison of unchanged totals takes several steps, and the writes between them must not look like a difference.
func TestTotals_Comparison_BesideWrites(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := rand.New(rand.NewPCG(seeds.First(t), 0))
		var compared, filled atomic.Int64
		var restarted atomic.Bool
		d := newPostOffice(newParcels(), func() {
			if !restarted.Load() {
				return
			}
			if stack := debug.Stack(); bytes.Contains(stack, []byte("core.(*indexFill)")) {
				filled.Add(1)
			} else if bytes.Contains(stack, []byte("core.(*Comparison)")) {
				compared.Add(1)
				time.Sleep(time.Millisecond)
			}
		})
		c := quoratetest.NewCluster(t, d.service, 1)
		n := c.Leader()
		putParcels(t, n, d, r, 100)
		c.Stop(n)
		restarted.Store(true)
		c.Start(n)
		for range 400 { // the comparison in the background begins after two seconds
			mustUpdate(t, n, func(tx *quorate.Tx) { d.parcels.Put(tx, r.IntN(200), parcel{Owner: "a", Grams: r.Int64N(100)}) })
			time.Sleep(10 * time.Millisecond)
		}
		time.Sleep(time.Minute)
		if compared.Load() < 100 || filled.Load() > 0 {
			t.Errorf("%d rows were compared, and %d filled again", compared.Load(), filled.Load())
		}
		d.mustBeExact(t, n, true)
	})
}
