package respapi

import (
	"context"
	"hash/fnv"
	"slices"
	"sync"
	"time"

	"github.com/quorate/quorate/internal/resp"
)

// The cluster clients of Redis see one primary, and take the other nodes for its replicas (cluster_command.go). With the Cluster
// of ioredis, the adapters of Socket.IO send PUBSUB NUMSUB or SHARDNUMSUB to all nodes at once, and add up the replies. The
// connection to the primary looks like that of a client with one address, and must get the count of the cluster. So the connections
// to replicas, on which the client has sent READONLY, must get 0.
//
// That is right only if the client has got the count from its primary. So a node that has counted for a connection without
// READONLY tells the other nodes, and each such report allows one reply of 0 to the same command of the same user. Without a report,
// a replica refuses the command. It cannot count instead, because the primary may only be late.
//
// Nothing identifies a client across nodes, so a client that asks only replicas can take the report about another client.

// primaryWait is how much earlier or later than the report of its primary a replica may get a command.
const primaryWait = 2 * time.Second

var errAskPrimary = errorf("after READONLY, subscribers are counted only together with the primary: " +
	"ask the primary, or send READWRITE; with ioredis, set slotsRefreshInterval")

// askSubscribers returns the counts for the reply to PUBSUB NUMSUB or SHARDNUMSUB. args is the command of the client.
func (c *conn) askSubscribers(args [][]byte, q question) ([]int, error) {
	command := c.commandHash(args)
	if c.readOnly {
		// While a member does not answer, the primary cannot count either. The client then gets the same error from all
		// nodes, and keeps its connections, which it needs to find another primary.
		servers, err := c.askCluster(question{Topic: aboutServers})
		if err != nil {
			return nil, err
		}
		if servers.Counts[0] > 1 { // a single server is the primary of every client
			return make([]int, len(q.Channels)), c.awaitPrimary(command)
		}
	}
	all, err := c.askCluster(q)
	if err != nil {
		return nil, err
	}
	_, _ = c.askCluster(question{Topic: aboutCounted, Command: command}) // a replica that misses the report refuses the command
	return all.Counts, nil
}

// commandHash identifies a command of the client's user on every node.
func (c *conn) commandHash(args [][]byte) uint64 {
	hash := fnv.New64a()
	_, _ = hash.Write(resp.AppendCall(nil, c.info.user(), args...)) // it never fails
	return hash.Sum64()
}

// awaitPrimary waits until another node reports that it has answered a command with the count of the cluster.
func (c *conn) awaitPrimary(command uint64) error {
	ctx, cancel := context.WithTimeout(c.server.base, primaryWait)
	defer cancel()
	var reported bool
	c.out.whileExecuting(func() { reported = c.server.primaryCommands.take(ctx, command) })
	if reported {
		return nil
	}
	// ioredis forgets a node whose connection has ended, so after a restart of its primary it would ask only replicas
	// permanently. Once its last connection has ended, it begins again with its startup nodes.
	c.closing = true
	return errAskPrimary
}

// primaryCommandsMax bounds the commands that a server remembers, which take about 100 bytes each. A further command is not
// noted, so it is refused after READONLY.
const primaryCommandsMax = 64 << 10

// primaryCommands pairs the commands that other nodes have answered as primaries with the commands that this node receives as a
// replica. Either may come first.
type primaryCommands struct {
	mu sync.Mutex // guards the fields below
	// unpaired has the times of the primaries' commands, oldest first, by commandHash. count is their number.
	unpaired map[uint64][]time.Time
	count    int
	swept    time.Time
	// waiting has the commands of this node, oldest first.
	waiting map[uint64][]chan struct{}
}

func newPrimaryCommands() *primaryCommands {
	return &primaryCommands{unpaired: make(map[uint64][]time.Time), waiting: make(map[uint64][]chan struct{})}
}

// note takes the command of a primary.
func (p *primaryCommands) note(command uint64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	// A client asks all nodes at once, so the newest waiter is of the client whose primary reports now. An older one may have no primary.
	if waiters := p.waiting[command]; len(waiters) > 0 {
		newest := waiters[len(waiters)-1]
		p.removeWaiter(command, newest)
		close(newest)
		return
	}
	if time.Since(p.swept) >= primaryWait {
		p.swept = time.Now()
		for old := range p.unpaired {
			p.dropExpired(old)
		}
	}
	if p.count < primaryCommandsMax {
		p.unpaired[command] = append(p.unpaired[command], time.Now())
		p.count++
	}
}

// take waits for the command of a primary until ctx ends, and reports whether it has come.
func (p *primaryCommands) take(ctx context.Context, command uint64) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.dropExpired(command)
	if times := p.unpaired[command]; len(times) > 0 {
		p.keep(command, times[:len(times)-1]) // the older ones expire sooner
		return true
	}
	paired := make(chan struct{})
	p.waiting[command] = append(p.waiting[command], paired)
	p.mu.Unlock()
	select {
	case <-paired:
	case <-ctx.Done():
	}
	p.mu.Lock()
	return !p.removeWaiter(command, paired) // note removes the waiter that it pairs
}

// removeWaiter reports whether the waiter was still there.
func (p *primaryCommands) removeWaiter(command uint64, waiter chan struct{}) bool {
	i := slices.Index(p.waiting[command], waiter)
	if i < 0 {
		return false
	}
	p.waiting[command] = slices.Delete(p.waiting[command], i, i+1)
	if len(p.waiting[command]) == 0 {
		delete(p.waiting, command)
	}
	return true
}

func (p *primaryCommands) dropExpired(command uint64) {
	times := p.unpaired[command]
	for len(times) > 0 && time.Since(times[0]) >= primaryWait {
		times = times[1:]
	}
	p.keep(command, times)
}

// keep replaces the times of a command by some of them.
func (p *primaryCommands) keep(command uint64, times []time.Time) {
	p.count -= len(p.unpaired[command]) - len(times)
	if len(times) == 0 {
		delete(p.unpaired, command)
	} else {
		p.unpaired[command] = times
	}
}
