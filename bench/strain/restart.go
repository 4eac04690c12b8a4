package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"time"

	"github.com/quorate/quorate/bench/internal/cluster"
	"github.com/quorate/quorate/bench/internal/fill"
	"github.com/quorate/quorate/bench/internal/report"
	"github.com/quorate/quorate/internal/resp"
)

const (
	// restartValue is the size of a value in bytes.
	restartValue = 1 << 10
	// slowRestart is the time beyond which the report includes the log of the node.
	slowRestart = 3 * time.Second
	// One of restartPart keys is written again before each restart.
	restartPart = 20
	// askMax limits the wait for an answer, askPause is the pause before the next attempt, and
	// giveUp limits a restart.
	askMax   = 2 * time.Second
	askPause = 5 * time.Millisecond
	giveUp   = 2 * time.Minute
)

// noise contains random values, which do not compress.
type noise []byte

func newNoise() noise {
	n := make(noise, 1<<20)
	random := rand.NewChaCha8([32]byte{1})
	_, _ = random.Read(n) // never fails
	return n
}

// value returns the value of a key.
func (n noise) value(number int) []byte {
	at := (number * 7919) % (len(n) - restartValue) // a prime, so that neighbours differ
	return n[at : at+restartValue]
}

// restarts is the state of the restart scenario.
type restarts struct {
	*runner
	cluster *cluster.Cluster
	keys    fill.Load
}

// strainRestart measures restarts of nodes with much state.
func strainRestart(ctx context.Context, l *runner) error {
	c, err := l.quorate(ctx)
	if err != nil {
		return err
	}
	r := &restarts{l, c, fill.Load{Keys: l.keysRestart, KeyFormat: "k:%012d", Value: newNoise().value, KeysPerCall: keysPerCall}}
	began := time.Now()
	if err := r.write(ctx, r.keys); err != nil {
		return err
	}
	l.notef("stored %s values of 1 KiB in %.1f s", report.Count(float64(l.keysRestart)), time.Since(began).Seconds())
	if err := l.showSize(ctx, "state", c); err != nil {
		return err
	}
	if err := r.restartOne(ctx, "after SIGTERM", (*cluster.Node).Stop); err != nil {
		return err
	}
	if err := r.restartOne(ctx, "after SIGKILL", (*cluster.Node).Kill); err != nil {
		return err
	}
	return r.restartAll(ctx)
}

// write stores keys through the leader.
func (r *restarts) write(ctx context.Context, keys fill.Load) error {
	leader, err := r.cluster.Leader(ctx)
	if err != nil {
		return err
	}
	return fill.RESP(ctx, leader.RESP, keys)
}

// rewriteSome writes some of the keys again.
func (r *restarts) rewriteSome(ctx context.Context) error {
	part := r.keys
	part.Keys /= restartPart
	part.First = rand.IntN(r.keys.Keys - part.Keys)
	return r.write(ctx, part)
}

// restartOne stops and starts a follower in each round.
func (r *restarts) restartOne(ctx context.Context, how string, end func(*cluster.Node) error) error {
	var times []float64
	for range r.rounds {
		if err := r.rewriteSome(ctx); err != nil {
			return err
		}
		leader, err := r.cluster.Leader(ctx)
		if err != nil {
			return err
		}
		n := r.cluster.Nodes[0]
		if n == leader {
			n = r.cluster.Nodes[1]
		}
		asked := time.Now()
		if err := end(n); err != nil {
			return err
		}
		ended := time.Since(asked)
		began := time.Now()
		if err := n.Start(); err != nil {
			return err
		}
		if err := r.waitReady(ctx, n); err != nil {
			return err
		}
		times = append(times, time.Since(began).Seconds())
		r.logf("%s: the stop took %.2f s, the start %.2f s", how, ended.Seconds(), time.Since(began).Seconds())
		if time.Since(began) > slowRestart {
			r.noteLog(n, began)
		}
	}
	r.out.show("start "+how, "s", times...)
	return nil
}

// waitReady waits until a node returns the right value of a random key.
func (r *restarts) waitReady(ctx context.Context, n *cluster.Node) error {
	number := rand.IntN(r.keys.Keys)
	return retry(ctx, n, func(ctx context.Context) error {
		answer, err := call(ctx, n.RESP, "GET", fmt.Appendf(nil, r.keys.KeyFormat, number))
		if err == nil && !bytes.Equal([]byte(answer.Text()), r.keys.Value(number)) {
			return errWrongValue
		}
		return err
	})
}

// errWrongValue means that a node returned another value than was stored.
var errWrongValue = errors.New("a stored value is lost")

// restartAll kills all nodes and starts them again, as after a power failure.
func (r *restarts) restartAll(ctx context.Context) error {
	var times []float64
	for range r.rounds {
		if err := r.rewriteSome(ctx); err != nil {
			return err
		}
		for _, n := range r.cluster.Nodes {
			if err := n.Kill(); err != nil {
				return err
			}
		}
		began := time.Now()
		for _, n := range r.cluster.Nodes {
			if err := n.Start(); err != nil {
				return err
			}
		}
		if err := r.waitWritable(ctx); err != nil {
			return err
		}
		times = append(times, time.Since(began).Seconds())
		r.logf("killed all nodes: first write after %.2f s", time.Since(began).Seconds())
		for _, n := range r.cluster.Nodes {
			if err := r.waitReady(ctx, n); err != nil {
				return err
			}
		}
	}
	r.out.show("first write after killing all nodes", "s", times...)
	return nil
}

// waitWritable waits until a node accepts a write.
func (r *restarts) waitWritable(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	done := make(chan error, len(r.cluster.Nodes))
	for _, n := range r.cluster.Nodes {
		go func() {
			done <- retry(ctx, n, func(ctx context.Context) error {
				_, err := call(ctx, n.RESP, "SET", []byte("first"), []byte(value))
				return err
			})
		}()
	}
	var errs []error
	for range r.cluster.Nodes {
		err := <-done
		if err == nil {
			return nil
		}
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}

// noteLog adds the log of a node since began to the report.
func (r *restarts) noteLog(n *cluster.Node, began time.Time) {
	for _, line := range linesSince(n, began) {
		r.notef("log: %s", line)
	}
}

// retry calls f until it succeeds. It fails if the node has exited or after giveUp.
func retry(ctx context.Context, n *cluster.Node, f func(ctx context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, giveUp)
	defer cancel()
	for {
		err := f(ctx)
		if err == nil || errors.Is(err, errWrongValue) {
			return err
		}
		if err := n.Alive(); err != nil {
			return err
		}
		if stop := sleep(ctx, askPause); stop != nil {
			return fmt.Errorf("wait for a node: %w: %w", stop, err)
		}
	}
}

// call makes one call on a new connection. It returns an error if the answer is one.
func call(ctx context.Context, addr, name string, arguments ...[]byte) (resp.Value, error) {
	wire, err := new(net.Dialer).DialContext(ctx, "tcp", addr)
	if err != nil {
		return resp.Value{}, err
	}
	defer wire.Close()
	if err := wire.SetDeadline(time.Now().Add(askMax)); err != nil {
		return resp.Value{}, err
	}
	if _, err := wire.Write(resp.AppendCall(nil, name, arguments...)); err != nil {
		return resp.Value{}, err
	}
	answer, err := resp.NewReplyReader(wire, resp.DefaultReplyLimits()).Read()
	if err == nil && answer.IsError() {
		err = errors.New(answer.Text())
	}
	return answer, err
}
