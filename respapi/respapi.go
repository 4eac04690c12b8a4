// Package respapi serves the operations of a service over the Redis protocol, RESP2 and RESP3.
//
//	GET hits                        a command of the Table
//	TAKE queue                      an operation of the service, by its name
//	ONCE 7f3a INCRBY hits 5         retries with this id take effect once
//	STALE 500 GET hits              the value may be 500 ms old
//	WATCH … MULTI … EXEC            a transaction, which is one call
//	CLIENT TRACKING ON              invalidations for a cache in the client
//	PING CLIENT CONFIG INFO …       connection and server
//	AUTH ann secret, ACL SETUSER …  users; see package auth
//	CLUSTER SLOTS                   the nodes, for cluster clients of Redis
//	QUORATE STATUS                  status of the node as JSON
//	QUORATE HEALTH                  OK if the node can serve, otherwise TRYAGAIN and the reason
//	QUORATE HEALTH PROGRESS         for the Go client: OK or the reason, the run id, the revision, the call timeout
//	QUORATE CLUSTER                 id of the node's cluster, Redis addresses of its members
//	QUORATE REMOVE-MEMBER n3 [<ms>] name, id or peer address of a member
//	QUORATE MAKE-LEADER n2 [<ms>]   transfers leadership
//	QUORATE SET-VOTERS 5 [<ms>]     sets the number of voters
//	QUORATE INIT [VOTERS 5] [<ms>]  founds a cluster; the result is JSON
//	QUORATE RECOVER PLAN [n2 ...]   the recovery plan, as JSON; YES instead of PLAN performs it
//	QUORATE STOPPING n2 [n3 ...]    marks the node as stopping, once these voters can serve
//	QUORATE EXECUTE <ms> <calls>    calls in the binary format of package entry,
//	                                and replies in the same format
//	QUORATE SHAPES <digest> [<json>] the shapes by which the client encodes those calls
//
// Consecutive calls in a pipeline run as one Execute if they tolerate the same staleness, and
// their replies are sent with one write. Redis commands that this server does not support are
// refused with an error that says so.
//
// A name is looked up among the commands of this package, then in the Table, then among the
// operations of the service. A service adds its own commands with a Table; see Command. Each
// error begins with a machine-readable prefix. Four prefixes do not come from Redis, and only
// UNKNOWN means that the call may have taken effect:
//
//	TRYAGAIN  not applied, the same call may succeed in a moment
//	STALE     the local state is older than the read tolerates
//	IDREUSED  the id belongs to another call
//	UNKNOWN   the outcome is unknown: a retry is safe only with ONCE
//
// A node that has been unable to serve for 1.5 s answers data commands with CLUSTERDOWN or MOVED if another
// node may serve. Those commands were not applied. It also ends blocked commands and subscriptions.
//
// In a transaction, ONCE is written before EXEC. It cannot be combined with WATCH, because a retry
// would find the keys changed by the first attempt. Connection and server commands are answered in
// order after EXEC has run the other commands. QUORATE EXECUTE, STALE and commands that need more
// than one call cannot be queued.
//
// Two differences from Redis are intentional. First, WAIT does not wait: a write is answered when a
// majority has stored it, so WAIT returns the number of other nodes that have it. Second, a pipeline
// whose replies are not read is limited to its client's share of memory: further commands are refused.
package respapi

import (
	"context"
	"crypto/tls"
	"log/slog"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/auth"
	"github.com/quorate/quorate/internal/base/inner"
	"github.com/quorate/quorate/internal/calls/admin"
	"github.com/quorate/quorate/internal/calls/callargs"
	"github.com/quorate/quorate/internal/calls/nodeinfo"
)

// Config configures a Server. Executor is required.
type Config struct {
	// Service has the operations that can be called by their names. Default: the Executor's service.
	Service *quorate.Service
	// Executor runs the calls. It validates arguments and deduplicates calls by id. A wrapper of a
	// node should have the method Unwrap; see [quorate.Executor]. Without it clients cannot check
	// that they are connected to the right cluster or learn the other nodes, the server polls
	// for blocked clients and subscribers, and PUBSUB and CLIENT LIST cover only this server.
	Executor quorate.Executor
	// Table holds the Redis commands of the service.
	Table Table
	// Address is where clients reach this server, as host:port. Redis Cluster clients learn this
	// address and the addresses from Executor.RESPAddrs. Without it there is no CLUSTER.
	Address string
	// TLS, if not nil, is used for all connections.
	TLS *tls.Config
	// AlsoPlain serves clients without TLS too.
	AlsoPlain bool
	// Users logs clients in. Default: the users of the Executor, which must then be a node, or a wrapper
	// with Unwrap, for those users to be able to log in.
	Users *auth.Users
	// MaxClients is the maximum number of open connections. It is lowered to what the open file
	// limit allows. One address gets at most three quarters of them. Default: 10,000.
	MaxClients int
	// Timeout bounds the execution of a call. Client-side caches are dropped if this node lags for a fifth of
	// Timeout or for 1 s, whichever is shorter. Default: 4 s more than the CallTimeout of the node, and at
	// least 5 s.
	Timeout time.Duration
	// IdleTimeout closes connections on which the client sends nothing. Default: never.
	IdleTimeout time.Duration
	// Status returns the status of the node for QUORATE STATUS and INFO. It is encoded as a JSON
	// object. If it is a node.Status, cluster clients are sent only to the members in it that may serve.
	Status func(context.Context) any
	// RemoveMember and MakeLeader serve QUORATE REMOVE-MEMBER and QUORATE MAKE-LEADER, which are
	// refused without them.
	RemoveMember, MakeLeader func(ctx context.Context, member string) error
	// Init serves QUORATE INIT, which is refused without it. voters is 0 for the default. Its result is encoded as JSON.
	Init func(ctx context.Context, voters int) (any, error)
	// SetVoters serves QUORATE SET-VOTERS, which is refused without it.
	SetVoters func(ctx context.Context, voters int) error
	// FinishUpgrade serves QUORATE FINISH-UPGRADE, which is refused without it.
	FinishUpgrade func(context.Context) error
	// MarkStopping serves QUORATE STOPPING, which is refused without it.
	MarkStopping func(awaited ...string)
	// Recover serves QUORATE RECOVER, which is refused without it. Its result is encoded as JSON. It
	// changes nothing unless confirmed is true.
	Recover func(ctx context.Context, confirmed bool, lost []string) (any, error)
	// Voters returns the number of voting nodes, a majority of which stores each write. Default: 1.
	Voters func() int
	// Version is the version of the program.
	Version string
	// Log receives internal errors, and reports of misbehaving clients at debug level. Default: slog.Default().
	Log *slog.Logger

	//lint:ignore U1000 package server reaches it through inner.Of
	verbsPart
}

// verbsPart has the administrative verbs if package server sets them. They replace the functions of a Config.
type verbsPart = inner.Part[[]admin.Verb]

// Limits of one connection, and of all. Package resp bounds what a client may send at once.
const (
	// clientsMax is the default of Config.MaxClients. An idle client costs about 7 KiB, 70 MiB in
	// all; with TLS, also as much as its last messages were long.
	clientsMax = 10_000
	// timeoutDefault is the least default of Config.Timeout, the same as in package httpapi.
	timeoutDefault = 5 * time.Second
	// timeoutMax bounds the timeouts that clients give.
	timeoutMax = time.Minute

	// handshakeTimeout bounds the TLS handshake.
	handshakeTimeout = 10 * time.Second
	// arrivalTimeout bounds a pause in the middle of a call.
	arrivalTimeout = 30 * time.Second
	// writeTimeout bounds how long a client whose replies wait may neither read nor send.
	writeTimeout = 30 * time.Second
	// idleGrace is how long an idle connection keeps its buffers.
	idleGrace = time.Second

	// outputBytesMax is how many bytes of replies are encoded before they are written. So a client
	// that does not read holds the values of its replies, and no copies of them.
	outputBytesMax = 64 << 10
	// frameBytesMax bounds the calls of QUORATE EXECUTE: one call with arguments of 1 MiB, other
	// calls and their encoding.
	frameBytesMax = 2 << 20
)

const _ = uint(frameBytesMax - quorate.ArgsBytesMax - callargs.CountMax*8) // the largest call fits

// withDefaults fills in the defaults.
func (config Config) withDefaults() Config {
	if config.Service == nil {
		config.Service = config.Executor.Service()
	}
	if config.MaxClients <= 0 {
		config.MaxClients = clientsMax
	}
	member := nodeinfo.FindMember(config.Executor)
	config.MaxClients = min(config.MaxClients, member.Memory.Connections())
	if config.Timeout <= 0 {
		config.Timeout = member.ReplyWait
	}
	if config.Voters == nil {
		config.Voters = func() int { return 1 }
	}
	if config.Users == nil {
		config.Users = auth.New(config.Executor, auth.Config{Aliases: config.Table.Aliases, Log: config.Log})
	}
	return config
}
