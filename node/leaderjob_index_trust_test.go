package node_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/kv"
	"github.com/quorate/quorate/node"
)

// mailRelease has a unique index, an index with several keys and totals, whose functions all pass each address through normal.
type mailRelease struct {
	service  *quorate.Service
	mails    quorate.Table[int, string]
	unique   quorate.Index[string, int, string]
	parts    quorate.Index[string, int, string]
	initials quorate.Totals[string]
	normal   func(string) string
	// calls counts the calls of normal, and delay is how long each takes.
	calls, delay atomic.Int64
}

const mailCount = 300

func newMailRelease(normal func(string) string) *mailRelease {
	r := &mailRelease{mails: quorate.NewTable[int, string]("mails"), normal: normal}
	key := func(mail string) string {
		r.calls.Add(1)
		time.Sleep(time.Duration(r.delay.Load()))
		return normal(mail)
	}
	r.unique = quorate.NewUniqueIndex(r.mails, "unique", func(_ int, mail string) (string, bool) { return key(mail), true })
	r.parts = quorate.NewMultiIndex(r.mails, "parts", func(_ int, mail string) []string { return strings.Split(key(mail), "@") })
	r.initials = quorate.NewTotals(r.mails, "initials", func(_ int, mail string) (string, int64, bool) { return key(mail)[:1], 1, true })
	r.service = quorate.Define("app", r.unique, r.parts, r.initials, kv.Service)
	return r
}

// slowly makes a comparison take about two seconds.
func (r *mailRelease) slowly() *mailRelease {
	r.delay.Store(int64(2 * time.Millisecond))
	return r
}

// startMails starts a cluster in which only the last row has a capital letter.
func startMails(t *testing.T, r *mailRelease, nodes int) censusCluster {
	services := make([]*quorate.Service, nodes)
	for i := range services {
		services[i] = r.service
	}
	c := startCensus(t, services...)
	c.must(c.nodes[0].Update(t.Context(), func(tx *quorate.Tx) error {
		for id := range mailCount - 1 {
			r.mails.Put(tx, id, fmt.Sprint("u", id, "@example.com"))
		}
		r.mails.Put(tx, mailCount, "Zoe@example.com")
		return nil
	}))
	time.Sleep(time.Second)
	return c
}

// check returns an error if an index or the totals give a wrong answer about the last row, or none.
func (r *mailRelease) check(view *quorate.View) error {
	mail := r.normal("Zoe@example.com")
	id, _, _ := r.unique.Get(view, mail)
	if count, total := r.parts.Count(view, quorate.Equal(mail[:3])), r.initials.Get(view, mail[:1]); id != mailCount || count != 1 || total.Count != 1 {
		return fmt.Errorf("wrong answers: row %d, %d rows, total %v", id, count, total)
	}
	return nil
}

// isReady reports whether a node uses all of them.
func (r *mailRelease) isReady(ctx context.Context, n *node.Node) (ready bool) {
	_ = n.View(ctx, func(view *quorate.View) error {
		ready = r.unique.Ready(view) && r.parts.Ready(view) && r.initials.Ready(view)
		return nil
	})
	return ready
}

// mustNeverBeWrong asks a node, and tries to store a duplicate, until it uses its indexes or ten seconds have passed.
func (r *mailRelease) mustNeverBeWrong(t *testing.T, n *node.Node) {
	t.Helper()
	for began := time.Now(); time.Since(began) < 10*time.Second; time.Sleep(20 * time.Millisecond) {
		ready := r.isReady(t.Context(), n)
		if err := n.View(t.Context(), r.check); err != nil && (ready || quorate.CodeOf(err) != quorate.CodeUnavailable) {
			t.Fatalf("after %v: %v", time.Since(began), err)
		}
		ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
		err := n.Update(ctx, func(tx *quorate.Tx) error { r.mails.Put(tx, -1, "Zoe@example.com"); return nil })
		if cancel(); err == nil {
			t.Fatalf("after %v, a duplicate is accepted", time.Since(began))
		}
		if ready {
			return
		}
	}
}

func TestIndexFunction_Changed_IsNeverUsed(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		first := newMailRelease(strings.TrimSpace)
		c := startMails(t, first, 1)
		defer c.close()
		for _, r := range []*mailRelease{newMailRelease(strings.ToLower), first, newMailRelease(strings.ToUpper)} {
			c.stop(0)
			c.startAs(0, r.service)
			r.mustNeverBeWrong(t, c.nodes[0])
			if !r.isReady(t.Context(), c.nodes[0]) {
				t.Fatalf("the indexes are not filled again: %+v", c.nodes[0].Status(t.Context()).Indexes)
			}
		}
	})
}

// The other nodes have compared their indexes long ago, when a leader with another function fills them again. One is down meanwhile.
func TestIndexFunction_RefilledByAnotherLeader_IsNotUsed(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		first, second := newMailRelease(strings.TrimSpace), newMailRelease(strings.ToLower)
		c := startMails(t, first, 3)
		defer c.close()
		c.upgrade(0, second.service)
		c.stop(2)
		c.ready()
		c.must(c.nodes[c.leader()].Update(t.Context(), func(*quorate.Tx) error { return nil }))
		for range 10 {
			if c.leader() != 0 {
				c.nodes[1].TransferLeadership(t.Context())
				time.Sleep(time.Second)
			}
		}
		if !second.isReady(t.Context(), c.nodes[0]) {
			t.Fatal("the new release has not filled its indexes")
		}
		c.startAs(2, first.service)
		for restarts := range 2 { // the second start must not find the note of the time before the fill
			for _, n := range c.nodes[1:] {
				first.mustNeverBeWrong(t, n)
				if first.isReady(t.Context(), n) {
					t.Fatalf("after %d restarts, the old release uses the indexes of the new one", restarts)
				}
			}
			c.upgrade(2, first.service)
		}
	})
}

func TestIndexComparison_OnlyAnotherProgramCompares(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		first := newMailRelease(strings.TrimSpace)
		c := startMails(t, first, 1)
		defer c.close()
		// callsUntilReady restarts the node, and returns for how many rows each function was called.
		callsUntilReady := func(r *mailRelease, service *quorate.Service, whileStopped func()) int64 {
			c.stop(0)
			whileStopped()
			r.calls.Store(0)
			c.startAs(0, service)
			c.ready()
			calls := r.calls.Load()
			if !r.isReady(t.Context(), c.nodes[0]) {
				t.Error("the node is ready, but its indexes are not")
			}
			return calls / 3
		}
		nothing := func() {}
		// Pebble's options have another name after each start, also after one of a release that knows no notes.
		runUnknownRelease := func() {
			note := readFile(t, c.disks[0], "data/state-1/NOTE")
			c.startAs(0, first.service)
			c.stop(0)
			writeFile(t, c.disks[0], "data/state-1/NOTE", note)
		}
		damageNote := func() {
			note := []byte(readFile(t, c.disks[0], "data/state-1/NOTE"))
			note[len(note)-3] ^= 1
			writeFile(t, c.disks[0], "data/state-1/NOTE", string(note))
		}
		second := newMailRelease(strings.TrimSpace)
		versioned := quorate.Define("app", second.service, quorate.ProgramVersion("v2"))
		for i, step := range []struct {
			release      *mailRelease
			service      *quorate.Service
			whileStopped func()
			want         int64
		}{
			{first, first.service, nothing, 0}, {first, first.service, nothing, 0},
			{first, first.service, runUnknownRelease, mailCount}, {first, first.service, damageNote, mailCount},
			{second, second.service, nothing, mailCount}, {second, second.service, nothing, 0},
			{second, versioned, nothing, mailCount}, {second, versioned, nothing, 0}, {first, first.service, nothing, mailCount},
		} {
			if got := callsUntilReady(step.release, step.service, step.whileStopped); got != step.want {
				t.Errorf("start %d has compared %d rows, want %d", i, got, step.want)
			}
		}
	})
}

// After a kill, the log replays the steps of the node's own fill, which must not count as those of another leader.
func TestIndexComparison_AfterItsOwnFillAndAKill_ComparesNothing(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := startMails(t, newMailRelease(strings.TrimSpace), 1)
		defer c.close()
		second := newMailRelease(strings.ToLower)
		c.upgrade(0, second.service)
		time.Sleep(time.Second)
		killed := vfs.NewMem()
		if _, err := vfs.Clone(c.disks[0], killed, "data", "data"); err != nil {
			t.Fatal(err)
		}
		c.stop(0)
		c.disks[0] = killed
		second.calls.Store(0)
		c.startAs(0, second.service)
		c.ready()
		if calls := second.calls.Load(); calls > 0 || !second.isReady(t.Context(), c.nodes[0]) {
			t.Errorf("after %d calls of the functions, the status has %+v", calls, c.nodes[0].Status(t.Context()).Indexes)
		}
	})
}

func TestIndexComparison_LoneNode_ServesOtherCalls(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := startMails(t, newMailRelease(strings.TrimSpace), 1)
		defer c.close()
		second := newMailRelease(strings.TrimSpace)
		second.delay.Store(int64(20 * time.Millisecond)) // for 18 s
		c.stop(0)
		c.startAs(0, second.service)
		n := c.nodes[0]
		if c.inc(0, "hits"); !strings.Contains(fmt.Sprint(n.Health()), "comparing its indexes") {
			t.Errorf("the health is %v", n.Health())
		}
		if indexes := n.Status(t.Context()).Indexes; len(indexes) != 3 || indexes[0].Phase != "comparing" {
			t.Errorf("the status has %+v", indexes)
		}
		c.ready()
		if second.isReady(t.Context(), n) {
			t.Error("a leader that alone can serve is not ready until the end of a long comparison")
		}
		time.Sleep(10 * time.Second)
		if items := n.Status(t.Context()).Attention; !second.isReady(t.Context(), n) || len(items) > 0 {
			t.Errorf("the comparison has not ended well: %+v", items)
		}
	})
}

func TestIndexComparison_NodeThatCompares_HandsOver(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		first, second := newMailRelease(strings.TrimSpace), newMailRelease(strings.TrimSpace)
		c := startMails(t, first, 3)
		defer c.close()
		second.delay.Store(int64(20 * time.Millisecond))
		slow := c.follower()
		c.stop(slow)
		c.startAs(slow, second.service)
		for range 3 {
			time.Sleep(time.Second) // a new leader knows the followers' conditions only after they have checked in
			c.nodes[c.leader()].TransferLeadership(t.Context())
			if c.leader() == slow {
				t.Fatal("a leader hands over to the node that compares")
			}
		}
		// It is elected, because it alone has the last write.
		leader := c.leader()
		c.isolate(3 - leader - slow)
		c.inc(leader, "hits")
		c.stop(leader)
		c.heal()
		time.Sleep(5 * time.Second)
		if c.leader() == slow || c.nodes[slow].Health() == nil || !strings.Contains(c.log.String(), "has yet to compare its indexes") {
			t.Errorf("node %d leads, and node %d has the health %v:\n%s", c.leader(), slow, c.nodes[slow].Health(), c.log)
		}
		second.delay.Store(0)
	})
}

func TestIndexComparison_RolloutOfUnchangedIndexes_FailsNoCall(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		first, second := newMailRelease(strings.TrimSpace), newMailRelease(strings.TrimSpace)
		c := startMails(t, first, 3)
		defer c.close()
		releases := []*mailRelease{first, first, first}
		for i := range c.nodes {
			c.stop(i)
			c.startAs(i, second.slowly().service)
			releases[i] = second
			// As a load balancer does, the callers use the nodes that are ready.
			for id := 1000 * (i + 1); c.nodes[i].Health() != nil || id%1000 < 20; id++ {
				for j, n := range c.nodes {
					if r := releases[j]; n.Health() == nil {
						put := func(tx *quorate.Tx) error { r.mails.Put(tx, id, fmt.Sprint("u", id, "@", j)); return r.check(&tx.View) }
						c.must(errors.Join(n.Update(t.Context(), put), n.View(t.Context(), r.check)))
						if !r.isReady(t.Context(), n) {
							t.Fatalf("node %d is ready, but its indexes are not", j)
						}
					}
				}
				time.Sleep(50 * time.Millisecond)
			}
		}
		if log := c.log.String(); strings.Contains(log, "does not match") || strings.Contains(log, "index is ready") {
			t.Errorf("an index was filled again:\n%s", log)
		}
	})
}

// The verdict is no write, and must still wake a trigger. A watch needs no index, and continues meanwhile.
func TestIndexComparison_TriggersAndWatches(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := startMails(t, newMailRelease(strings.TrimSpace), 1)
		defer c.close()
		r := newMailRelease(strings.TrimSpace)
		r.delay.Store(int64(8 * time.Millisecond)) // for 7 s
		erase := quorate.Trigger("erase", func(tx *quorate.Tx) error {
			if r.unique.Ready(tx) {
				if id, _, found := r.unique.Get(tx, "Zoe@example.com"); found {
					r.mails.Delete(tx, id)
				}
			}
			return nil
		})
		c.stop(0)
		c.startAs(0, quorate.Define("app", r.service, erase))
		c.inc(0, "hits")
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		for changes, err := range r.mails.Watch(ctx, c.nodes[0], quorate.FromNow) {
			if c.must(err); len(changes.Rows) > 0 {
				break
			}
		}
	})
}

func TestIndexComparison_UpdateOnAFollower_CatchesADuplicate(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := startMails(t, newMailRelease(strings.TrimSpace), 3)
		defer c.close()
		r, follower := newMailRelease(strings.TrimSpace).slowly(), c.follower()
		c.stop(follower)
		c.startAs(follower, r.service)
		c.must(c.nodes[follower].Update(t.Context(), func(tx *quorate.Tx) error {
			if err := tx.Savepoint(func() error { r.mails.Put(tx, -1, "Zoe@example.com"); return nil }); err == nil {
				return errors.New("the savepoint does not fail")
			}
			return nil
		}))
	})
}

// A row that cannot be decoded hides whether the totals match.
func TestIndexComparison_TotalsWithAnUnreadableRow_AreNotTrusted(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := startMails(t, newMailRelease(strings.TrimSpace), 1)
		defer c.close()
		setRow := func(stored []byte) (old []byte) {
			c.must(c.nodes[0].Update(t.Context(), func(tx *quorate.Tx) error {
				state, _ := bridge.StateOf(tx)
				for key, value := range state.Scan([]byte("mails\x00"), []byte("mails\x01")) {
					old = value
					state.Set(key, stored)
					break
				}
				return nil
			}))
			return old
		}
		sound := setRow([]byte{0xff})
		r := newMailRelease(strings.ToLower)
		c.upgrade(0, r.service)
		time.Sleep(10 * time.Second)
		var total quorate.Total
		if err := c.nodes[0].View(t.Context(), func(view *quorate.View) error { total = r.initials.Get(view, "z"); return nil }); err == nil && total.Count != 1 {
			t.Errorf("the total is %v", total)
		}
		if items := fmt.Sprint(c.nodes[0].Status(t.Context()).Attention); !strings.Contains(items, `row 0 of table "mails" cannot be read`) {
			t.Errorf("the items are %s", items)
		}
		setRow(sound)
		time.Sleep(time.Minute)
		if c.must(c.nodes[0].View(t.Context(), r.check)); !r.isReady(t.Context(), c.nodes[0]) {
			t.Error("after the repair, the totals are not ready")
		}
	})
}
