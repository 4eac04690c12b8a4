//go:build !race

// With the race detector on, sync.Pool drops some items on purpose.

package redis_test

import (
	"bytes"
	"testing"
)

// The allocations for a packet of plain commands do not depend on their number: three for the
// result of the reader, one for the calls, and one for their context.
// An increment needs another one for its arguments.
func TestTable_AllocsPerPacket(t *testing.T) {
	const packets = 200
	for _, u := range usual {
		for _, pipeline := range []int{1, 64} {
			c := mustConnect(t, u.value)
			packet := bytes.Repeat(packetOf(u.name, u.args...), pipeline)
			answers := make([]byte, pipeline*len(u.answer))
			got := testing.AllocsPerRun(packets, func() { mustExchange(t, c, packet, answers) })
			want := 5.0
			if u.name == "INCR" {
				want += float64(pipeline)
			}
			if got > want+1 { // one for what happens once in a while, such as a context
				t.Errorf("%d of %s allocate %v times, want %v", pipeline, u.name, got, want)
			}
			if want := bytes.Repeat([]byte(u.answer), pipeline); !bytes.Equal(answers, want) {
				t.Errorf("%s is answered %q", u.name, answers)
			}
		}
	}
}
