package client_test

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/client"
)

// reportBytes is too much for a cached reply.
const reportBytes = 2 << 20

var reportRuns = quorate.NewTable[string, int64]("runs")

// report returns a letter for the number of its runs, many times.
type report struct{}

func (report) Apply(tx *quorate.Tx) (string, error) {
	runs, _ := reportRuns.Get(tx, "")
	reportRuns.Put(tx, "", runs+1)
	return strings.Repeat(string(rune('a'+runs)), reportBytes), nil
}

var reports = quorate.Define("reports", reportRuns, quorate.Write[report]("REPORT", ""))

// The first attempt at a command takes effect, and its caller or a follower stops waiting for the reply.
func TestClient_LargeResult_SurvivesARetry(t *testing.T) {
	slowLink := func(a *ailing, host string) {
		a.net.LimitBandwidth(host, reportBytes/3)
		time.AfterFunc(2500*time.Millisecond, func() { a.net.LimitBandwidth(host, 0) })
	}
	for name, c := range map[string]struct {
		nodes    int // the caller uses the last
		embedded bool
		disturb  func(a *ailing)
	}{
		"the reply is late": {nodes: 1, disturb: func(a *ailing) {
			began := time.Now()
			a.net.Delay(hostOf(0), "c", func() time.Duration { return max(3*time.Second-time.Since(began), 0) })
		}},
		"the commit is slow": {nodes: 1, disturb: func(a *ailing) {
			a.syncTimes[0].Store(int64(3 * time.Second))
			time.AfterFunc(time.Second, func() { a.syncTimes[0].Store(0) })
		}},
		"the follower's link is slow": {nodes: 3, disturb: func(a *ailing) { slowLink(a, hostOf(2)) }},
		"the follower's link breaks": {nodes: 3, embedded: true, disturb: func(a *ailing) {
			slowLink(a, hostOf(2))
			time.AfterFunc(time.Second, func() { a.net.Break(hostOf(0), hostOf(2)) })
		}},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				a := &ailing{healed: make(chan struct{})}
				a.releases = startOnDisks(t, a.slowDisk, []*quorate.Service{reports, reports, reports}[:c.nodes]...)
				defer close(a.healed)
				var on quorate.Executor = a.nodes[c.nodes-1]
				if !c.embedded {
					cl, err := client.Open(reports, client.Config{Addrs: []string{address(c.nodes - 1)}, Dial: a.net.Host("c").Dial})
					a.must(err)
					defer mustClose(t, cl)
					on = cl
				}
				expect := func(ctx context.Context, letter string) {
					if got, err := quorate.Do(ctx, on, report{}); got != strings.Repeat(letter, reportBytes) {
						t.Errorf("got %d bytes of %.1q and %v, want %q", len(got), got, err, letter)
					}
				}
				expect(t.Context(), "a")
				c.disturb(a)
				expect(within(t, time.Minute), "b")
				expect(t.Context(), "c")
			})
		})
	}
}
