package statemachine_test

import (
	"fmt"
	"testing"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/state/statemachine"
)

var tickets = quorate.NewCounters[string]("tickets")

type takeTicket struct{ Queue string }

func (t takeTicket) Apply(tx *quorate.Tx) (int64, error) { return tickets.Add(tx, t.Queue, 1), nil }

type lastTicket takeTicket

func (l lastTicket) Read(view *quorate.View) (int64, error) {
	n, _ := tickets.Get(view, l.Queue)
	return n, nil
}

// BenchmarkUserCode runs the smallest command and query of a user, for which the guard costs the most.
func BenchmarkUserCode(b *testing.B) {
	service := quorate.Define("tickets", tickets, quorate.Write[takeTicket]("TAKE", ""), quorate.Read[lastTicket]("LAST", ""))
	for _, name := range []string{"TAKE", "LAST"} {
		for _, n := range []int{1, callsEach} {
			b.Run(fmt.Sprintf("%s/%d", name, n), func(b *testing.B) {
				l := newBenchLeaderOf(b, service, statemachine.DefaultLimits)
				batches := benchCalls(n, func(i int) quorate.Call { return bridge.Wire{Name: name, Args: [][]byte{benchKey(i)}}.Call() })
				b.ReportAllocs()
				for i := 0; b.Loop(); i++ {
					if calls := batches[i%len(batches)]; name == "TAKE" {
						l.apply(b, calls)
					} else if err := l.Read(calls, 0)[0].Err; err != nil {
						b.Fatal(err)
					}
				}
				b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N*n), "ns/call")
			})
		}
	}
}
