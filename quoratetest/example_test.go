package quoratetest_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/quoratetest"
)

// Take hands out the next ticket of a queue.
type Take struct{ Queue string }

var next = quorate.NewCounters[string]("next")

// Apply implements quorate.Command.
func (c Take) Apply(tx *quorate.Tx) (int64, error) { return next.Add(tx, c.Queue, 1), nil }

// Last returns the last ticket that a queue handed out, or 0 if there is none.
type Last struct{ Queue string }

// Read implements quorate.Query.
func (q Last) Read(view *quorate.View) (int64, error) {
	ticket, _ := next.Get(view, q.Queue)
	return ticket, nil
}

// Tickets is the service that the examples test.
var Tickets = quorate.Define("tickets", next, quorate.Write[Take]("TAKE", ""), quorate.Read[Last]("LAST", ""))

// example runs a test, as go test would, and prints its failures.
func example(test func(t testing.TB)) {
	for _, found := range quoratetest.Fails(test) {
		fmt.Println(found)
	}
}

// Test a single command on an empty state.
func ExampleNewTx() {
	example(func(t testing.TB) { // func TestTake(t *testing.T)
		tx := quoratetest.NewTx(t, Tickets)
		Take{Queue: "visa"}.Apply(tx)
		ticket, err := Take{Queue: "visa"}.Apply(tx)
		fmt.Println(ticket, err)
		fmt.Println(Last{Queue: "visa"}.Read(&tx.View))
	})
	// Output:
	// 2 <nil>
	// 2 <nil>
}

// Test a service without a cluster.
func ExampleNewLocal() {
	example(func(t testing.TB) { // func TestTickets(t *testing.T)
		on := quoratetest.NewLocal(t, Tickets)
		ctx := context.Background()
		for range 2 { // the second is a retry
			ticket, err := quorate.Do(ctx, on, Take{Queue: "visa"}, quorate.Once("a7f3"))
			fmt.Println(ticket, err)
		}
	})
	// Output:
	// 1 <nil>
	// 1 <nil>
}

// The clock of a Local moves only when the test advances it.
func ExampleLocal_Advance() {
	example(func(t testing.TB) {
		on := quoratetest.NewLocal(t, Tickets)
		began := on.Now()
		on.Advance(time.Hour)
		fmt.Println(on.Now().Sub(began))
	})
	// Output: 1h0m0s
}

// View shows what commands have written.
func ExampleLocal_View() {
	example(func(t testing.TB) {
		on := quoratetest.NewLocal(t, Tickets)
		quorate.Do(context.Background(), on, Take{Queue: "visa"})
		on.View(context.Background(), func(view *quorate.View) error {
			for queue, ticket := range next.Range(view) {
				fmt.Println(queue, ticket)
			}
			return nil
		})
	})
	// Output: visa 1
}

// A leader loses power, another node takes over, and the old leader comes back.
func ExampleNewCluster() {
	example(func(t testing.TB) { // func TestLeaderDies(t *testing.T)
		c := quoratetest.NewCluster(t, Tickets, 3)
		ctx := t.Context()
		quorate.Do(ctx, c, Take{Queue: "visa"})

		old := c.Leader()
		c.Kill(old)
		ticket, err := quorate.Do(ctx, c.Leader(), Take{Queue: "visa"})
		fmt.Println(ticket, err)

		c.Start(old)
		c.WaitConverged()
		fmt.Println(quorate.Ask(ctx, old, Last{Queue: "visa"}))
	})
	// Output:
	// 2 <nil>
	// 2 <nil>
}

// A leader that is cut off is replaced, and does not return stale data.
func ExampleCluster_Cut() {
	example(func(t testing.TB) {
		c := quoratetest.NewCluster(t, Tickets, 3)
		old := c.Leader()
		c.Cut(old)
		quorate.Do(t.Context(), c.Leader(), Take{Queue: "visa"})

		ctx, cancel := context.WithTimeout(t.Context(), 500*time.Millisecond)
		defer cancel()
		_, err := quorate.Ask(ctx, old, Last{Queue: "visa"})
		fmt.Println(quorate.CodeOf(err))

		c.Heal()
		fmt.Println(quorate.Ask(t.Context(), old, Last{Queue: "visa"}))
	})
	// Output:
	// unavailable
	// 1 <nil>
}

// A call to a paused node waits until the node is resumed.
func ExampleCluster_Pause() {
	example(func(t testing.TB) {
		c := quoratetest.NewCluster(t, Tickets, 3)
		slow := c.Follower()
		c.Pause(slow)
		time.AfterFunc(50*time.Millisecond, func() { c.Resume(slow) })
		ticket, err := quorate.Do(t.Context(), slow, Take{Queue: "visa"})
		fmt.Println(ticket, err)
	})
	// Output: 1 <nil>
}

// Nodes are stopped and started again one by one, as for an upgrade.
func ExampleCluster_Stop() {
	example(func(t testing.TB) {
		c := quoratetest.NewCluster(t, Tickets, 3)
		for _, n := range c.All() {
			c.Stop(n)
			ticket, err := quorate.Do(t.Context(), c, Take{Queue: "visa"})
			fmt.Println(ticket, err)
			c.Start(n)
			c.WaitConverged()
		}
	})
	// Output:
	// 1 <nil>
	// 2 <nil>
	// 3 <nil>
}

// Random calls under random faults must agree with a model. Here, each queue is an independent counter.
func ExampleCheckLinearizable() {
	model := quoratetest.Model[int64]{
		Step: func(last int64, call any, got quoratetest.Answer) (int64, bool) {
			switch call.(type) {
			case Take:
				return last + 1, got.Is(last + 1)
			}
			return last, got.Is(last)
		},
		Part: func(call any) string {
			switch c := call.(type) {
			case Take:
				return c.Queue
			case Last:
				return c.Queue
			}
			return ""
		},
	}
	generator := func(r *rand.Rand) any {
		queue := []string{"visa", "permit"}[r.IntN(2)]
		if r.IntN(2) == 0 {
			return Last{Queue: queue}
		}
		return Take{Queue: queue}
	}
	example(func(t testing.TB) { // func TestTicketsAreLinearizable(t *testing.T)
		quoratetest.CheckLinearizable(t, Tickets, model, generator, quoratetest.For(time.Second))
	})
	// Output:
}
