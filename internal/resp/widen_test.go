package resp_test

import (
	"fmt"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate/internal/base/share"
	"github.com/quorate/quorate/internal/resp"
)

// A pipeline of 2 MiB takes few reads if each is answered slowly, as long as memory is plentiful.
func TestReader_Read_WidensWhileAnswersAreSlow(t *testing.T) {
	const calls = 256
	var pipeline strings.Builder
	value := func(i int) string { return strings.Repeat(string(rune('a'+i%26)), 8<<10) }
	for i := range calls {
		fmt.Fprintf(&pipeline, "*2\r\n$4\r\nECHO\r\n$%d\r\n%s\r\n", len(value(i)), value(i))
	}
	for _, c := range []struct {
		answer      time.Duration
		memory      int64
		least, most int // reads
	}{
		{time.Millisecond, 512 << 20, 64, 90},
		{80 * time.Millisecond, 512 << 20, 3, 6},
		{80 * time.Millisecond, 1 << 20, 64, 90},
	} {
		synctest.Test(t, func(t *testing.T) {
			limits := resp.LimitsAfter(nil)
			limits.Memory = share.NewPool(c.memory).Account("ann")
			r := resp.NewReader(strings.NewReader(pipeline.String()), limits)
			reads, next := 0, 0
			for got, err := r.Read(); err != io.EOF; got, err = r.Read() {
				if err != nil {
					t.Fatal(err)
				}
				for _, call := range got {
					if string(call[1]) != value(next) {
						t.Fatalf("call %d is %.20q", next, call[1])
					}
					next++
				}
				reads++
				time.Sleep(c.answer)
			}
			if next != calls || reads < c.least || reads > c.most {
				t.Errorf("%+v: %d calls in %d reads", c, next, reads)
			}
			r.Shrink()
			if held := limits.Memory.Held(); held != 0 {
				t.Errorf("%+v: an idle reader holds %d bytes", c, held)
			}
		})
	}
}
