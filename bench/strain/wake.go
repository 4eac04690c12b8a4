package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/quorate/quorate/bench/internal/cluster"
	"github.com/quorate/quorate/bench/internal/report"
)

const (
	wakeHow = "A client waits on one node, in turn alone and beside others on that node, and another client writes its key through the leader. " +
		"Each round gives the median time from sending the write, and from its reply, until the waiting client has the change. "
	blockedHow    = wakeHow + "The client is in `BLPOP`, and so are the others, each for a key that is never written."
	quietWatchHow = wakeHow + "The client watches over HTTP. The 100 others watch all keys that 32 connections write without a pause, in both turns."

	busyWatchers, busyWriters = 100, 32
	// wakePause is the pause before each write.
	wakePause = 20 * time.Millisecond
)

// wakeUp is one way to wait on a node. What its functions start ends with their context.
type wakeUp struct {
	// crowd starts the other clients.
	crowd func(ctx context.Context, node *cluster.Node) error
	// open returns a function that waits for the next change.
	open func(ctx context.Context, node *cluster.Node) (await func() error, err error)
	// write is the command that makes a change.
	write string
}

// strainBlocked measures how soon a blocked client is served beside idle ones.
func strainBlocked(ctx context.Context, l *runner) error {
	c, leader, err := l.quorateUnder(ctx, cluster.Conditions{})
	if err != nil {
		return err
	}
	return l.compareWakeUps(ctx, c, leader, wakeUp{
		write: "RPUSH quiet job",
		crowd: func(ctx context.Context, node *cluster.Node) error { return blockClients(ctx, node, l.blocked) },
		open: func(ctx context.Context, node *cluster.Node) (func() error, error) {
			worker, err := dialInline(ctx, node)
			return func() error { return worker.do("BLPOP quiet 0") }, err
		},
	})
}

func blockClients(ctx context.Context, node *cluster.Node, count int) error {
	for i := range count {
		conn, err := dialInline(ctx, node)
		if err == nil {
			err = conn.do("PING") // the node may refuse the connection
		}
		if err == nil {
			_, err = fmt.Fprintf(conn, "BLPOP idle:%d 0\r\n", i)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// strainQuietWatch measures how soon the watcher of a quiet key is served beside busy ones.
func strainQuietWatch(ctx context.Context, l *runner) error {
	c, leader, err := l.quorateUnder(ctx, cluster.Conditions{})
	if err != nil {
		return err
	}
	writing, stop := context.WithCancel(ctx)
	var writers errgroup.Group
	for i := range busyWriters {
		writers.Go(func() error {
			conn, err := dialInline(writing, leader)
			for err == nil {
				err = conn.do(fmt.Sprint("INCR busy:", i))
			}
			if writing.Err() != nil {
				return nil
			}
			return err
		})
	}
	err = l.compareWakeUps(ctx, c, leader, wakeUp{write: "INCR quiet", crowd: startBusyWatchers, open: watchQuietKey})
	stop()
	return errors.Join(err, writers.Wait())
}

func startBusyWatchers(ctx context.Context, node *cluster.Node) error {
	present, err := presentRevision(ctx, node)
	if err != nil {
		return err
	}
	for range busyWatchers {
		body, err := openWatch(ctx, node, fmt.Sprint("prefix=busy&after=", present))
		if err != nil {
			return err
		}
		go func() { _, _ = io.Copy(io.Discard, body) }() // until ctx ends
	}
	return nil
}

func watchQuietKey(ctx context.Context, node *cluster.Node) (await func() error, err error) {
	present, err := presentRevision(ctx, node)
	if err != nil {
		return nil, err
	}
	body, err := openWatch(ctx, node, fmt.Sprint("prefix=quiet&after=", present))
	lines := bufio.NewReader(body)
	return func() error {
		for {
			if line, err := lines.ReadString('\n'); err != nil || strings.Contains(line, `"quiet"`) {
				return err
			}
		}
	}, err
}

// compareWakeUps measures on the leader and on a follower.
func (l *runner) compareWakeUps(ctx context.Context, c *cluster.Cluster, leader *cluster.Node, w wakeUp) error {
	for i, node := range []*cluster.Node{leader, c.Others(leader)[0]} {
		place := [...]string{"on the leader", "on a follower"}[i]
		var sinceSent, sinceReply [2][]float64
		for round := range l.rounds {
			for _, crowded := range []int{round % 2, 1 - round%2} {
				sent, replied, err := l.timeWakeUps(ctx, leader, node, w, crowded == 1)
				if err != nil {
					return err
				}
				sinceSent[crowded] = append(sinceSent[crowded], report.Median(sent))
				sinceReply[crowded] = append(sinceReply[crowded], report.Median(replied))
			}
		}
		for crowded, name := range []string{", alone", ", beside the others"} {
			l.out.show(place+name+": after the write is sent", "ms", sinceSent[crowded]...)
			l.out.show(place+name+": after its reply", "ms", sinceReply[crowded]...)
		}
		l.out.show(place+": after the write is sent, beside the others : alone", "×", ratios(sinceSent[1], sinceSent[0])...)
	}
	return nil
}

// timeWakeUps runs one turn, and returns its times in milliseconds.
func (l *runner) timeWakeUps(ctx context.Context, leader, node *cluster.Node, w wakeUp, crowded bool) (sinceSent, sinceReply []float64, err error) {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Minute)
	defer cancel()
	if crowded {
		if err := w.crowd(ctx, node); err != nil {
			return nil, nil, err
		}
	}
	await, openErr := w.open(ctx, node)
	writer, dialErr := dialInline(ctx, leader)
	if err := errors.Join(openErr, dialErr, sleep(ctx, l.warmup)); err != nil {
		return nil, nil, err
	}
	for began := time.Now(); time.Since(began) < l.duration/4; {
		var woken time.Time
		done := make(chan error, 1)
		go func() {
			err := await()
			woken = time.Now()
			done <- err
		}()
		time.Sleep(wakePause)
		sent := time.Now()
		if err := writer.do(w.write); err != nil {
			return nil, nil, err
		}
		replied := time.Now()
		if err := <-done; err != nil {
			return nil, nil, err
		}
		sinceSent = append(sinceSent, woken.Sub(sent).Seconds()*1000)
		sinceReply = append(sinceReply, max(woken.Sub(replied), 0).Seconds()*1000)
	}
	return sinceSent, sinceReply, nil
}
