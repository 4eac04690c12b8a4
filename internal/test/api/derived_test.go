package api_test

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/acl"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/test/seeds"
	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/internal/types/index"
	"github.com/quorate/quorate/lease"
	"github.com/quorate/quorate/quoratetest"
	"github.com/quorate/quorate/rows"
)

// This file tests indexes with several keys, and totals, on one node. derived_cluster_test.go has their fills and migrations.

type parcel struct {
	Owner string   `json:"owner"` // the totals do not count a parcel without one
	Grams int64    `json:"grams"`
	Tags  []string `json:"tags"`
	Codes []int    `json:"codes"`
}

// postOffice is a table of parcels with each new kind of index.
type postOffice struct {
	parcels quorate.Table[int, parcel]
	byTag   quorate.Index[string, int, parcel]
	byCode  quorate.Index[int, int, parcel]
	byOwner quorate.Totals[string]
	service *quorate.Service
}

// newPostOffice declares the indexes of a table. onRow, unless it is nil, is called by the function of the totals.
func newPostOffice(parcels quorate.Table[int, parcel], onRow func(), parts ...quorate.Part) *postOffice {
	d := &postOffice{parcels: parcels}
	d.byTag = quorate.NewMultiIndex(parcels, "tag", func(_ int, p parcel) []string { return p.Tags })
	d.byCode = quorate.NewUniqueMultiIndex(parcels, "code", func(_ int, p parcel) []int { return p.Codes })
	d.byOwner = quorate.NewTotals(parcels, "owner", func(_ int, p parcel) (string, int64, bool) {
		if onRow != nil {
			onRow()
		}
		return p.Owner, p.Grams, p.Owner != ""
	})
	d.service = quorate.Define("post", append(parts, d.byTag, d.byCode, d.byOwner, lease.Service)...)
	return d
}

func newParcels() quorate.Table[int, parcel] { return quorate.NewTable[int, parcel]("parcels") }

var parcelOwners = []string{"a", "a\x00", "ab", "\xff"}

func drawParcel(r *rand.Rand) parcel {
	p := parcel{Owner: append(parcelOwners[:3:3], "")[r.IntN(4)], Grams: r.Int64N(7) - 3}
	for range r.IntN(4) {
		p.Tags = append(p.Tags, []string{"", "x", "x\x00", "xy"}[r.IntN(4)])
	}
	for range r.IntN(3) {
		p.Codes = append(p.Codes, r.IntN(40))
	}
	return p
}

// allPages returns the keys and rows of all pages of a listing, as text.
func allPages[I, K, V any](from quorate.Reader, list func(quorate.Reader, ...quorate.Bound[I]) iter.Seq2[K, V], limit int) (all []string) {
	for page := (quorate.Page[K, V]{More: true}); page.More; {
		var err error
		if page, err = quorate.PageOf(from, list, page.Next, limit); err != nil {
			return []string{err.Error()}
		}
		for i, key := range page.Keys {
			all = append(all, fmt.Sprint(key, page.Rows[i]))
		}
	}
	return all
}

// differs recomputes the indexes from the rows, and compares each way to read them.
func (d *postOffice) differs(from quorate.Reader, pageRows int) (err error) {
	expect := func(what string, got, want any) {
		if fmt.Sprint(got) != fmt.Sprint(want) {
			err = errors.Join(err, fmt.Errorf("%s: got %.300q, want %.300q", what, fmt.Sprint(got), fmt.Sprint(want)))
		}
	}
	totals, tagged, holders := make(map[string]quorate.Total), make(map[string][]string), make(map[int]int)
	for id, p := range d.parcels.Range(from) {
		if p.Owner != "" {
			totals[p.Owner] = quorate.Total{Count: totals[p.Owner].Count + 1, Sum: totals[p.Owner].Sum + p.Grams}
		}
		for _, tag := range slices.Compact(slices.Sorted(slices.Values(p.Tags))) {
			tagged[tag] = append(tagged[tag], fmt.Sprint(id, p))
		}
		for _, code := range p.Codes {
			expect("the holder of a unique code", cmp.Or(holders[code], id+1)-1, id)
			holders[code] = id + 1
		}
	}
	var groups, entries, keys []string
	for _, owner := range slices.Sorted(maps.Keys(totals)) {
		groups = append(groups, fmt.Sprint(owner, totals[owner]))
	}
	for _, tag := range slices.Sorted(maps.Keys(tagged)) {
		entries = append(entries, tagged[tag]...)
		for _, row := range tagged[tag] {
			id, _, _ := strings.Cut(row, " ")
			keys = append(keys, id+tag)
		}
	}
	for _, owner := range parcelOwners {
		expect("Get of a total", d.byOwner.Get(from, owner), totals[owner])
	}
	expect("Count of a tag", d.byTag.Count(from, quorate.Equal("x")), len(tagged["x"]))
	expect("Count of the codes", d.byCode.Count(from), len(slices.Compact(slices.Sorted(maps.Values(holders)))))
	expect("pages of totals", allPages(from, d.byOwner.Range, 1), groups)
	expect("pages of tags", allPages(from, d.byTag.Range, pageRows), firstOfEach(entries))
	expect("pages of the keys of tags", allPages(from, d.byTag.Keys, pageRows), keys)
	slices.Reverse(groups)
	slices.Reverse(entries)
	expect("backward pages of totals", allPages(from, d.byOwner.Backward, 2), groups)
	expect("backward pages of tags", allPages(from, d.byTag.Backward, pageRows), firstOfEach(entries))
	return err
}

// firstOfEach returns a list without its repetitions.
func firstOfEach(list []string) []string {
	seen := make(map[string]bool)
	return slices.DeleteFunc(slices.Clone(list), func(one string) bool {
		defer func() { seen[one] = true }()
		return seen[one]
	})
}

// writeAnyhow changes a row in one of all the ways of a transaction.
func (d *postOffice) writeAnyhow(tx *quorate.Tx, r *rand.Rand, id int) {
	p := drawParcel(r)
	switch r.IntN(7) {
	case 0:
		d.parcels.Overwrite(tx, id, p)
	case 1:
		d.parcels.PutWithExpiry(tx, id, p, time.Time{})
	case 2:
		d.parcels.Replace(tx, id, p) // refused if it makes the totals count a row that expires
	case 3:
		p.Owner = ""
		d.parcels.PutWithExpiry(tx, id, p, tx.Now().Add(time.Duration(r.IntN(4)-1)*time.Second))
	case 4:
		d.parcels.Delete(tx, id)
	case 5:
		old, _ := d.parcels.Get(tx, id)
		old.Grams++
		d.parcels.Replace(tx, id, old)
	case 6:
		_ = tx.Savepoint(func() error { d.writeAnyhow(tx, r, id); return []error{nil, errUndo}[r.IntN(2)] })
	}
}

// isRefusal reports whether a random write was refused, or undone, for a reason that the tests expect.
func isRefusal(err error) bool {
	return err == errUndo || quorate.CodeOf(err) == quorate.CodeConflict || strings.Contains(fmt.Sprint(err), "cannot expire")
}

func parcelKey(id int) rows.Key { return rows.Key{Table: "parcels", Key: fmt.Append(nil, id)} }

// restoreParcel restores a row, with an expiry unless that is zero.
func restoreParcel(t *testing.T, db quorate.DB, id int, p parcel, expiry time.Time) error {
	fields := map[string]any{"table": "parcels", "key": id, "row": p}
	if !expiry.IsZero() {
		fields["expires"] = expiry
	}
	line, _ := json.Marshal(fields)
	_, err := rows.New(db, nil).Restore(t.Context(), "", strings.NewReader(string(line)+"\n"), rows.RestoreOptions{Overwrite: true})
	return err
}

// removeMarks makes the indexes of parcels scan their table.
func removeMarks(tx *quorate.Tx) {
	state, _ := bridge.StateOf(tx)
	for _, name := range []string{"tag", "code", "owner"} {
		state.Delete(index.ID{Table: "parcels", Name: name}.ReadyKey())
	}
}

// withoutMarks calls fn in a transaction that is undone, in which the indexes of parcels are not ready.
func withoutMarks(t *testing.T, db quorate.DB, fn func(*quorate.Tx) error) error {
	var result error
	err := db.Update(t.Context(), func(tx *quorate.Tx) error {
		removeMarks(tx)
		result = fn(tx)
		return errUndo
	})
	if err != errUndo {
		return err
	}
	return result
}

func TestDerived_EqualsAScan_AfterAnyWrite(t *testing.T) {
	for seed := range seeds.From(t, testkit.Size[uint64](1, 5, 50)) {
		synctest.Test(t, func(t *testing.T) { compareDerivedWithScans(t, rand.New(rand.NewPCG(seed, 0))) })
	}
}

func compareDerivedWithScans(t *testing.T, r *rand.Rand) {
	d := newPostOffice(newParcels(), nil)
	local := quoratetest.NewLocal(t, d.service)
	const steps = 300
	readySteps := 0
	for step := range steps {
		db, id := []quorate.DB{local, local.Follower()}[r.IntN(2)], r.IntN(12)
		var err error
		switch p := drawParcel(r); r.IntN(12) {
		case 0:
			row, _ := json.Marshal(p)
			_, err = rows.New(db, nil).Put(t.Context(), "", parcelKey(id), rows.Change{Row: row, Overwrite: true})
		case 1:
			if _, err = rows.New(db, nil).Delete(t.Context(), "", parcelKey(id)); quorate.CodeOf(err) == quorate.CodeNotFound {
				err = nil
			}
		case 2:
			p.Codes = nil
			err = restoreParcel(t, db, id, p, []time.Time{{}, {}, local.Now().Add(time.Second)}[r.IntN(3)])
		default:
			err = db.Update(t.Context(), func(tx *quorate.Tx) error {
				for range 1 + r.IntN(3) {
					d.writeAnyhow(tx, r, r.IntN(12))
				}
				return cmp.Or(d.differs(tx, 3), []error{nil, nil, nil, errUndo}[r.IntN(4)])
			})
		}
		if err != nil && !isRefusal(err) {
			t.Fatalf("step %d: %v", step, err)
		}
		local.Advance(time.Duration(r.IntN(2)) * 300 * time.Millisecond)
		err = local.View(t.Context(), func(view *quorate.View) error {
			if d.byOwner.Ready(view) {
				readySteps++
			}
			return d.differs(view, 3)
		})
		if err = cmp.Or(err, withoutMarks(t, local, func(tx *quorate.Tx) error { return d.differs(tx, 5) })); err != nil {
			t.Fatalf("after step %d: %v", step, err)
		}
	}
	if readySteps < steps/2 {
		t.Errorf("the totals were ready after only %d of %d steps", readySteps, steps)
	}
}

// mustRefuse fails the test unless a transaction fails with a code and a text.
func mustRefuse(t *testing.T, db quorate.DB, code quorate.Code, says string, fn func(*quorate.Tx)) {
	t.Helper()
	err := db.Update(t.Context(), func(tx *quorate.Tx) error { fn(tx); return nil })
	if quorate.CodeOf(err) != code || !strings.Contains(fmt.Sprint(err), says) {
		t.Errorf("got %v, want %s with %q", err, code, says)
	}
}

func manyTags(count int) (tags []string) {
	for i := range count {
		tags = append(tags, fmt.Sprint(i))
	}
	return tags
}

func TestMultiIndex_Put_KeyLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newPostOffice(newParcels(), nil)
		db := quoratetest.NewLocal(t, d.service)
		mustUpdate(t, db, func(tx *quorate.Tx) {
			d.parcels.Put(tx, 1, parcel{Tags: slices.Repeat(manyTags(1000), 5)})
			if count := len(allPages(tx, d.byTag.Keys, 1000)); count != 1000 {
				t.Errorf("1000 keys, each five times, give %d entries", count)
			}
		})
		for _, count := range []int{1001, 50_000} {
			mustRefuse(t, db, quorate.CodeTooLarge, `row 1 of table "parcels" has more than 1000 different keys in index "tag"`, func(tx *quorate.Tx) {
				d.parcels.Put(tx, 1, parcel{Tags: manyTags(count)})
			})
		}
	})
}

func TestUniqueMultiIndex_Put(t *testing.T) {
	d := newPostOffice(newParcels(), nil)
	db := quoratetest.NewLocal(t, d.service)
	mustUpdate(t, db, func(tx *quorate.Tx) {
		d.parcels.Put(tx, 1, parcel{Codes: []int{7, 8, 7}}) // a row does not conflict with itself
		d.parcels.Put(tx, 1, parcel{Codes: []int{8, 9}})
		d.parcels.Put(tx, 2, parcel{Codes: []int{7}})
		err := tx.Savepoint(func() error { d.parcels.Put(tx, 3, parcel{Codes: []int{1, 9}}); return nil })
		if id, _, _ := d.byCode.Get(tx, 9); !errors.Is(err, d.byCode.Conflict()) || id != 1 || len(allPages(tx, d.byCode.Keys, 10)) != 3 {
			t.Errorf("a second row with the code gets %v; the code belongs to row %d", err, id)
		}
	})
}

func TestMultiIndex_Page_HiddenField(t *testing.T) {
	type account struct {
		Names  []string
		Tokens []string `json:"-" quorate:"store"`
	}
	accounts := quorate.NewTable[int, account]("accounts")
	byName := quorate.NewMultiIndex(accounts, "name", func(_ int, a account) []string { return a.Names })
	byToken := quorate.NewMultiIndex(accounts, "token", func(_ int, a account) []string { return a.Tokens })
	tx := quoratetest.NewTx(t, quorate.Define("accounts", byName, byToken))
	accounts.Put(tx, 1, account{[]string{"b", "a"}, []string{"secret"}})
	accounts.Put(tx, 2, account{Names: []string{"c"}})
	if pages := allPages(tx, byName.Range, 1); len(pages) != 2 {
		t.Errorf("the pages of a visible field are %q", pages)
	}
	if _, err := quorate.PageOf(tx, byToken.Range, "", 1); quorate.CodeOf(err) != quorate.CodeInvalid {
		t.Errorf("a page whose cursor has a hidden field gets %v", err)
	}
}

func TestTotals_Get_Overflow(t *testing.T) {
	d := newPostOffice(newParcels(), nil)
	db := quoratetest.NewLocal(t, d.service)
	for _, extreme := range []int64{math.MaxInt64, math.MinInt64} {
		mustUpdate(t, db, func(tx *quorate.Tx) {
			d.parcels.Put(tx, 1, parcel{Owner: "a", Grams: extreme})
			d.parcels.Put(tx, 2, parcel{Owner: "a", Grams: extreme})
			d.parcels.Put(tx, 3, parcel{Owner: "b", Grams: 5})
		})
		const says = `the sum of group "a" of the totals "owner" does not fit`
		mustRefuse(t, db, quorate.CodeOverflow, says, func(tx *quorate.Tx) { d.byOwner.Get(tx, "a") })
		mustRefuse(t, db, quorate.CodeOverflow, says, func(tx *quorate.Tx) { keysIn(d.byOwner.Range(tx)) })
		if err := withoutMarks(t, db, func(tx *quorate.Tx) error { d.byOwner.Get(tx, "a"); return nil }); quorate.CodeOf(err) != quorate.CodeOverflow {
			t.Errorf("a scan gets %v", err)
		}
		mustUpdate(t, db, func(tx *quorate.Tx) {
			other := d.byOwner.Get(tx, "b")
			d.parcels.Delete(tx, 1)
			if got := d.byOwner.Get(tx, "a"); got != (quorate.Total{Count: 1, Sum: extreme}) || other.Sum != 5 {
				t.Errorf("after the overflow the total is %v, and during it that of another group %v", got, other)
			}
		})
	}
}

func TestTotals_Put_NewExpiry(t *testing.T) {
	d := newPostOffice(newParcels(), nil)
	local := quoratetest.NewLocal(t, d.service)
	counted, later := parcel{Owner: "a"}, local.Now().Add(time.Hour)
	mustUpdate(t, local, func(tx *quorate.Tx) {
		d.parcels.Put(tx, 1, counted)
		d.parcels.PutWithExpiry(tx, 2, parcel{}, tx.Now().Add(time.Hour))
	})
	const says = `cannot expire while the totals "owner" count it`
	for _, db := range []quorate.DB{local, local.Follower()} {
		mustRefuse(t, db, quorate.CodeInvalid, says, func(tx *quorate.Tx) { d.parcels.PutWithExpiry(tx, 1, counted, later) })
		mustRefuse(t, db, quorate.CodeInvalid, says, func(tx *quorate.Tx) { d.parcels.OverwriteWithExpiry(tx, 3, counted, later) })
		mustRefuse(t, db, quorate.CodeInvalid, says, func(tx *quorate.Tx) { d.parcels.Replace(tx, 2, counted) })
		_, err := rows.New(db, nil).Put(t.Context(), "", parcelKey(1), rows.Change{Row: []byte(`{"owner":"a"}`), Overwrite: true, Expires: later.Format(time.RFC3339)})
		if !strings.Contains(fmt.Sprint(err), says) {
			t.Errorf("a repair that adds an expiry gets %v", err)
		}
	}
}

func TestTotals_SessionEnds(t *testing.T) {
	d := newPostOffice(newParcels(), nil)
	db := quoratetest.NewLocal(t, d.service)
	session, err := quorate.Do(t.Context(), db, lease.Open{TTL: time.Minute})
	if err != nil {
		t.Fatal(err)
	}
	mustUpdate(t, db, func(tx *quorate.Tx) {
		d.parcels.Put(tx, 1, parcel{Owner: "a", Grams: 3, Tags: []string{"x", "y"}})
		d.parcels.Put(tx, 2, parcel{Owner: "a", Grams: 4})
		if err := lease.Attach(tx, session, d.parcels, 1); err != nil {
			t.Error(err)
		}
	})
	db.Advance(2 * time.Minute)
	mustUpdate(t, db, func(tx *quorate.Tx) {
		if got := d.byOwner.Get(tx, "a"); got != (quorate.Total{Count: 1, Sum: 4}) || d.byTag.Count(tx) != 0 {
			t.Errorf("after the session the total is %v, with %d tags", got, d.byTag.Count(tx))
		}
	})
}

func TestTotals_Range_BoundsAndLoopWrites(t *testing.T) { synctest.Test(t, rangeTotalsWhileWriting) }

func rangeTotalsWhileWriting(t *testing.T) {
	d := newPostOffice(newParcels(), nil)
	db := quoratetest.NewLocal(t, d.service)
	mustUpdate(t, db, func(tx *quorate.Tx) {
		for id, owner := range []string{"a", "ab", "b", "c"} {
			d.parcels.Put(tx, id, parcel{Owner: owner, Grams: 1})
		}
	})
	check := func(tx *quorate.Tx) error {
		got := fmt.Sprint(keysIn(d.byOwner.Range(tx, quorate.Prefix("a"))), keysIn(d.byOwner.Backward(tx, quorate.After("a"), quorate.UpTo("b"))),
			keysIn(d.byOwner.Range(tx, quorate.From("ab"), quorate.Before("c"))), keysIn(d.byOwner.Range(tx, quorate.Equal("a"))))
		for owner, total := range d.byOwner.Range(tx) {
			got += fmt.Sprint(" ", owner, total)
			d.parcels.Delete(tx, 1)
			d.parcels.Put(tx, 2, parcel{Owner: "c", Grams: 5})
			d.parcels.Put(tx, 9, parcel{Owner: "new"})
		}
		if want := "[a ab] [b ab] [ab b] [a] a{1 1} c{2 6}"; got != want {
			t.Errorf("ready: %t; got %s, want %s", d.byOwner.Ready(tx), got, want)
		}
		return nil
	}
	if err := cmp.Or(withoutMarks(t, db, check), db.Update(t.Context(), check)); err != nil {
		t.Error(err)
	}
}

func TestTotals_Get_Rights(t *testing.T) {
	d := newPostOffice(newParcels(), nil)
	db := quoratetest.NewLocal(t, d.service)
	whole, part := acl.Ranges{{Start: "parcels\x00", End: "parcels\x01"}}, acl.Ranges{{Start: "parcels\x00", End: "parcels\x00\x01"}}
	mustUpdate(t, db, func(tx *quorate.Tx) {
		bridge.WithRights(&tx.View, &acl.User{Writable: whole}, func() { d.parcels.Put(tx, 1, parcel{Owner: "a"}) })
		bridge.WithRights(&tx.View, &acl.User{Readable: whole}, func() {
			if got := d.byOwner.Get(tx, "a"); got.Count != 1 {
				t.Errorf("a user who may read the table gets %v", got)
			}
		})
	})
	for _, user := range []*acl.User{{Writable: whole}, {Readable: part}} {
		for _, read := range []func(*quorate.Tx){func(tx *quorate.Tx) { d.byOwner.Get(tx, "a") }, func(tx *quorate.Tx) { keysIn(d.byOwner.Range(tx)) }} {
			mustRefuse(t, db, quorate.CodeForbidden, `read the table "parcels"`, func(tx *quorate.Tx) { bridge.WithRights(&tx.View, user, func() { read(tx) }) })
		}
	}
}

// A transaction remembers that it has found the totals ready. A write that invalidates them must end that, and so must the
// end of the transaction: otherwise later writes would change groups that are being cleared.
func TestTotals_Put_AfterInvalidation(t *testing.T) {
	d := newPostOffice(newParcels(), nil)
	groups := index.ID{Table: "parcels", Name: "owner"}.Entries()
	hasGroup := func(tx *quorate.Tx, owner string) bool {
		state, _ := bridge.StateOf(tx)
		_, found := state.Get([]byte(groups + owner + "\x00\x01"))
		return found
	}
	first := readyTx(d.service)
	d.parcels.Put(first, 1, parcel{Owner: "a", Grams: 1})
	state, at := bridge.StateOf(first)
	undo := state.Savepoint()

	removeMarks(first)
	next := new(quorate.Tx)
	bridge.Handle(&next.View).OpenTx(next, bridge.Handle(&first.View), bridge.Service(d.service), state, &at)
	d.parcels.Put(next, 2, parcel{Owner: "b"})
	if !hasGroup(next, "a") || hasGroup(next, "b") {
		t.Error("the next transaction has written a group of totals that are not ready")
	}
	undo()

	d.parcels.Put(next, 3, parcel{Owner: "c"})
	state.Delete([]byte(groups + "a\x00\x01")) // as if another function had left the row out
	d.parcels.Delete(next, 1)
	d.parcels.Put(next, 4, parcel{Owner: "d"})
	if !hasGroup(next, "c") || hasGroup(next, "d") {
		t.Error("a transaction has written a group of totals that it had invalidated")
	}
}
