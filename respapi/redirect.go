package respapi

import (
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/quorate/quorate/internal/base/backoff"
)

// A node that cannot serve refuses commands on data before they run, if another node may serve. The error is
// CLUSTERDOWN, after which ioredis, redis-py and rueidis ask for the nodes again, and go-redis retries until its next
// reload. MOVED goes only to
//
//   - a connection that has asked for the nodes, once in each outage. rueidis follows MOVED without a limit, and two
//     nodes that reach nobody may name each other.
//   - the libraries in movedOnly, which follow it a limited number of times.

// movedOnly has the names, in CLIENT SETINFO, of the libraries that leave a node only after MOVED. They ask for the
// nodes on other connections, so the server cannot tell whether they are in cluster mode. In the other mode they
// report both errors alike.
var movedOnly = []string{"node-redis", "jedis", "lettuce"}

// refusalPause delays the first refusal of a pipeline, so that a client that retries immediately does not spin.
const refusalPause = 50 * time.Millisecond

// redirection is the state of a connection for sending its client away.
type redirection struct {
	// askedNodes is true after CLUSTER SLOTS, SHARDS or NODES.
	askedNodes bool
	// movedIn is when the last outage began in which the connection was refused.
	movedIn time.Time
	// outage is set from the first refusal to the end of the calls that arrived with it. They are all refused,
	// with MOVED if moved is true, so that none overtakes a command that the client sends again.
	outage *outage
	moved  bool
}

// sendsAway reports whether commands on data are refused now. It may answer earlier commands.
func (c *conn) sendsAway() bool {
	r := &c.away
	if r.outage != nil {
		return true
	}
	o := c.server.health.leaving()
	if o == nil {
		return false
	}
	library := strings.ToLower(c.info.libraryName())
	r.moved = r.askedNodes && !r.movedIn.Equal(o.began) ||
		slices.ContainsFunc(movedOnly, func(name string) bool { return strings.HasPrefix(library, name) })
	r.outage, r.movedIn = o, o.began
	c.pauseBeforeRefusal()
	return true
}

// pauseBeforeRefusal answers the earlier commands, and waits for refusalPause.
func (c *conn) pauseBeforeRefusal() {
	c.flush()
	c.work.Pause()
	c.out.whileExecuting(func() { backoff.Sleep(c.server.drained, refusalPause) })
}

// redirect returns the error for a command and its arguments with the name, after sendsAway has returned true.
func (c *conn) redirect(cmd *command, args [][]byte) error {
	r := &c.away
	if !r.moved {
		return &Error{Prefix: prefixDown, Text: r.outage.text()}
	}
	var slot uint16
	if keys := cmd.docs.keysIn(args[1:]); len(keys) > 0 {
		slot = slotOf(keys[0])
	}
	host, port, _ := net.SplitHostPort(r.outage.others[0]) // Redis writes IPv6 addresses without brackets
	return &Error{Prefix: prefixMoved, Text: fmt.Sprintf("%d %s:%s", slot, host, port)}
}

// refuseWaiting returns the error for a blocked command in an outage.
func (c *conn) refuseWaiting(o *outage, cmd *command, args [][]byte) error {
	if c.sendsAway() {
		return c.redirect(cmd, args)
	}
	return &Error{Prefix: prefixAgain, Text: o.text()}
}

// needsMajority reports whether a command is refused by a node that sends its clients away. ONCE, STALE and EXEC
// depend on the commands that they carry, and SCRIPT is answered by each node for itself.
func (cmd *command) needsMajority() bool {
	return cmd.operation != nil || cmd.table != nil && cmd.table.Name != "SCRIPT" || cmd.name == "watch"
}
