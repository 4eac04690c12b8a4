package redis_test

import (
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate/internal/resp"
	"github.com/quorate/quorate/internal/test/inmem"
	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/kv/redis"
	"github.com/quorate/quorate/respapi"
)

// Clients block in their order, another one sends commands, and then each blocked client has a reply.
func TestBlocking(t *testing.T) {
	const wrongType = "-WRONGTYPE Operation against a key holding the wrong kind of value"
	const second = `array [array ["s" array [array ["2-0" array ["b" "2"]]]]]`
	for name, c := range map[string]struct {
		before, blocked, then string
		want                  []string
	}{
		"every reader gets the entry": {
			"XADD s 1 a 1", "XREAD BLOCK 0 STREAMS s $; XREAD BLOCK 0 STREAMS s 5; XREAD BLOCK 0 STREAMS other s $ 1", "XADD s 2 b 2; XADD s 6 c 3",
			[]string{second, `array [array ["s" array [array ["6-0" array ["c" "3"]]]]]`, second},
		},
		"a stream that is created again": {"XADD s 1 a 1", "XREAD BLOCK 0 STREAMS s $", "DEL s; SET s x; DEL s; XADD s 1 a 1; XADD s 2 b 2", []string{second}},
		"a reader without news":          {"XADD s 1 a 1", "XREAD BLOCK 9000 STREAMS s $", "XADD s MAXLEN 0 2 b 2", []string{"null"}},
		"a reader of another type":       {"SET s x", "XREAD BLOCK 0 STREAMS s $", "PING", []string{wrongType}},
		"a reader with a second key":     {"PING", "XREAD BLOCK 0 STREAMS a s $ $", "SET a x; XADD s 2 b 2", []string{second}},
		"a reader before a pop":          {"PING", "XREAD BLOCK 9000 STREAMS s $; BLPOP s 0", "RPUSH s x", []string{"null", `array ["s" "x"]`}},
		"a reader behind a pop":          {"PING", "BLPOP s 9; XREAD BLOCK 0 STREAMS s $", "XADD s 2 b 2", []string{"null", second}},
		"a destination of another type": {
			"SET to x", "BRPOPLPUSH from to 0; BLMOVE from to LEFT LEFT 0; BLPOP from 0", "RPUSH from job", []string{wrongType, wrongType, `array ["from" "job"]`},
		},
		"a source of another type": {"PING", "BLMOVE from to LEFT LEFT 0", "SET from x; DEL from; RPUSH from job", []string{`"job"`}},
		"a first key of another type": {
			"PING", "BLPOP a b 0; BLMPOP 0 2 a b LEFT; BZPOPMIN a z 0", "SET a x; RPUSH b 1 2; ZADD z 1 m",
			[]string{`array ["b" "1"]`, `array ["b" array ["2"]]`, `array ["z" "m" "1"]`},
		},
		"a pop of another type is first": {"PING", "BZPOPMIN k 9; BLPOP k 0", "RPUSH k x", []string{"null", `array ["k" "x"]`}},
		"with options": {"XADD s 2 b 2", "STALE 9000 XREAD STREAMS s 0; STALE 9000 XREAD BLOCK 0 STREAMS s $", "PING", []string{
			second, "-ERR ONCE and STALE need a command that is a single call, and xread is not",
		}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				listener := testkit.NewPipeListener()
				testkit.Serve(t, respapi.New(respapi.Config{Executor: inmem.New(redis.Service), Table: redis.Table()}), listener)
				send := func(lines string) (replies []chan string) {
					for line := range strings.SplitSeq(lines, "; ") {
						conn, reply := listener.Dial(t), make(chan string, 1)
						_ = conn.SetDeadline(time.Now().Add(time.Minute))
						go func() {
							_, _ = io.WriteString(conn, line+"\r\n")
							v, err := resp.NewReplyReader(conn, resp.DefaultReplyLimits()).Read()
							if err != nil {
								v = resp.ErrorValue("FAILED", err.Error())
							}
							reply <- shown(v)
						}()
						replies = append(replies, reply)
						time.Sleep(time.Second + time.Millisecond)
					}
					return replies
				}
				send(c.before)
				blocked := send(c.blocked)
				send(c.then)
				for i, reply := range blocked {
					if got := <-reply; got != c.want[i] {
						t.Errorf("client %d got %s, want %s", i, got, c.want[i])
					}
				}
			})
		})
	}
}
