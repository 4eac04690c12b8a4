package e2e

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/quorate/quorate/internal/test/testkit"
)

// electionTimeout is so long that a failover which waits for it cannot be mistaken for a busy machine.
// Without waiting for it, a failover takes a few hundredths of a second.
const electionTimeout = 10 * time.Second

// TestWrites_LeaderKilled_GoOnAtOnce kills the leader while each other node gets writes, with and
// without ids. All succeed, also those in flight, and take effect once.
func TestWrites_LeaderKilled_GoOnAtOnce(t *testing.T) {
	c := startCluster(t, "--election-timeout", electionTimeout.String(), "--call-timeout", testkit.Timeout.String())
	var gaps []time.Duration
	acknowledged := 0
	for round := range count(5, 20) {
		leader := c.leader()
		var writers []*writer
		var running sync.WaitGroup
		for i := range c.nodes {
			if i != leader {
				for _, id := range []string{"", fmt.Sprint(round, "-", i)} {
					w := &writer{url: "http://" + c.http[i] + "/inc", id: id, stop: make(chan struct{})}
					writers = append(writers, w)
					running.Go(w.run)
				}
			}
		}
		time.Sleep(200 * time.Millisecond)
		killed := time.Now()
		c.nodes[leader].MustKill()
		for _, w := range writers {
			before := w.calls.Load()
			testkit.WaitFor(t, "calls after the kill", func() error {
				if w.calls.Load() < before+10 {
					return errors.New("a call is still waiting")
				}
				return nil
			})
		}
		for _, w := range writers {
			close(w.stop)
		}
		running.Wait()
		for _, w := range writers {
			for _, err := range w.failed {
				t.Errorf("round %d, id %q: %v", round, w.id, err)
			}
			gaps = append(gaps, w.gap(killed))
			acknowledged += len(w.acks)
		}
		c.nodes[leader].MustStart()
		c.waitReady(leader)
	}

	slices.Sort(gaps)
	t.Logf("without acknowledged writes after a kill: median %v, longest %v", gaps[len(gaps)/2], gaps[len(gaps)-1])
	if median := gaps[len(gaps)/2]; median > electionTimeout/2 {
		t.Errorf("writes stopped for %v in the median, with an election timeout of %v", median, electionTimeout)
	}
	body, err := post("http://"+c.http[0]+"/get", "", `{"key":"k"}`)
	var counter struct{ Value int }
	if err == nil {
		err = json.Unmarshal([]byte(body), &counter)
	}
	if err != nil || counter.Value != acknowledged {
		t.Errorf("the counter is %d (%v) after %d acknowledged increments", counter.Value, err, acknowledged)
	}
}

// writer increments a counter, one call after the other.
type writer struct {
	url string
	// id is the beginning of the ids of its calls; "" for none.
	id   string
	stop chan struct{}
	// calls counts the calls that have ended.
	calls atomic.Int64
	// acks is when calls were acknowledged, failed has the errors of the others.
	acks   []time.Time
	failed []error
}

func (w *writer) run() {
	for n := 0; ; n++ {
		select {
		case <-w.stop:
			return
		default:
		}
		id := w.id
		if id != "" {
			id = fmt.Sprint(id, "-", n)
		}
		if _, err := post(w.url, id, `{"key":"k"}`); err == nil {
			w.acks = append(w.acks, time.Now())
		} else {
			w.failed = append(w.failed, err)
		}
		w.calls.Add(1)
	}
}

// gap returns the longest time between two acknowledgements after a moment.
func (w *writer) gap(from time.Time) (longest time.Duration) {
	for _, at := range w.acks {
		if at.After(from) {
			longest = max(longest, at.Sub(from))
			from = at
		}
	}
	if longest == 0 {
		return time.Since(from)
	}
	return longest
}

// post makes a call over HTTP. The error has the whole answer.
func post(url, id, body string) (string, error) {
	request, err := http.NewRequest(http.MethodPost, url, strings.NewReader(body))
	if err != nil {
		return "", err
	}
	if id != "" {
		request.Header.Set("Idempotency-Key", id)
	}
	answer, err := http.DefaultClient.Do(request)
	if err != nil {
		return "", err
	}
	defer answer.Body.Close()
	text, err := io.ReadAll(answer.Body)
	if err == nil && answer.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s: %s", answer.Status, text)
	}
	return string(text), err
}
