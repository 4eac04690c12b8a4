package node_test

import (
	"fmt"
	"iter"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/types/index"
	"github.com/quorate/quorate/node"
)

// phonebook is a release with the unique index "lower", its successor "upper", or both.
type phonebook struct {
	rows         quorate.Table[int64, string]
	lower, upper *quorate.Index[string, int64, string]
}

// phonebooks maps each service to its *phonebook.
var phonebooks sync.Map

func phonebookOf(view *quorate.View) *phonebook {
	p, _ := phonebooks.Load(bridge.ServiceOf(view))
	return p.(*phonebook)
}

// newPhonebook returns a release whose index functions take some time for the rows from 1,000 on.
func newPhonebook(delay time.Duration, indexes ...string) *quorate.Service {
	p := &phonebook{rows: quorate.NewTable[int64, string]("names")}
	var part quorate.Part
	declare := func(name string, fold func(string) string) *quorate.Index[string, int64, string] {
		if !slices.Contains(indexes, name) {
			return nil
		}
		x := quorate.NewUniqueIndex(p.rows, name, func(id int64, row string) (string, bool) {
			if id >= 1000 {
				time.Sleep(delay)
			}
			return fold(row), true
		})
		part = x
		return &x
	}
	p.lower, p.upper = declare("lower", strings.ToLower), declare("upper", strings.ToUpper)
	if len(indexes) == 2 {
		part = quorate.ReplaceIndex(*p.lower, *p.upper)
	}
	service := quorate.Define("phonebook", part, quorate.Write[putName]("PUTNAME", ""), quorate.Read[findName]("FINDNAME", ""))
	phonebooks.Store(service, p)
	return service
}

type (
	putName struct {
		ID   int64
		Name string
	}
	findName struct{ Name string }
)

func (c putName) Apply(tx *quorate.Tx) (int64, error) {
	phonebookOf(&tx.View).rows.Put(tx, c.ID, c.Name)
	return findName{c.Name}.Read(&tx.View)
}

func (q findName) Read(view *quorate.View) (id int64, _ error) {
	if p := phonebookOf(view); p.lower == nil || p.upper != nil && p.upper.Ready(view) {
		id, _, _ = p.upper.Get(view, strings.ToUpper(q.Name))
	} else {
		id, _, _ = p.lower.Get(view, strings.ToLower(q.Name))
	}
	return id, nil
}

// startPhonebook starts a cluster with 30 slow rows. With a delay of 20 ms, they are too many for a scan.
func startPhonebook(t *testing.T, release *quorate.Service) censusCluster {
	c := startCensus(t, release, release, release)
	for id := int64(1000); id < 1030; id++ {
		_, err := quorate.Do(t.Context(), c.nodes[0], putName{id, fmt.Sprint("Name", id)})
		c.must(err)
	}
	return c
}

// Each node gets the next release and leads, then the change is rolled back. No call fails, or waits for a fill.
func TestIndex_Rebuild_NoOutage(t *testing.T) {
	for name, releases := range map[string][2]*quorate.Service{
		"new name":     {newPhonebook(0, "lower"), newPhonebook(0, "upper")},
		"ReplaceIndex": {newPhonebook(20*time.Millisecond, "lower"), newPhonebook(20*time.Millisecond, "lower", "upper")},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				c := startPhonebook(t, releases[0])
				defer c.close()
				c.delayLinks(time.Millisecond)
				for step := range 6 {
					i := step % 3
					c.upgrade(i, releases[1-step/3])
					c.mustServeNames(fmt.Sprint("Before", step))
					c.must(c.nodes[i].MakeLeader(t.Context(), c.nodes[i].Status(t.Context()).ID))
					c.mustServeNames(fmt.Sprint("During", step))
					c.mustShow(i, "[]")
					c.mustServeNames(fmt.Sprint("After", step))
				}
			})
		})
	}
}

func (c censusCluster) mustServeNames(prefix string) {
	c.t.Helper()
	ctx := c.t.Context()
	for i, n := range c.nodes {
		began, name := time.Now(), fmt.Sprint(prefix, "-", i)
		check := func(id int64, err error) error {
			if err == nil && id != 1 {
				return fmt.Errorf("%s belongs to row %d", name, id)
			}
			return err
		}
		c.must(check(quorate.Do(ctx, n, putName{1, name})))
		c.must(check(quorate.Ask(ctx, n, findName{name})))
		c.must(n.View(ctx, func(view *quorate.View) error { return check(findName{name}.Read(view)) }))
		c.must(n.Update(ctx, func(tx *quorate.Tx) error { return check(putName{1, name + "!"}.Apply(tx)) }))
		_, err := quorate.Do(ctx, n, putName{2, "NAME1029"})
		c.mustFail(err, quorate.CodeConflict, "unique index")
		if took := time.Since(began); took > 400*time.Millisecond {
			c.t.Errorf("the calls for %s took %v", name, took)
		}
	}
}

// The leader's release answers a query if the table is too large for a scan.
func TestIndex_Rebuild_LeaderAnswers(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := startPhonebook(t, newPhonebook(0, "lower"))
		defer c.close()
		i := c.follower()
		c.upgrade(i, newPhonebook(50*time.Millisecond, "upper"))
		if id, err := quorate.Ask(t.Context(), c.nodes[i], findName{"name1029"}); id != 1029 || err != nil {
			t.Errorf("got row %d and the error %v", id, err)
		}
	})
}

// Random lookups, whose loops write, yield the same rows whether or not the index is ready.
func TestIndex_NotReady_SameAnswers(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := startCensus(t, emailRelease)
		defer c.close()
		c.populate(40)
		for seed := range uint64(60) {
			with, without := lookUpAtRandom(t, c.nodes[0], seed, true), lookUpAtRandom(t, c.nodes[0], seed, false)
			if with != without {
				t.Fatalf("seed %d: the index yields\n%s\nand the scan\n%s", seed, with, without)
			}
		}
	})
}

// lookUpAtRandom describes the answers in a transaction that it then rolls back.
func lookUpAtRandom(t *testing.T, n *node.Node, seed uint64, ready bool) string {
	r, rows, x := rand.New(rand.NewPCG(seed, 0)), emailCensus.rows, emailCensus.byCity
	city := func() string { return fmt.Sprint("city", r.IntN(10)) }
	bounds := []func(string) quorate.Bound[string]{
		quorate.Equal[string], quorate.Prefix[string], quorate.After[string], quorate.Before[string], quorate.UpTo[string],
	}
	var answers []string
	err := n.Update(t.Context(), func(tx *quorate.Tx) error {
		if state, _ := bridge.StateOf(tx); !ready {
			state.Delete(index.ID{Table: "citizens", Name: "city"}.ReadyKey())
			state.Delete(index.ID{Table: "citizens", Name: "email"}.ReadyKey())
		}
		if x.Ready(tx) != ready {
			t.Errorf("Ready is not %t", ready)
		}
		for _, lookup := range []func(quorate.Reader, ...quorate.Bound[string]) iter.Seq2[int64, citizen]{x.Range, x.Backward, x.Range} {
			for id, row := range lookup(tx, bounds[r.IntN(len(bounds))](city())) {
				answers = append(answers, fmt.Sprint(id, row))
				if other := r.Int64N(50); r.IntN(3) == 0 {
					rows.Delete(tx, other)
				} else {
					rows.Put(tx, other, citizen{city(), fmt.Sprint(other)})
				}
			}
		}
		rows.Put(tx, 99, citizen{"Rome", "7@example.com"})
		return quorate.Errorf(quorate.CodeFailed, "roll back")
	})
	return fmt.Sprint(answers, err)
}
