//go:build long

package redisdiff

import (
	"bytes"
	"io"
	"net"
	"strconv"
	"strings"
	"testing"
	"time"
)

// exchange is a conversation of several clients with a server. A line begins with the number of the
// connection, and connections whose numbers differ by 3 are to the same node. It sends a command and reads the reply; with ! it does
// not read it, and without a command it reads one more. $id is the last reply to CLIENT ID.
const exchange = `
0 SUBSCRIBE news other
0
1 SET before 1
3 PUBLISH news hello
0
0 PUBLISH news no
0 GET before
0 PING
0 PING x
0 PSUBSCRIBE n[ae]ws* x?
0
3 PUBLISH news again
0
0
4 SET from another-node
7! PUBLISH other x
0
4 PUBSUB CHANNELS x*
3 PUBSUB CHANNELS n*
3 PUBSUB NUMSUB news none
3 PUBSUB NUMPAT
0 SSUBSCRIBE news
3 SPUBLISH news sharded
0
0 SUNSUBSCRIBE
0 UNSUBSCRIBE nothing
0 UNSUBSCRIBE news other
0
0 PUNSUBSCRIBE x?
0 PUNSUBSCRIBE
0 UNSUBSCRIBE
0 GET before
2 HELLO 3
2 SUBSCRIBE c
2 GET before
5 MULTI
5 PUBLISH c queued
5 INCR before
5 EXEC
2
2 GET before
5 EVAL "redis.call('SET', KEYS[1], 1) return redis.call('PUBLISH', 'c', 'x') * 0" 1 k
2
2 RESET
2 PING

1! BLPOP a b 10
0 RPUSH b 1 2
1
1 BRPOP a b 10
1 BLPOP a b 0.05
1 BLPOP a b x
1 BLPOP a b -1
1! BZPOPMIN z 10
0 ZADD z 1.5 m 2 n
1
1 BZPOPMAX none z 10
1 BZPOPMAX none z 0.01
1! BLMOVE a b LEFT RIGHT 10
0 RPUSH a 7
1
0 LRANGE b 0 -1
1 BRPOPLPUSH b b 1
1 BLMOVE a b LEFT DOWN 0
1 BLMPOP 1 2 a b LEFT COUNT 2
1! BZMPOP 0 2 z y MIN
0 ZADD y 1 a
1
1 BLMPOP 0 x a LEFT
1 BLMPOP 0.01 1 a LEFT
0 SET s 1
1 BLPOP s 1
1 MULTI
1 BLPOP a 0
1 BRPOPLPUSH a b 0
1 BZPOPMIN a x
1 EXEC
1! BLPOP q 10
0 MULTI
0 RPUSH q 1
0 DEL q
0 RPUSH q 2
0 EXEC
1
0 EVAL "return redis.pcall('BLPOP', 'a', 1)" 0
1! BLPOP first 10
1! PING
0 LPUSH first x
1
1
`

// TestExchange_LikeRedis compares what clients get that subscribe, wait or have a cache.
func TestExchange_LikeRedis(t *testing.T) {
	const exchange = exchange + tracking + notifications
	redis, ours := converse(t, startRedis(t), exchange), converse(t, startQuorate(t), exchange)
	for i, line := range strings.Split(exchange, "\n") {
		if redis[i] != ours[i] && !strings.Contains(line, "HELLO") {
			t.Errorf("line %d, %s:\nRedis   %q\nQuorate %q", i, line, redis[i], ours[i])
		}
	}
}

// TestBlocked_HalfClosed_LikeRedis closes the client's half of a connection while a command is blocked and more input waits.
func TestBlocked_HalfClosed_LikeRedis(t *testing.T) {
	for _, with := range []server{startRedis(t), startQuorate(t)} {
		for _, line := range []string{
			"BLPOP l 0", "BRPOP l 0", "BLMOVE l to LEFT LEFT 0", "BRPOPLPUSH l to 0", "BLMPOP 0 1 l LEFT", "BZPOPMIN z 0", "BZPOPMAX z 0", "BZMPOP 0 1 z MIN",
		} {
			c, err := newConn(with, 0)
			if err != nil {
				t.Fatal(err)
			}
			defer c.Close()
			_ = c.SetDeadline(time.Now().Add(answerMax))
			_, _ = io.WriteString(c, line+"\r\n"+strings.Repeat("INCR later\r\n", 10_000))
			_ = c.Conn.(*net.TCPConn).CloseWrite()
			if got, err := io.ReadAll(c); len(got) > 0 || err != nil {
				t.Errorf("%s, %s: answered %.40q, %v", with.name, line, got, err)
			}
		}
		got := converse(t, with, "0 RPUSH l 1\n0 ZADD z 1 a\n0 EXISTS l z later")
		if got[2] != ":2\r\n" {
			t.Errorf("%s: answered %q", with.name, got)
		}
	}
}

// converse returns what a server answers on each line.
func converse(t *testing.T, with server, exchange string) (replies []string) {
	conns, id := make(map[int]*conn), "$id"
	for line := range strings.SplitSeq(exchange, "\n") {
		number, command, _ := strings.Cut(line, " ")
		digit, quiet := strings.CutSuffix(number, "!")
		if digit == "" {
			replies = append(replies, "")
			continue
		}
		to, err := strconv.Atoi(digit)
		if err == nil && conns[to] == nil {
			if conns[to], err = newConn(with, to); err == nil {
				defer conns[to].Close()
			}
		}
		if err == nil && command != "" {
			err = conns[to].send([]call{{args: []string{strings.ReplaceAll(command, "$id", id)}, inline: true}})
		}
		var reply []byte
		if err == nil && !quiet {
			reply, err = conns[to].reply()
		}
		if err != nil {
			t.Fatalf("%s, %s: %v", with.name, line, err)
		}
		if command == "CLIENT ID" {
			id = strings.Trim(string(reply), ":\r\n")
		}
		if command == "CLIENT ID" || command == "CLIENT GETREDIR" || bytes.Contains(reply, []byte("redir-broken")) {
			reply = bytes.Replace(reply, []byte(":"+id+"\r"), []byte(":$id\r"), 1)
		}
		replies = append(replies, string(reply))
	}
	return replies
}
