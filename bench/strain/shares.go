package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/quorate/quorate/bench/internal/cluster"
	"github.com/quorate/quorate/bench/internal/fill"
	"github.com/quorate/quorate/bench/internal/loop"
	"github.com/quorate/quorate/bench/internal/redisbench"
	"github.com/quorate/quorate/internal/resp"
)

const (
	// sharesKeys is the number of keys, and sharesElements that of the elements in each collection.
	sharesKeys     = 100_000
	sharesElements = 10_000
	// greedyClients is the number of connections without a pause.
	greedyClients = 50
)

// rivals are clients that use the same node.
type rivals struct {
	// polite is the call of a client that makes one at a time, to a number.
	polite string
	// greedy is the call of many clients, and pipeline how many of them each sends at once.
	greedy   string
	command  []string
	pipeline int
}

func allRivals() []rivals {
	keys := slices.Repeat([]string{"k:__rand_int__"}, 1000)
	return []rivals{
		{"GET", "MGET of 1,000 keys", append([]string{"MGET"}, keys...), 1},
		{"GET", "pipelines of 100 GETs", []string{"GET", "k:__rand_int__"}, 100},
		{"GET", "HGETALL of 10,000 fields", []string{"HGETALL", "hash"}, 1},
		{"GET", "LRANGE of 10,000 elements", []string{"LRANGE", "list", "0", "-1"}, 1},
		{"GET", "KEYS without a match", []string{"KEYS", "*none"}, 1},
		{"GET", "SCAN of 10,000 keys", []string{"SCAN", "0", "COUNT", "10000", "MATCH", "*none"}, 1},
		{"GET", "writes of 100 KB", []string{"SET", "large:__rand_int__", strings.Repeat("x", 100_000)}, 1},
		{"INCR", "writes of 100 KB", []string{"SET", "large:__rand_int__", strings.Repeat("x", 100_000)}, 1},
		{"INCR", "pipelines of 100 INCRs", []string{"INCR", "n:__rand_int__"}, 100},
		{"INCR", "MGET of 1,000 keys", append([]string{"MGET"}, keys...), 1},
	}
}

// strainShares measures single calls beside greedy clients of the same node, and beside those of another
// cluster on the same machine. The difference is what the greedy clients take from the polite one in
// Quorate, and not on the machine.
func strainShares(ctx context.Context, l *runner) error {
	if _, err := exec.LookPath("redis-benchmark"); err != nil {
		return fmt.Errorf("install redis-tools to run this scenario: %w", err)
	}
	var addrs []string
	for range 2 {
		c, err := l.quorate(ctx)
		if err != nil {
			return err
		}
		leader, err := c.Leader(ctx)
		if err != nil {
			return err
		}
		addrs = append(addrs, leader.RESP)
	}
	if c, err := l.keep(cluster.Redis(ctx, l.dir)); err != nil {
		l.notef("no comparison with Redis: %v", err)
	} else {
		addrs = append(addrs, c.Nodes[0].RESP)
	}
	for _, addr := range addrs {
		if err := fillShares(ctx, addr); err != nil {
			return err
		}
	}
	for _, r := range allRivals() {
		if err := l.shares(ctx, r, addrs); err != nil {
			return fmt.Errorf("%s beside %s: %w", r.polite, r.greedy, err)
		}
	}
	return nil
}

// fillShares stores the keys and collections that the clients read.
func fillShares(ctx context.Context, addr string) error {
	if err := fill.RESP(ctx, addr, fill.Load{Keys: sharesKeys, KeyFormat: "k:%012d", Value: small, KeysPerCall: keysPerCall}); err != nil {
		return err
	}
	hash, list := []string{"HSET", "hash"}, []string{"RPUSH", "list"}
	for i := range sharesElements {
		hash = append(hash, "field:"+strconv.Itoa(i), value)
		list = append(list, "element:"+strconv.Itoa(i))
	}
	for _, command := range [][]string{hash, list, {"INCR", "n:000000000001"}} {
		call, end, err := redisCall(ctx, addr, command)
		if err != nil {
			return err
		}
		defer end()
		if err := call(ctx); err != nil {
			return err
		}
	}
	return nil
}

// redisCall connects to a server and returns a function that makes a call. Its reply must have one line, or
// be a string.
func redisCall(ctx context.Context, addr string, command []string) (loop.Call, func(), error) {
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", addr)
	if err != nil {
		return nil, nil, err
	}
	var args [][]byte
	for _, arg := range command[1:] {
		args = append(args, []byte(arg))
	}
	request, replies := resp.AppendCall(nil, command[0], args...), bufio.NewReader(conn)
	return func(context.Context) error {
		if _, err := conn.Write(request); err != nil {
			return err
		}
		line, err := replies.ReadString('\n')
		switch {
		case err != nil:
			return err
		case line[0] == '-':
			return fmt.Errorf("%.20s: %s", command, line)
		case line[0] != '$':
			return nil
		}
		size, err := strconv.Atoi(strings.TrimSpace(line[1:]))
		if err == nil {
			_, err = io.CopyN(io.Discard, replies, int64(size+2))
		}
		return err
	}, func() { _ = conn.Close() }, nil
}

// shares measures a client at the first address beside greedy ones there, and beside greedy ones at the
// second address. A third one is a redis-server.
func (l *runner) shares(ctx context.Context, r rivals, addrs []string) error {
	var late [3][]float64
	for range l.rounds {
		for i, addr := range [][2]string{{addrs[0], addrs[0]}, {addrs[1], addrs[0]}, {addrs[len(addrs)-1], addrs[len(addrs)-1]}}[:len(addrs)] {
			p99, err := l.beside(ctx, r, addr[0], addr[1])
			if err != nil {
				return err
			}
			late[i] = append(late[i], p99)
		}
	}
	name := r.polite + " beside " + r.greedy
	l.out.show(name+": p99", "ms", late[0]...)
	l.out.show(name+" of another cluster: p99", "ms", late[1]...)
	l.out.show(name+": ratio", "×", ratios(late[0], late[1])...)
	l.out.show(name+" with redis-server: p99", "ms", late[2]...)
	return nil
}

// beside returns the p99 of a polite client in milliseconds, while greedy ones use another address or the
// same one.
func (l *runner) beside(ctx context.Context, r rivals, polite, greedy string) (float64, error) {
	ctx, cancel := context.WithCancel(ctx)
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		_, _ = redisbench.Run(ctx, redisbench.Plan{ // it ends when the measurement does
			Addr: greedy, Clients: greedyClients, Pipeline: r.pipeline, Keys: sharesKeys, Calls: 1 << 30, Command: r.command,
		})
	}()
	defer func() { cancel(); <-ended }()
	result, err := loop.Run(ctx, loop.Plan{
		Callers: 1, Warmup: l.warmup, Duration: l.duration,
		Open: func(int) (loop.Call, func(), error) {
			return redisCall(ctx, polite, []string{r.polite, "n:000000000001"})
		},
	})
	select {
	case <-ended:
		return 0, errors.New("the greedy clients ended early")
	default:
	}
	if err == nil && result.Answered == 0 {
		return l.duration.Seconds() * 1000, nil // one call took all the time
	}
	if err == nil {
		err = result.Err()
	}
	l.logf("%s at %s beside %s at %s: p50 %v, p99 %v, %.0f/s", r.polite, polite, r.greedy, greedy, result.P50, result.P99, result.Rate())
	return float64(result.P99) / float64(time.Millisecond), err
}
