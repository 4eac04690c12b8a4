// Package client runs operations on a cluster from another process. A Client is a quorate.Executor,
// as a node is:
//
//	c, err := client.Dial(kv.Service, "10.0.0.1:7301", "10.0.0.2:7301", "10.0.0.3:7301")
//	…
//	hits, err := quorate.Do(ctx, c, kv.Inc{Key: "hits"})
//
// The addresses are the Redis addresses of the nodes. Every node serves every call, so the
// client need not know which node is the leader. Any number of goroutines may share a Client: it
// batches their calls over a few connections.
//
// A client begins at a random one of its addresses, and that node forwards its writes: see Config.WriteToLeader.
//
// What it guarantees:
//
//   - A call takes effect once. A call without an id is assigned one. If the reply is lost, the call is resent
//     with the same id, to another node if possible, until the deadline of the caller.
//   - The outcome of an error covers all attempts: it is not_applied only if none of them can have
//     had an effect.
//   - A call is refused, with CodeInvalid, if the release of the nodes would misread its arguments, or the client
//     would misread its result. Fields may be appended or renamed, and integers widened. If a call was built by
//     another service, for an operation that the client's service lacks, its arguments are assumed to have the
//     shape that the cluster has recorded.
//   - All calls go to the cluster of the first node that answers. If the addresses turn out to
//     belong to two clusters before the first call, every call fails with an error that names both.
//   - The client follows that cluster through recoveries and restores, once no node of the old cluster
//     responds. It never switches to an unrelated cluster, and never switches back. Watches are reset.
//   - The client learns the addresses of the members from the node that it uses, and keeps working
//     when the nodes at the initial addresses have been replaced.
//   - A host name may stand for several nodes. A dead address delays the next one by a quarter of a second. While the
//     name servers are slow or down, the client uses the last addresses of a name.
//   - If a node lacks the operation of a call or refuses its newer arguments, the call is sent to the other members.
//     The refusal is returned once each member has refused the call or could not be reached within a second. A
//     refused call is not sent again if a later call of the same Execute was applied.
//   - No call returns after its deadline. The client gives up on an unresponsive node after a
//     fraction of the remaining time.
//   - A slow operation is not sent again while its node responds and its time limit lasts. A call that was on two
//     nodes when they stopped may be the cause, and fails with quorate.CodePanicked instead of reaching a third.
//     That includes the leaders to which a node has forwarded the call.
//   - The client moves away from an unhealthy node. While calls have waited half a second without any reply, or
//     while a watch is waiting, it polls one other node for its progress on a separate connection. If the other
//     node can serve, and the current node keeps lagging behind it, does not respond or cannot serve, calls and
//     watches move to the other node about a second after the fault appears. If the whole cluster is slow, no
//     node is better and the client does not move.
//
// Table.Watch works through a client if the service publishes the table. Each watch uses a dedicated
// connection, as does each call with the option quorate.Wait. Such a call keeps its position in the queue when
// it moves to another node. If it gets no connection, it polls over the shared one. If no node has room even for that
// connection, the calls that renew, await or release a lock use a small reserve of the nodes.
//
// The package depends on the standard library and this module only.
package client

import (
	"context"
	"errors"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/base/deadline"
	"github.com/quorate/quorate/internal/base/logqueue"
	"github.com/quorate/quorate/internal/base/session"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/calls/retry"
	"github.com/quorate/quorate/internal/sys/dial"
)

// Client runs calls on the nodes of a cluster. It must be closed.
type Client struct {
	service   *quorate.Service
	config    Config
	ownDialer dial.Dialer     // config.dialer, unless the caller has one
	logQueue  *logqueue.Queue // of Config.Log; nil if the caller has one
	policy    retry.Policy
	inflight  inflight
	waiting   waitingConns
	waiters   waiters
	reserve   reserve
	deadlines deadline.Shared // of calls without a deadline
	attempts  sync.Pool       // of *attempt
	// Calls that wait have sessions of their own: a session keeps all its replies while one call is unanswered.
	sessions, waitSessions session.Tracker
	// upkeep and waitingUpkeep count the upkeep that inflight has refused.
	upkeep, waitingUpkeep inflight
	// callers counts the goroutines in conn.run.
	callers atomic.Int64

	ctx     context.Context // ends with Close
	cancel  context.CancelCauseFunc
	running sync.WaitGroup // a goroutine for each connection and check, refreshMembers and closeSessions
	// active is set by each call but the step of a watch, and reset by refreshMembers.
	active atomic.Bool
	// anyRefusal is set once a node has had refusals.
	anyRefusal atomic.Bool

	// mu guards the fields below, and those of nodes that say so.
	mu sync.Mutex
	// nodes has the configured addresses first, and then learned ones.
	nodes []*node
	// preferred is the index of the node that new calls go to: the last healthy one found.
	preferred int
	// lastDial is when dialNext last dialed a node.
	lastDial time.Time
	// moves counts the recent moves to a better node, and lastMove is the time of the last one.
	moves    int
	lastMove time.Time
	// cluster is nil until findCluster has decided. Until then firstAnswer is when the first node answered.
	cluster     *cluster
	firstAnswer time.Time
	// witness is the last question to a witness, or nil.
	witness *witness
	// changed is closed and replaced when the state of a node changes.
	changed chan struct{}
	closed  bool
}

// Dial returns a client of the nodes at addrs, each the host and port of a Redis listener. The
// service gives typed calls their names; it may be a subset of the service that the nodes run.
//
// Dial does not connect: it fails only if an address is malformed. The first call connects to all addresses to
// check that they belong to one cluster, and waits up to 200 ms for nodes that do not respond.
func Dial(service *quorate.Service, addrs ...string) (*Client, error) {
	return Open(service, Config{Addrs: addrs})
}

// Open is like Dial, with a configuration.
func Open(service *quorate.Service, config Config) (*Client, error) {
	config, err := config.withDefaults()
	if err != nil {
		return nil, err
	}
	c := &Client{service: service, config: config, changed: make(chan struct{})}
	if config.dialer == nil {
		c.ownDialer.Network.Connect = config.Dial
		c.config.dialer, c.config.Dial = &c.ownDialer, nil
	}
	if c.config.Dial == nil {
		c.config.Dial = c.config.dialer.Dial
	}
	c.config.Log, c.logQueue = logqueue.Wrap(config.Log)
	c.reserve.turn = make(chan struct{}, 1)
	c.ctx, c.cancel = context.WithCancelCause(context.Background())
	c.policy.Nodes = len(config.Addrs)
	c.policy.Writes = func(call *quorate.Call) bool { return bridge.Raw(call).Refusal == nil } // a lookup only reads
	for _, addr := range config.Addrs {
		c.nodes = append(c.nodes, &node{addr: addr})
	}
	// Spread clients with the same addresses over the nodes.
	c.preferred = rand.IntN(len(c.nodes))
	return c, nil
}

// errClosed is the error of calls in flight when the client is closed, and of later ones.
var errClosed = errors.New("the client is closed")

// Close fails the calls in flight, closes the connections and waits for all goroutines of the
// client. The outcome of a call that was already sent is unknown. Those calls and later ones fail with quorate.ErrClosed.
// The error of Close is always nil.
func (c *Client) Close() error {
	c.mu.Lock()
	c.closed = true
	c.mu.Unlock()
	c.cancel(errClosed)
	c.waiting.close()
	c.running.Wait()
	c.ownDialer.Close()
	c.logQueue.Flush(context.Background())
	return nil
}

// Service implements quorate.Executor.
func (c *Client) Service() *quorate.Service { return c.service }

var _ quorate.Executor = (*Client)(nil)
