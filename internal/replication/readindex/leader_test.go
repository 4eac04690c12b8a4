package readindex_test

import (
	"context"
	"errors"
	"math/bits"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate/internal/replication/readindex"
)

// readFor begins the request of a follower on another goroutine.
func readFor(ctx context.Context, r *readindex.Coalescer, member string, term uint64) chan error {
	answered := make(chan error, 1)
	go func() { answered <- r.ConfirmFor(ctx, readindex.Witness{Member: member, Term: term}) }()
	synctest.Wait()
	return answered
}

// Every subset of the voters confirms. A request succeeds if they, the leader and a witness that counts are a majority.
func TestCoalescer_ConfirmFor_NeedsAMajorityWithTheWitness(t *testing.T) {
	for _, c := range []struct {
		name    string
		witness readindex.Witness
		counts  bool
	}{
		{"a voter", readindex.Witness{Member: "n2", Term: 7}, true},
		{"a voter in an earlier term", readindex.Witness{Member: "n2", Term: 6}, false},
		{"a voter in a later term", readindex.Witness{Member: "n2", Term: 8}, false},
		{"a voter without a term", readindex.Witness{Member: "n2"}, false},
		{"a learner or removed member", readindex.Witness{Member: "n9", Term: 7}, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			for others := 1; others <= 5; others++ {
				for confirming := range uint(1 << others) {
					q := newQuorum(t, others)
					q.answer = func(_ context.Context, voter string, _ int) error {
						if confirming>>slices.Index(q.voters, voter)&1 == 0 {
							return errors.New("this voter knows a later term")
						}
						return nil
					}
					counted := confirming
					if c.counts {
						counted |= 1
					}
					r := readindex.New(q)
					err := r.ConfirmFor(t.Context(), c.witness)
					r.Close()
					if want := 2*(bits.OnesCount(counted)+1) > others+1; (err == nil) != want {
						t.Errorf("%s asked, and of %d other voters the set %b confirmed: %v", c.name, others, confirming, err)
					}
					if needless := c.counts && others <= 2; needless != (q.rounds() == 0) {
						t.Errorf("%s asked, and %d other voters got %d rounds", c.name, others, q.rounds())
					}
				}
			}
		})
	}
}

// The request was sent before the other reads arrived, so it proves nothing for them.
func TestCoalescer_ConfirmFor_CountsForNoOtherRead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, others := range []int{2, 4} {
			q := newQuorum(t, others)
			q.answer = func(ctx context.Context, voter string, n int) error {
				time.Sleep(time.Millisecond)
				if voter == "n5" {
					return nil
				}
				return make(gate).wait(ctx, voter, n)
			}
			r := readindex.New(q)
			first := read(t.Context(), r)
			own, witnessed, learner := read(t.Context(), r), readFor(t.Context(), r, "n2", 7), readFor(t.Context(), r, "n9", 7)
			if err := <-witnessed; err != nil {
				t.Errorf("%d other voters: %v", others, err)
			}
			mustWait(t, own, learner)
			for _, answered := range []chan error{first, own, learner, read(t.Context(), r)} {
				mustRefuse(t, <-answered)
			}
			r.Close()
		}
	})
}

func TestCoalescer_ConfirmFor_UsesTheConfigurationOfItsRound(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q, g := newQuorum(t, 4), make(gate)
		q.answer = func(ctx context.Context, voter string, n int) error {
			if voter == "n5" {
				return nil
			}
			return g.wait(ctx, voter, n)
		}
		r := readindex.New(q)
		defer r.Close()
		first := read(t.Context(), r)
		witnessed := readFor(t.Context(), r, "n2", 7)
		q.mu.Lock()
		q.voters = q.voters[1:] // n2 is removed while its request waits
		q.mu.Unlock()
		g <- nil
		if err := <-first; err != nil {
			t.Fatal(err)
		}
		mustRefuse(t, <-witnessed)
	})
}

func TestCoalescer_ConfirmFor_WaitsForTheStateOfTheSameTerm(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, others := range []int{2, 4} {
			q := newQuorum(t, others)
			q.committed = 9
			r := readindex.New(q)
			answered := readFor(t.Context(), r, "n2", 7)
			mustWait(t, answered)
			q.lead(8, nil)
			q.applied.Advance(9)
			mustRefuse(t, <-answered)
			if err := <-readFor(t.Context(), r, "n2", 8); err != nil {
				t.Error(err)
			}
			r.Close()
		}
	})
}

// The goroutine of a connection makes such a call, so it must neither block nor cause a round.
func TestCoalescer_ConfirmFor_AfterItsContextHasEnded(t *testing.T) {
	for _, c := range []struct {
		name      string
		others    int
		member    string
		committed uint64
		confirmed bool
	}{
		{"three voters", 2, "n2", 0, true},
		{"five voters", 4, "n2", 0, false},
		{"a learner", 2, "n9", 0, false},
		{"an entry that is not applied", 2, "n2", 9, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			q := newQuorum(t, c.others)
			q.committed = c.committed
			r := readindex.New(q)
			defer r.Close()
			ended, cancel := context.WithCancel(t.Context())
			cancel()
			began := time.Now()
			err := r.ConfirmFor(ended, readindex.Witness{Member: c.member, Term: 7})
			synctest.Wait()
			if (err == nil) != c.confirmed || q.rounds() > 0 || time.Since(began) > 0 {
				t.Errorf("%s: %v after %d rounds and %v", c.name, err, q.rounds(), time.Since(began))
			}
		})
	}
}
