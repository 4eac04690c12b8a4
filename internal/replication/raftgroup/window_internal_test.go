package raftgroup

import (
	"testing"
	"time"
)

func TestFitWindow(t *testing.T) {
	const ms = time.Millisecond
	link := func(sync time.Duration, trips ...time.Duration) (l linkTimes) {
		l.syncs.add(sync)
		for _, trip := range trips {
			l.trips.add(trip)
		}
		return l
	}
	near, far := link(ms/10, ms/5), link(ms/10, 40*ms)
	for name, c := range map[string]struct {
		followers    []linkTimes
		needed, want int
	}{
		"alone":                       {nil, 0, 1},
		"no majority answers":         {[]linkTimes{far}, 2, 1},
		"a LAN":                       {[]linkTimes{near, near}, 1, 1},
		"a near majority":             {[]linkTimes{far, near}, 1, 1},
		"a distant majority":          {[]linkTimes{far, near, far, far}, 2, 12},
		"zones":                       {[]linkTimes{link(ms/2, 3*ms)}, 1, 3},
		"a few syncs a round trip":    {[]linkTimes{link(10*ms, 40*ms)}, 1, 5},
		"syncs of large entries":      {[]linkTimes{link(15*ms, 10*ms)}, 1, 2},
		"slow syncs":                  {[]linkTimes{link(30*ms, 5*ms)}, 1, 1},
		"busy processors":             {[]linkTimes{link(0, ms/5, 9*ms, 4*ms, 12*ms, 5*ms)}, 1, 1},
		"a link that became slow":     {[]linkTimes{link(0, ms/5, 41*ms, 40*ms, 42*ms, 40*ms)}, 1, 12},
		"a link that has become fast": {[]linkTimes{link(0, 40*ms, 40*ms, ms/5)}, 1, 1},
	} {
		if got, _ := fitWindow(c.followers, c.needed); got != c.want {
			t.Errorf("%s: the window is %d, want %d", name, got, c.want)
		}
	}
}
