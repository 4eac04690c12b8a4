package share_test

import (
	"fmt"
	"testing"

	"github.com/quorate/quorate/internal/base/share"
)

// take takes single units until the caller is refused.
func take(p *share.Pool, caller string) (n int64) {
	for p.Take(caller, 1) {
		n++
	}
	return n
}

func TestPool_GreedyCallersLeaveSomeForOthers(t *testing.T) {
	p := share.NewPool(1000)
	greedy := take(p, "greedy")
	if greedy < 740 || greedy > 760 {
		t.Errorf("one caller alone gets %d of 1000", greedy)
	}
	if second := take(p, "second"); second < 180 || second > 200 {
		t.Errorf("the next one gets %d", second)
	}
	for i := range 3 {
		if !p.Take(fmt.Sprint(i), 1) {
			t.Errorf("caller %d gets nothing", i)
		}
	}
	if p.Take("greedy", 1) {
		t.Error("the first one gets more")
	}
	p.Return("greedy", greedy)
	if again := take(p, "greedy"); again < 500 {
		t.Errorf("after it has returned everything it gets %d", again)
	}
}

func TestPool_Limit(t *testing.T) {
	p := share.NewPool(10)
	if p.Take("a", 11) || p.Take("a", 10) {
		t.Error("one caller got everything at once")
	}
	total := int64(0)
	for i := range 100 {
		total += take(p, fmt.Sprint(i))
	}
	if total != 10 {
		t.Errorf("%d units of 10 were given away", total)
	}
}
