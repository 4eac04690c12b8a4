// Package delay makes one machine behave like distant ones with slow disks. It delays the bytes
// between nodes and the syncs of their processes from outside, so every system gets the same delays.
package delay

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"time"
)

const (
	// pieceBytesMax is the size of one read.
	pieceBytesMax = 256 << 10
	// piecesMax bounds the reads that are on their way in one direction. A full link would limit
	// the throughput: at 20 ms, this allows 200,000 reads a second.
	piecesMax = 4096
)

// Link is a proxy on loopback that delays each byte by half a round trip, in both directions. It
// loses nothing and does not limit the bandwidth.
type Link struct {
	listener net.Listener
	stop     context.CancelFunc
	running  sync.WaitGroup
}

// Listen returns a link that forwards connections from one address to another.
func Listen(from, to string, roundTrip time.Duration) (*Link, error) {
	listener, err := net.Listen("tcp", from)
	if err != nil {
		return nil, fmt.Errorf("listen for the link to %s: %w", to, err)
	}
	ctx, stop := context.WithCancel(context.Background())
	l := &Link{listener: listener, stop: stop}
	l.running.Go(func() {
		for {
			near, err := listener.Accept()
			if err != nil {
				return
			}
			l.running.Go(func() { forward(ctx, near, to, roundTrip/2) })
		}
	})
	return l, nil
}

// Addr returns the address on which the link listens.
func (l *Link) Addr() string { return l.listener.Addr().String() }

// Close closes the link and its connections.
func (l *Link) Close() error {
	l.stop()
	err := l.listener.Close()
	l.running.Wait()
	return err
}

// forward connects near to an address, until one side closes or ctx ends.
func forward(ctx context.Context, near net.Conn, to string, oneWay time.Duration) {
	defer near.Close()
	far, err := new(net.Dialer).DialContext(ctx, "tcp", to)
	if err != nil {
		return // the node does not listen yet, and its peer will dial again
	}
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	context.AfterFunc(ctx, func() { _ = errors.Join(near.Close(), far.Close()) })
	var directions sync.WaitGroup
	for _, ends := range [][2]net.Conn{{near, far}, {far, near}} {
		directions.Go(func() {
			defer stop()
			clock, err := newAlarm()
			if err != nil {
				return
			}
			defer clock.close()
			carry(ends[0], ends[1], oneWay, clock.sleep)
		})
	}
	directions.Wait()
}

// piece contains the bytes of one read.
type piece struct {
	data []byte
	due  time.Time
}

// carry writes what it reads after oneWay, until from ends. It keeps reading meanwhile, so the
// delays of pieces overlap. If a write fails, it closes from.
func carry(from io.ReadCloser, to io.Writer, oneWay time.Duration, sleep func(time.Duration)) {
	pieces := make(chan piece, piecesMax)
	go func() {
		defer close(pieces)
		buffer := make([]byte, pieceBytesMax)
		for {
			n, err := from.Read(buffer)
			if n > 0 {
				pieces <- piece{due: time.Now().Add(oneWay), data: bytes.Clone(buffer[:n])}
			}
			if err != nil {
				return
			}
		}
	}()
	for p := range pieces {
		sleep(time.Until(p.due))
		_, err := to.Write(p.data)
		if err != nil {
			_ = from.Close() // ends the reads, and then this loop
		}
	}
}
