package workload

import (
	"context"
	"crypto/sha1"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/resp"
	"github.com/quorate/quorate/internal/test/sim/draw"
	"github.com/quorate/quorate/internal/test/sim/feature"
	"github.com/quorate/quorate/internal/test/sim/world"
)

// redisConn is a connection of a Redis client that has logged in.
type redisConn struct {
	net.Conn
	replies *resp.ReplyReader
}

// exchange sends commands in one pipeline, and returns the last reply.
func (c *redisConn) exchange(commands ...[]string) (reply resp.Value, err error) {
	var request []byte
	for _, command := range commands {
		request = resp.AppendArray(request, len(command))
		for _, word := range command {
			request = resp.AppendBulk(request, word)
		}
	}
	c.SetDeadline(time.Now().Add(8 * time.Second))
	_, err = c.Write(request)
	for i := 0; i < len(commands) && err == nil; i++ {
		reply, err = c.replies.Read()
	}
	return reply, err
}

// RedisClient is the only writer of its collections, so it knows their contents.
type RedisClient struct {
	*feature.Actor
	conn *redisConn // nil after an error
	// The model: the elements of a list, and the sum of all elements that were ever added. The hash and the sorted set
	// have that sum too.
	list []string
	sum  int
}

// collectionState compares what a script reads from the collections with the model.
type collectionState struct{ Got, Want string }

var collectionCheck = feature.NewCheck(feature.Check[collectionState]{
	Name: "collections", Promise: 4, Rule: "Redis collections have each acknowledged change once, and no refused change",
	Holds: func(e collectionState) bool { return e.Got == e.Want }, Sound: collectionState{"a", "a"}, Broken: collectionState{"a a", "a"},
})

const (
	addScript = `redis.call('RPUSH', KEYS[1], ARGV[1]); redis.call('HINCRBY', KEYS[2], 'sum', ARGV[1]); return redis.call('ZINCRBY', KEYS[3], ARGV[1], 'sum')`

	readScript = `return table.concat(redis.call('LRANGE', KEYS[1], 0, -1), ' ') .. '|' .. (redis.call('HGET', KEYS[2], 'sum') or 0) .. '|' ..
		(redis.call('ZSCORE', KEYS[3], 'sum') or 0)`
)

var (
	longScript    = "return 0 -- " + strings.Repeat("x", 120<<10)
	longScriptSHA = fmt.Sprintf("%x", sha1.Sum([]byte(longScript)))
)

var _ = feature.Register(feature.Feature{Name: "redis", Class: feature.ClassWorkload, Run: func(a *feature.Actor) {
	c := &RedisClient{Actor: a}
	defer c.Disconnect()
	for a.Think(300 * time.Millisecond) {
		c.change()
		if a.Random.IntN(3) == 0 {
			c.Disconnect()
		}
		_ = c.compare() // it may fail during faults
		if a.Random.IntN(4) == 0 {
			c.countSubscriber()
		}
	}
	a.AwaitRecovery()
	a.Insist("read the collections", c.compare)
}})

func (c *RedisClient) keys() (list, hash, sorted string) {
	return c.Name + "/list", c.Name + "/hash", c.Name + "/sorted"
}

// change makes one random change with a command, a script or a transaction.
func (c *RedisClient) change() {
	list, hash, sorted := c.keys()
	id, number := string(c.NewID()), 1+c.Random.IntN(99)
	element := strconv.Itoa(number)
	script := [][]string{{"ONCE", id, "EVAL", addScript, "3", list, hash, sorted, element}}
	transaction := [][]string{{"MULTI"}, {"RPUSH", list, element}, {"HINCRBY", hash, "sum", element}, {"ZINCRBY", sorted, element, "sum"}, {"ONCE", id, "EXEC"}}
	// The transaction is within the size limit only if the text counts once. Its first call leaves the text in the cache.
	flow := [][]string{{"MULTI"}, {"EVAL", longScript, "0"}}
	for range 1 + c.Plan.SizeLimit()/len(longScript) {
		flow = append(flow, []string{"EVALSHA", longScriptSHA, "0"})
	}
	flow = append(flow, []string{"EVAL", addScript, "3", list, hash, sorted, element}, []string{"ONCE", id, "EXEC"})
	switch c.Random.IntN(8) {
	case 0: // more elements than fit in one row
		many := slices.Repeat([]string{element}, number)
		if c.apply(append([]string{"ONCE", id, "RPUSH", list}, many...)) {
			c.list = append(c.list, many...)
		}
	case 1:
		if c.apply([]string{"ONCE", id, "LPOP", list, element}) {
			c.list = c.list[min(number, len(c.list)):]
		}
	case 2:
		if c.apply([]string{"ONCE", id, "DEL", list}) {
			c.list = nil
		}
	default:
		if c.apply(draw.Pick(c.Random, script, transaction, script, transaction, flow)...) {
			c.list = append(c.list, element)
			c.sum += number
		}
	}
}

// apply sends commands until their outcome is known, and reports whether they were applied.
func (c *RedisClient) apply(commands ...[]string) bool {
	for uncertain := false; c.Ctx.Err() == nil; c.Sleep(world.RetryPause) {
		_, err := c.Call(commands...)
		if err == nil {
			c.Activate()
			return true
		}
		uncertain = uncertain || quorate.OutcomeUnknown(err)
		if !uncertain {
			break
		}
	}
	return false
}

func (c *RedisClient) compare() error {
	list, hash, sorted := c.keys()
	reply, err := c.Call([]string{"EVAL_RO", readScript, "3", list, hash, sorted})
	if err == nil {
		collectionCheck.On(c.World, collectionState{reply.Text(), fmt.Sprintf("%s|%d|%d", strings.Join(c.list, " "), c.sum, c.sum)})
	}
	return err
}

// subscriberCount is the reply to PUBSUB NUMSUB for a channel with one subscriber.
type subscriberCount struct{ Got int64 }

var subscriberCheck = feature.NewCheck(feature.Check[subscriberCount]{
	Name: "subscribers", Promise: 2, Rule: "a count of subscribers covers all nodes, or is an error",
	Holds: func(e subscriberCount) bool { return e.Got == 1 }, Sound: subscriberCount{1}, Broken: subscriberCount{0},
})

// countSubscriber subscribes to a new channel on a random node, and counts its subscribers on the node of c. It gives up after any error.
func (c *RedisClient) countSubscriber() {
	subscriber, channel := &RedisClient{Actor: c.Actor}, string(c.NewID())
	defer subscriber.Disconnect()
	if _, err := subscriber.Call([]string{"SUBSCRIBE", channel}); err != nil {
		return
	}
	count, err := c.Call([]string{"PUBSUB", "NUMSUB", channel})
	if err != nil {
		return
	}
	// The subscriber may have been disconnected, or be on a node outside the cluster. A later message proves that it is neither.
	if _, err := c.Call([]string{"PUBLISH", channel, "hello"}); err != nil {
		return
	}
	if message, err := subscriber.conn.replies.Read(); err == nil && len(message.List()) == 3 {
		subscriberCheck.On(c.World, subscriberCount{count.List()[1].Int()})
	}
}

// Call sends commands once. Its error has the outcome that docs/reference/redis.md gives for the reply.
func (c *RedisClient) Call(commands ...[]string) (resp.Value, error) {
	if err := c.Connect(); err != nil {
		c.Disconnect()
		return resp.Value{}, quorate.Errorf(quorate.CodeUnavailable, "connect: %v", err)
	}
	reply, err := c.conn.exchange(commands...)
	if err == nil && !reply.IsError() {
		return reply, nil
	}
	c.Disconnect()
	return reply, &quorate.Error{Code: quorate.CodeUnavailable, Message: fmt.Sprint(reply.Text(), err), OutcomeUnknown: err != nil || reply.Prefix() == "UNKNOWN"}
}

// Connect logs in to a random node, unless there is a connection.
func (c *RedisClient) Connect() error {
	if c.conn != nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(c.Ctx, world.DialTimeout)
	defer cancel()
	conn, err := c.Program().Host.Dial(ctx, world.RESPAddr(c.Random.IntN(len(c.Machines))))
	if err != nil {
		return err
	}
	c.conn = &redisConn{conn, resp.NewReplyReader(conn, resp.DefaultReplyLimits())}
	user, password := c.Login()
	reply, err := c.conn.exchange([]string{"AUTH", user, password})
	if reply.IsError() {
		return errors.New(reply.Text())
	}
	return err
}

// Disconnect closes the connection, if there is one.
func (c *RedisClient) Disconnect() {
	if c.conn != nil {
		c.conn.Close()
		c.conn = nil
	}
}
