package readindex_test

import (
	"context"
	"errors"
	"maps"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate/internal/replication/readindex"
)

const trip = 100 * time.Microsecond

// timedRead returns how long a read takes, which must succeed.
func timedRead(t *testing.T, r *readindex.Coalescer) time.Duration {
	t.Helper()
	began := time.Now()
	if err := r.Confirm(t.Context()); err != nil {
		t.Fatal(err)
	}
	return time.Since(began)
}

// answerAfter waits as a voter does that confirms after a time.
func answerAfter(ctx context.Context, delay time.Duration) error {
	select {
	case <-time.After(delay):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func TestCoalescer_Confirm_AsksTheFastestMajority(t *testing.T) {
	for _, c := range []struct {
		name string
		trip time.Duration
		// slow is how often each of the slower voters is asked in 60 rounds.
		slow int
	}{{"near", trip, 2}, {"distant", 10 * time.Millisecond, 60}} {
		synctest.Test(t, func(t *testing.T) {
			q := newQuorum(t, 4)
			q.answer = func(ctx context.Context, voter string, _ int) error {
				if voter == "n3" || voter == "n5" {
					return answerAfter(ctx, c.trip)
				}
				return answerAfter(ctx, 2*c.trip)
			}
			r := readindex.New(q)
			defer r.Close()
			for range 60 {
				if took := timedRead(t, r); took != c.trip {
					t.Fatalf("%s: a read took %v", c.name, took)
				}
			}
			// The round that ends with a shortlist may ask the others too.
			if asked := q.asked; asked["n3"] != 60 || asked["n5"] != 60 || asked["n2"] < c.slow || asked["n2"] > 2*c.slow {
				t.Errorf("%s: the voters were asked so often: %v", c.name, asked)
			}
		})
	}
}

func TestCoalescer_Confirm_ReplacesAVoterOfTheShortlist(t *testing.T) {
	for _, c := range []struct {
		name    string
		fault   func(ctx context.Context) error
		removed bool
		want    time.Duration
	}{
		{name: "it refuses", fault: func(context.Context) error { return errors.New("a later term") }, want: 2 * trip},
		{name: "it is silent", fault: func(ctx context.Context) error { return answerAfter(ctx, time.Hour) }, want: 3*time.Millisecond + trip},
		{name: "it is no voter any more", fault: func(context.Context) error { return nil }, removed: true, want: 2 * trip},
	} {
		synctest.Test(t, func(t *testing.T) {
			q := newQuorum(t, 2)
			q.answer = func(ctx context.Context, voter string, n int) error {
				switch {
				case voter != "n2":
					return answerAfter(ctx, 2*trip)
				case n == 1:
					return answerAfter(ctx, trip)
				}
				return c.fault(ctx)
			}
			r := readindex.New(q)
			defer r.Close()
			timedRead(t, r)
			if c.removed {
				q.voters = []string{"n3", "n4"}
			}
			if took := timedRead(t, r); took != c.want {
				t.Errorf("%s: the read took %v, want %v", c.name, took, c.want)
			}
			for range 60 {
				if took := timedRead(t, r); took != 2*trip {
					t.Fatalf("%s: a later read took %v", c.name, took)
				}
			}
		})
	}
}

// The voter of the shortlist answers after the others were asked. It must not be asked again, and so count twice.
func TestCoalescer_Confirm_AsksEachVoterOnceInARound(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := newQuorum(t, 4)
		q.answer = func(ctx context.Context, voter string, n int) error {
			if voter == "n2" || voter == "n3" && n == 1 {
				return answerAfter(ctx, trip)
			}
			return errors.New("a later term")
		}
		r := readindex.New(q)
		defer r.Close()
		timedRead(t, r)
		mustRefuse(t, r.Confirm(t.Context()))
		if want := map[string]int{"n2": 2, "n3": 2, "n4": 2, "n5": 2}; !maps.Equal(q.asked, want) {
			t.Errorf("the voters were asked so often: %v", q.asked)
		}
	})
}
