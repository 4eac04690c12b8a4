package respapi

import (
	"context"
	"hash/fnv"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/quorate/quorate/internal/resp"
)

// The cluster clients of Redis see one primary, and take the other nodes for its replicas (cluster_command.go). Most send a
// command such as PUBSUB NUMSUB to one node, or to all primaries, so the count of the cluster is right for them.
//
// But with the Cluster of ioredis, the adapters of Socket.IO and BullMQ send the command to all nodes at once, and add up the
// replies. Its connection to the primary looks like that of a client with one address, and must get the count of the cluster.
// So its connections to replicas, on which it has sent READONLY, get a count of 0 or an empty list.
//
// That is right only if the client has asked its primary too. ioredis forgets a node whose connection has ended, and asks for
// the nodes again only after a redirection, which a node that serves never sends. After a restart of its primary, the sum would
// be 0 permanently. So a replica waits for evidence: the question that the primary asks for the same command. Each such question
// allows one reply of 0. Without evidence, the replica acts as the primary, and its own question is the evidence for the other
// replicas. Each node waits for a different time, so that only one does.
//
// Nothing identifies a client across nodes, so two cases remain. If its primary gets the command seconds after the replicas, the
// sum is too high, and Socket.IO ends with a timeout. And a client without a primary can take the evidence of another client that
// has just sent the same command to a primary alone.

const (
	// primaryWait is how much earlier or later than its primary a replica may get a command.
	primaryWait = 2 * time.Second
	// replicaStagger separates the times at which the replicas stop waiting. A question must travel between them in this time.
	replicaStagger = 500 * time.Millisecond
)

// addsUpNodes has the names, in CLIENT SETINFO, of ioredis and its fork. Before version 5.8 it sends no name.
var addsUpNodes = []string{"ioredis", "iovalkey", ""}

// mayAddUpNodes reports whether the client may be the Cluster of ioredis. Other libraries send READONLY on connections
// that they ask alone.
func (c *conn) mayAddUpNodes() bool {
	library, _, _ := strings.Cut(c.info.libraryName(), "(") // a framework may add its own name in parentheses
	return slices.Contains(addsUpNodes, library)
}

// commandHash identifies a command of the client's user on every node. It is never 0.
func (c *conn) commandHash(args [][]byte) uint64 {
	hash := fnv.New64a()
	_, _ = hash.Write(resp.AppendCall(nil, c.info.user(), args...)) // it never fails
	return max(hash.Sum64(), 1)
}

// awaitPrimary reports whether another node has received the same command, and has asked this server for its part.
func (c *conn) awaitPrimary(command uint64) (asked bool) {
	s := c.server
	others := s.otherAddrs()
	if len(others) == 0 {
		return false
	}
	wait := primaryWait
	for _, addr := range others {
		if addr < s.config.Address {
			wait += replicaStagger
		}
	}
	ctx, cancel := context.WithTimeout(s.base, wait)
	defer cancel()
	c.out.whileExecuting(func() { asked = s.primaryCommands.take(ctx, command) })
	return asked
}

// primaryCommandsMax bounds the commands that a server remembers, which take about 100 bytes each. A further command is not
// noted, so a replica counts too.
const primaryCommandsMax = 64 << 10

// primaryCommands pairs the commands that other nodes have received as primaries with the commands that this node receives as a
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
	// A client asks all nodes at once, so the newest waiter is of the client whose primary asks now. An older one may have no primary.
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
