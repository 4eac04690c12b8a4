package node_test

import (
	"bytes"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/sys/platform"
	"github.com/quorate/quorate/node"
	"github.com/quorate/quorate/quoratetest"
)

// dueDate is midnight east of Greenwich, and its marshaler needs that zone.
type dueDate struct{ time.Time }

var dueZone = time.FixedZone("east", 3600)

func (d dueDate) MarshalJSON() ([]byte, error) { return []byte(d.Format(`"2006-01-02"`)), nil }

func (d *dueDate) UnmarshalJSON(text []byte) (err error) {
	d.Time, err = time.ParseInLocation(`"2006-01-02"`, string(text), dueZone)
	return err
}

// textNumber is stored as its text, and does not say how it compares. bidPrice does.
type (
	textNumber struct{ n int }
	bidPrice   struct{ textNumber }
)

func (x textNumber) MarshalText() ([]byte, error) { return strconv.AppendInt(nil, int64(x.n), 10), nil }

func (x *textNumber) UnmarshalText(text []byte) (err error) {
	x.n, err = strconv.Atoi(string(text))
	return err
}

func (p bidPrice) Cmp(other bidPrice) int { return p.n - other.n }

type invoice struct {
	Number int64
	Due    []*dueDate
}

// withIndexKey returns a table of strings with an index whose key has a type.
func withIndexKey[I any]() quorate.Part {
	return quorate.NewIndex(quorate.NewTable[string, string]("t"), "x", func(string, string) (key I, ok bool) { return key, false })
}

func TestOpen_NewUnfitType_IsRefused(t *testing.T) {
	numbers := quorate.NewTable[string, int64]("numbers")
	type hostKey struct {
		Tenant string
		At     net.IP
	}
	refused := []struct {
		parts []quorate.Part
		says  string
	}{
		{[]quorate.Part{numbers, quorate.NewTable[net.IP, bool]("t")}, "use netip.Addr"},
		{[]quorate.Part{numbers, quorate.NewTable[hostKey, bool]("t")}, "use netip.Addr"},
		{[]quorate.Part{numbers, withIndexKey[hostKey]()}, `index "x"`},
		{[]quorate.Part{quorate.Move(numbers, quorate.NewTable[net.IP, int64]("t"), func(string, int64) (net.IP, int64) { return nil, 0 }, nil)}, "use netip.Addr"},
	}
	inBubble(t, func(t *testing.T) {
		c := purseCluster{censusCluster: startCensus(t, quorate.Define("unfit", numbers))}
		defer c.close()
		c.must(c.nodes[0].Update(t.Context(), func(tx *quorate.Tx) error { numbers.Put(tx, "a", 1); return nil }))
		backup := c.mustBackup(0)
		c.stop(0)
		used := c.disks[0]
		for _, r := range refused {
			service := quorate.Define("unfit", r.parts...)
			for _, c.disks[0] = range []vfs.FS{used, vfs.NewMem()} {
				c.mustRefuse(c.open(0, service), r.says)
			}
			_, err := node.CheckBackup(t.Context(), service, onDisk(vfs.NewMem()), bytes.NewReader(backup))
			c.mustRefuse(err, r.says)
		}
		c.disks[0] = used
		c.must(c.open(0, quorate.Define("unfit", numbers)))
	})
}

// unfitTables are those of a program that has run on release v0.6.0.
type unfitTables struct {
	banned, empty quorate.Table[net.IP, bool]
	due           quorate.Table[string, dueDate]
	service       *quorate.Service
}

var (
	bannedIP = net.IP{192, 0, 2, 7}
	rentDue  = dueDate{time.Date(2027, 3, 1, 0, 0, 0, 0, dueZone)}
)

func newUnfitTables() (u unfitTables) {
	u.banned, u.empty, u.due = quorate.NewTable[net.IP, bool]("banned"), quorate.NewTable[net.IP, bool]("empty"), quorate.NewTable[string, dueDate]("due")
	byIP := quorate.NewIndex(u.banned, "by_ip", func(ip net.IP, _ bool) (net.IP, bool) { return ip, true })
	u.service = quorate.Define("unfit", byIP, u.empty, u.due)
	return u
}

func (u unfitTables) fill(tx *quorate.Tx) error {
	u.banned.Put(tx, bannedIP, true)
	u.due.Put(tx, "rent", dueDate{rentDue.UTC()})
	return nil
}

func (u unfitTables) check(view *quorate.View) error {
	if date, _ := u.due.Get(view, "rent"); !date.Equal(rentDue.Time) || len(slices.Collect(u.banned.Keys(view))) != 1 {
		return fmt.Errorf("the rows are lost: the date is %v", date.Time)
	}
	return nil
}

// corrected returns the release that migrates the tables, and a check of its rows.
func (u unfitTables) corrected() (*quorate.Service, func(*quorate.View) error) {
	addrs := quorate.NewTable[netip.Addr, bool]("addrs")
	days := quorate.Migrate(u.due, func(_ string, d dueDate) string { return d.In(dueZone).Format(time.DateOnly) })
	banned := quorate.NewTable[net.IP, bool]("banned") // without its index
	quorate.Define("unused", banned)                   // an unlisted table would join the services of other tests
	move := quorate.Move(banned, addrs, func(ip net.IP, banned bool) (netip.Addr, bool) {
		return netip.MustParseAddr(ip.String()), banned
	}, nil)
	return quorate.Define("unfit", move, days, quorate.Drop("empty")), func(view *quorate.View) error {
		banned, _ := addrs.Get(view, netip.MustParseAddr("192.0.2.7"))
		if day, _ := days.Get(view, "rent"); day != "2027-03-01" || !banned {
			return fmt.Errorf("the day is %q, and banned is %t", day, banned)
		}
		return nil
	}
}

func TestOpen_StoredUnfitType_OpensRestoresAndMigrates(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		u := newUnfitTables()
		corrected, checkCorrected := u.corrected()
		c := purseCluster{censusCluster: startCensus(t, corrected)} // a new cluster needs no old table
		defer c.close()
		c.stop(0)
		c.disks[0] = vfs.NewMem()
		var err error
		c.nodes[0], err = node.Open(t.Context(), u.service, platform.With(c.config(0), platform.Platform{FS: c.disks[0], AdmitsUnfit: true}))
		c.must(err)
		c.must(c.nodes[0].Update(t.Context(), u.fill))

		c.replace(0, u.service)
		c.must(c.nodes[0].View(t.Context(), u.check))
		backup := c.mustBackup(0)
		for _, from := range []string{string(backup), exportRows(t, u.service, backup)} {
			c.restore(corrected, from)
			c.awaitMigrated(0)
			c.must(c.nodes[0].View(t.Context(), checkCorrected))
			c.restore(u.service, from)
			c.must(c.nodes[0].View(t.Context(), u.check))
		}
		c.nodes, c.disks = append(c.nodes, nil), append(c.disks, vfs.NewMem())
		c.replace(0, u.service)      // no longer alone
		c.must(c.open(1, u.service)) // its own disk does not have the tables
		c.must(c.nodes[1].View(t.Context(), u.check))
		c.mustLog(`needs a migration`)
	})
}

func TestUnfitType_CanBeMigratedInATest(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		u := newUnfitTables()
		corrected, check := u.corrected()
		c := quoratetest.NewCluster(t, u.service, 1)
		for _, db := range []quorate.DB{c, quoratetest.NewLocal(t, u.service)} {
			if err := db.Update(t.Context(), u.fill); err != nil {
				t.Fatal(err)
			}
		}
		c.Upgrade(c.All()[0], corrected)
		c.WaitMigrated()
		if err := c.View(t.Context(), check); err != nil {
			t.Error(err)
		}
	})
}

type dueEcho struct{ Due *dueDate }

func (dueEcho) Read(*quorate.View) (bool, error) { return true, nil }

type dueList struct{}

func (dueList) Read(*quorate.View) ([]invoice, error) {
	return []invoice{{Due: []*dueDate{&rentDue}}}, nil
}

func TestDate_ThatNeedsItsZone_IsRefusedUnlessItsTableIsOlder(t *testing.T) {
	const moved = `would come back as "2027-02-28"`
	type withDue struct {
		Number int64
		Due    dueDate
	}
	inBubble(t, func(t *testing.T) {
		// The record of a plain time lacks the mark of a checked date, as every record of release v0.7.0 does.
		old, numbers := quorate.NewTable[string, struct{ Time time.Time }]("old"), quorate.NewTable[string, int64]("appended")
		c := purseCluster{censusCluster: startCensus(t, quorate.Define("dates", old, numbers))}
		defer c.close()
		c.must(c.nodes[0].Update(t.Context(), func(tx *quorate.Tx) error { numbers.Put(tx, "a", 1); return nil }))
		older, fresh, appended := quorate.NewTable[string, dueDate]("old"), quorate.NewTable[dueDate, bool]("new"), quorate.NewTable[string, withDue]("appended")
		service := quorate.Define("dates", older, fresh, appended, quorate.Read[dueEcho]("ECHO", ""), quorate.Read[dueList]("LIST", ""))
		for range 2 { // the second leader finds the record of the first
			c.replace(0, service)
			update := func(put func(*quorate.Tx)) error {
				return c.nodes[0].Update(t.Context(), func(tx *quorate.Tx) error { put(tx); return nil })
			}
			c.must(update(func(tx *quorate.Tx) { older.Put(tx, "rent", rentDue) }))
			mustSay(t, update(func(tx *quorate.Tx) { fresh.Put(tx, rentDue, true) }), moved)
			mustSay(t, update(func(tx *quorate.Tx) { appended.Put(tx, "rent", withDue{1, rentDue}) }), moved)
		}
		_, err := quorate.Ask(t.Context(), c.nodes[0], dueEcho{&rentDue})
		mustSay(t, err, moved)
		_, err = quorate.Ask(t.Context(), c.nodes[0], dueList{})
		mustSay(t, err, moved)
	})
}

func TestKey_WithoutAnOrder_ServesGetAndPut(t *testing.T) {
	routes, bids := quorate.NewTable[netip.Prefix, netip.AddrPort]("routes"), quorate.NewTable[bidPrice, bool]("bids")
	byTarget := quorate.NewIndex(routes, "target", func(_ netip.Prefix, to netip.AddrPort) (netip.AddrPort, bool) { return to, true })
	key, target := netip.MustParsePrefix("10.0.0.0/8"), netip.MustParseAddrPort("10.0.0.1:80")
	inBubble(t, func(t *testing.T) {
		c := purseCluster{censusCluster: startCensus(t, quorate.Define("routes", byTarget, bids))}
		defer c.close()
		c.must(c.nodes[0].Update(t.Context(), func(tx *quorate.Tx) error { routes.Put(tx, key, target); return nil }))
		err := c.nodes[0].View(t.Context(), func(view *quorate.View) error {
			if got, _ := routes.Get(view, key); got != target || len(slices.Collect(routes.Keys(view))) != 1 {
				t.Errorf("the row is %v", got)
			}
			for range routes.Keys(view, quorate.From(key)) {
			}
			return nil
		})
		mustSay(t, err, "cannot be compared")
	})
}

func TestRange_OfMarshaledKeys_IsRightOrRefused(t *testing.T) {
	type key struct {
		Shelf  int
		Number textNumber
		Slot   int
	}
	var all []key
	for i := range 18 {
		all = append(all, key{i / 9, textNumber{9 + i/3%3}, i % 3})
	}
	table := quorate.NewTable[key, bool]("t")
	same := quorate.NewIndex(table, "x", func(k key, _ bool) (key, bool) { return k, true })
	local := quoratetest.NewLocal(t, quorate.Define("ranges", same))
	if err := local.Update(t.Context(), func(tx *quorate.Tx) error {
		for _, k := range all {
			table.Put(tx, k, true)
		}
		return nil
	}); err != nil {
		t.Fatal(err)
	}
	check := func(want []key, mustWork bool, bounds ...quorate.Bound[key]) {
		t.Helper()
		for _, indexed := range []bool{false, true} {
			var got []key
			err := local.View(t.Context(), func(view *quorate.View) error {
				rows := table.Range
				if indexed {
					rows = same.Range
				}
				for k := range rows(view, bounds...) {
					got = append(got, k)
				}
				return nil
			})
			slices.SortFunc(got, func(a, b key) int { return slices.Index(all, a) - slices.Index(all, b) })
			if isRefusal := strings.Contains(fmt.Sprint(err), "10 comes before 9"); isRefusal && mustWork || !isRefusal && !slices.Equal(got, want) {
				t.Errorf("within %v: got %v (%v), want %v", bounds, got, err, want)
			}
		}
	}
	for i, from := range all {
		group := i - from.Slot
		check(all[i:], false, quorate.From(from))
		check(all[i+1:], false, quorate.After(from))
		check(all[:i], false, quorate.Before(from))
		check(all[i:group+3], true, quorate.From(from), quorate.PrefixFields(from, 2))
		check(all[i:i+1], true, quorate.Equal(from))
		for j := i; j < len(all); j++ {
			check(all[i:j+1], j < group+3, quorate.From(from), quorate.UpTo(all[j]))
		}
	}
	check(all[9:], true, quorate.From(key{Shelf: 1}))
	check(all, true)
}
