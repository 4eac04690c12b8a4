package main

import (
	"bufio"
	"context"
	"crypto/rand"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/quorate/quorate/bench/internal/cluster"
	"github.com/quorate/quorate/internal/resp"
)

const (
	// politePause is the time between two calls of the polite client, and greedyPause that after a call of a
	// greedy one was refused.
	politePause = time.Millisecond
	greedyPause = 10 * time.Millisecond
)

// Clients are told apart by their addresses. Linux has all of 127/8 on loopback.
var politeIP, greedyIP = net.IPv4(127, 0, 0, 2), net.IPv4(127, 0, 0, 3)

// greed is one way to take all of something that clients share.
type greed struct {
	name        string
	connections int
	http        bool
	// request returns what a connection sends. With repeat, it reads the reply and goes on.
	request func() []byte
	repeat  bool
}

func request(name string, args ...string) []byte {
	var list [][]byte
	for _, arg := range args {
		list = append(list, []byte(arg))
	}
	return resp.AppendCall(nil, name, list...)
}

func allGreeds() []greed {
	return []greed{
		{name: "nothing"},
		{name: "9,000 idle connections", connections: 9000, request: func() []byte { return request("PING") }},
		{name: "2,000 half-sent bodies", connections: 2000, http: true, request: func() []byte {
			return []byte("POST /put HTTP/1.1\r\nHost: localhost\r\nContent-Length: 1000000\r\n\r\n{")
		}},
		{name: "200 connections with 50 MB unread", connections: 200, request: func() []byte { return slices.Repeat(request("GET", "large"), 50) }},
		{name: "new ids on 8 connections", connections: 8, repeat: true, request: func() []byte { return request("ONCE", rand.Text(), "INCR", "greedy") }},
		{name: "endless scripts on 2 connections", connections: 2, repeat: true, request: func() []byte { return request("EVAL", "while true do end", "0") }},
	}
}

// strainGreedy measures the writes of one client beside another one that takes all it can of something.
func strainGreedy(ctx context.Context, l *runner) error {
	c, err := l.quorate(ctx)
	if err != nil {
		return err
	}
	leader, err := c.Leader(ctx)
	if err != nil {
		return err
	}
	set, end, err := redisCall(ctx, leader.RESP, []string{"SET", "large", strings.Repeat("x", 1e6)})
	if err != nil {
		return err
	}
	defer end()
	if err := set(ctx); err != nil {
		return err
	}
	for _, g := range allGreeds() {
		var p99, longest [2][]float64
		err := l.alternate(ctx, func(alone int) error {
			if alone == 0 {
				defer g.start(leader)()
			}
			times, err := l.polite(leader.RESP)
			if err == nil {
				p99[alone], longest[alone] = append(p99[alone], times[len(times)*99/100]), append(longest[alone], times[len(times)-1])
			}
			return err
		})
		if err != nil {
			return fmt.Errorf("beside %s: %w", g.name, err)
		}
		l.out.show(g.name+": p99 alone", "ms", p99[1]...)
		l.out.show(g.name+": p99 beside : alone", "×", ratios(p99[0], p99[1])...)
		l.out.show(g.name+": longest call beside", "ms", longest[0]...)
	}
	return nil
}

func dialFrom(ip net.IP, addr string) (net.Conn, error) {
	return (&net.Dialer{LocalAddr: &net.TCPAddr{IP: ip}, Timeout: time.Second}).Dial("tcp", addr)
}

// start lets the greedy client begin. It ignores all errors: it may be refused.
func (g greed) start(node *cluster.Node) (stop func()) {
	addr := node.RESP
	if g.http {
		addr = node.HTTP
	}
	var conns []net.Conn
	var running sync.WaitGroup
	for range g.connections {
		conn, err := dialFrom(greedyIP, addr)
		if err != nil {
			continue
		}
		conns = append(conns, conn)
		if _, err := conn.Write(g.request()); err != nil || !g.repeat {
			continue
		}
		running.Go(func() {
			for replies := bufio.NewScanner(conn); replies.Scan(); {
				if strings.HasPrefix(replies.Text(), "-") {
					time.Sleep(greedyPause)
				}
				_, _ = conn.Write(g.request())
			}
		})
	}
	return func() {
		for _, conn := range conns {
			_ = conn.(*net.TCPConn).SetLinger(0) // or the ports would be in use for a minute
			_ = conn.Close()
		}
		running.Wait()
	}
}

// polite makes one write with an id after the other. It returns their times in milliseconds, sorted, or the
// first error.
func (l *runner) polite(addr string) (times []float64, err error) {
	conn, err := dialFrom(politeIP, addr)
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	replies := bufio.NewReader(conn)
	for began := time.Now(); time.Since(began) < l.warmup+l.duration || len(times) == 0; time.Sleep(politePause) {
		sent := time.Now()
		if _, err := conn.Write(request("ONCE", rand.Text(), "INCR", "polite")); err != nil {
			return nil, err
		}
		if reply, err := replies.ReadString('\n'); !strings.HasPrefix(reply, ":") {
			return nil, fmt.Errorf("a polite call got %q (%v)", reply, err)
		}
		if time.Since(began) >= l.warmup {
			times = append(times, time.Since(sent).Seconds()*1000)
		}
	}
	slices.Sort(times)
	return times, nil
}
