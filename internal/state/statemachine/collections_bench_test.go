//go:build long && unix

package statemachine_test

import (
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/calls/callargs"
	"github.com/quorate/quorate/internal/state/statemachine"
	"github.com/quorate/quorate/kv/redis"
)

// BenchmarkCollections measures Execute and Read for batches of 64 commands on random members of a collection
// with 10,000. It reports the processor time of the process during these, which includes garbage collection, and
// the size of the log. A command that changes the size is undone by a batch that is not measured.
func BenchmarkCollections(b *testing.B) {
	const size = 10_000
	const hset, zadd, sadd, rpush = "HSET k member value", "ZADD k score member", "SADD k member", "RPUSH k member"
	for _, w := range []struct{ name, fill, before, measured, after string }{
		{"HGET", hset, "", "HGET k member", ""},
		{"HSET", hset, "", hset, ""},
		{"HSET-new", hset, "HDEL k member", hset, ""},
		{"HDEL", hset, "", "HDEL k member", hset},
		{"ZSCORE", zadd, "", "ZSCORE k member", ""},
		{"ZADD", zadd, "", zadd, ""},
		{"ZADD-new", zadd, "ZREM k member", zadd, ""},
		{"ZINCRBY", zadd, "", "ZINCRBY k score member", ""},
		{"ZREM", zadd, "", "ZREM k member", zadd},
		{"SISMEMBER", sadd, "", "SISMEMBER k member", ""},
		{"SADD", sadd, "SREM k member", sadd, ""},
		{"SREM", sadd, "", "SREM k member", sadd},
		{"RPUSH", rpush, "", rpush, "LPOP k"},
		{"LPOP", rpush, "", "LPOP k", rpush},
	} {
		b.Run(w.name, func(b *testing.B) {
			l := &collectionsLeader{benchLeader: newBenchLeaderOf(b, redis.Service, statemachine.DefaultLimits), random: rand.New(rand.NewPCG(1, 2))}
			members := l.random.Perm(size)
			for i := 0; i < size; i += 500 {
				l.run(b, w.fill, members[i:i+500])
			}
			var spent time.Duration
			logged := 0
			for b.Loop() {
				some := members[l.random.IntN(size-callsEach):][:callsEach]
				l.run(b, w.before, some)
				took, bytes := l.run(b, w.measured, some)
				spent, logged = spent+took, logged+bytes
				l.run(b, w.after, some)
			}
			b.ReportMetric(0, "ns/op")
			b.ReportMetric(float64(spent)/float64(b.N*callsEach), "cpu-ns/call")
			b.ReportMetric(float64(logged)/float64(b.N*callsEach), "log-B/call")
		})
	}
}

type collectionsLeader struct {
	*benchLeader
	random *rand.Rand
}

// run runs a command for each member, in one batch. It returns the processor time without that of the merge, and
// the size of the entry.
func (l *collectionsLeader) run(b *testing.B, command string, members []int) (took time.Duration, logged int) {
	if command == "" {
		return 0, 0
	}
	words, operation := strings.Fields(command), "REDIS"
	if words[0] == "HGET" || words[0] == "ZSCORE" || words[0] == "SISMEMBER" {
		operation = "REDIS_RO"
	}
	calls := make([]quorate.Call, len(members))
	for i, member := range members {
		calls[i] = l.call(b, operation, words, member)
	}
	var replies []quorate.Reply
	began := processorTime(b)
	if operation == "REDIS_RO" {
		replies = l.Read(calls, 0)
		took = processorTime(b) - began
	} else {
		l.index++
		l.stamp.Time += 1e6
		x, err := l.Execute(l.stamp, calls)
		took = processorTime(b) - began
		must(b, err)
		_, err = l.Merge([]statemachine.Entry{{Index: l.index, Term: 1, Data: x.Entry}})
		must(b, err)
		replies, logged = x.Replies, len(x.Entry)
	}
	if len(replies) != len(calls) {
		b.Fatalf("%d of %d calls are answered", len(replies), len(calls))
	}
	for _, reply := range replies {
		must(b, reply.Err)
	}
	return took, logged
}

// call returns a command with a member, and with a random score or value.
func (l *collectionsLeader) call(b *testing.B, operation string, words []string, member int) quorate.Call {
	args := make([][]byte, len(words))
	for i, word := range words {
		switch word {
		case "member":
			word = fmt.Sprintf("field:%07d", member)
		case "score":
			word = strconv.Itoa(l.random.IntN(1e6))
		case "value":
			word = fmt.Sprintf("a value of %09d", l.random.IntN(1e9))
		}
		args[i] = []byte(word)
	}
	op, _ := bridge.Lookup(redis.Service, &quorate.Call{Name: operation})
	encoded, err := callargs.FromText(op, args)
	must(b, err)
	return bridge.Wire{Name: operation, Args: encoded}.Call()
}

func processorTime(b *testing.B) time.Duration {
	var usage syscall.Rusage
	must(b, syscall.Getrusage(syscall.RUSAGE_SELF, &usage))
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}
