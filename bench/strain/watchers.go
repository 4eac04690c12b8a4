package main

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net/http"
	"sync"
	"sync/atomic"

	"github.com/quorate/quorate/bench/internal/cluster"
)

const (
	watchers      = 1000
	stuckWatchers = 10
)

// strainWatchers compares writes with and without a thousand watchers.
func strainWatchers(ctx context.Context, l *runner) error {
	c, err := l.quorate(ctx)
	if err != nil {
		return err
	}
	leader, err := c.Leader(ctx)
	if err != nil {
		return err
	}
	for _, row := range []struct {
		name   string
		prefix func(watcher int) string
	}{
		{"of other keys", func(i int) string { return fmt.Sprint("other:", i) }},
		{"of a thousandth of the keys each", func(i int) string { return fmt.Sprintf(keyFormat, i%900+100) }},
		{"of all keys", func(int) string { return "" }},
	} {
		var rates [2][]float64
		var delivered []float64
		err := l.alternate(ctx, func(without int) error {
			var rows atomic.Int64
			if without == 0 {
				stop, err := startWatchers(ctx, c, row.prefix, &rows)
				defer stop()
				if err != nil {
					return err
				}
			}
			result, err := l.bench(ctx, load{proto: "resp", addr: leader.RESP, clients: 256, keys: l.keysFew, warmup: 3 * l.warmup, duration: l.duration})
			if rates[without] = append(rates[without], result.Rate); without == 0 {
				delivered = append(delivered, float64(rows.Load())/(3*l.warmup+l.duration).Seconds())
			}
			return err
		})
		if err != nil {
			return err
		}
		l.out.show("watchers "+row.name+": writes without them", "/s", rates[1]...)
		l.out.show("watchers "+row.name+": with : without", "×", ratios(rates[0], rates[1])...)
		l.out.show("watchers "+row.name+": rows delivered", "/s", delivered...)
	}
	return nil
}

// startWatchers follows the keys with a prefix from the present on, through all nodes, and counts the rows. The
// first watchers ask for all keys, and read nothing.
func startWatchers(ctx context.Context, c *cluster.Cluster, prefix func(int) string, rows *atomic.Int64) (stop func(), err error) {
	ctx, cancel := context.WithCancel(ctx)
	var reading sync.WaitGroup
	stop = func() { cancel(); reading.Wait() }
	present, err := presentRevision(ctx, c.Nodes[0])
	for i := 0; i < watchers && err == nil; i++ {
		var body io.Reader
		if i < stuckWatchers {
			_, err = openWatch(ctx, c.Nodes[i%len(c.Nodes)], fmt.Sprint("after=", present))
		} else if body, err = openWatch(ctx, c.Nodes[i%len(c.Nodes)], fmt.Sprint("after=", present, "&prefix=", prefix(i))); err == nil {
			reading.Go(func() { _, _ = io.Copy(rowCounter{rows}, body) }) // until stop
		}
	}
	return stop, err
}

// openWatch starts a watch over HTTP.
func openWatch(ctx context.Context, node *cluster.Node, query string) (io.Reader, error) {
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+node.HTTP+"/v1/WATCH?"+query, nil)
	if err != nil {
		return nil, err
	}
	response, err := http.DefaultClient.Do(r)
	if err == nil && response.StatusCode != http.StatusOK {
		err = fmt.Errorf("watch %s: %s", query, response.Status)
	}
	if err != nil {
		return nil, err
	}
	return response.Body, nil // which ends with ctx
}

func presentRevision(ctx context.Context, node *cluster.Node) (present uint64, err error) {
	body, err := openWatch(ctx, node, "follow=false&prefix=none")
	if err == nil {
		_, err = fmt.Fscanf(body, `{"revision":%d`, &present)
	}
	return present, err
}

// rowCounter counts the rows that are written to it. It misses one that two writes share.
type rowCounter struct{ rows *atomic.Int64 }

// Write implements io.Writer.
func (r rowCounter) Write(p []byte) (int, error) {
	r.rows.Add(int64(bytes.Count(p, []byte(`{"key"`))))
	return len(p), nil
}
