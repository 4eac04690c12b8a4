// Package httpapi serves the operations of a service over HTTP with JSON.
//
// A request that contains anything unknown is refused and does not reach the Executor.
//
//	POST /inc  {"key":1,"value":5}           the name of any operation in lower case
//	POST /v1/INC  {"key":1,"value":5}        the same; the name in any case
//	     Authorization: Bearer 9c1e…         or Basic; see package auth
//	     Quorate-Timeout: 500ms              1ms to 60s, or plain milliseconds; default 5s
//	     Quorate-Wait: 30s                   wait while the operation is blocked, up to 20m; see quorate.Wait
//	     Idempotency-Key: 7f3a…              retries under this id take effect once
//	     Quorate-Cluster: 5c1f…              a node of another cluster refuses the request with 421
//	     Traceparent: 00-4bf9…-00f0…-01      reaches the operation: see quorate.View.Context
//	     ?stale=500ms                        for queries: the state may be this old
//
//	200  {"value":7,"revision":18}
//	200  {"value":7,"revision":18,"age":"12ms"} with ?stale: sees all that was acknowledged 12 ms ago
//	409  {"error":"key \"1\" holds a string, not an integer","code":"wrong_type","outcome":"not_applied"}
//
//	GET  /v1/operations                      all operations, with JSON Schemas of arguments and results
//	GET  /v1/openapi.json                    the same for client generators; see OpenAPI
//	GET  /v1/status                          ?content_hash=true adds content_hash and content_index
//	GET  /v1/members                         the members of the cluster
//	POST /v1/members/remove {"member":"n3"}       name, id or peer address of a member
//	POST /v1/members/make-leader {"member":"n2"}  transfers leadership
//	POST /v1/members/set-voters {"voters":5}      changes the number of voters
//	POST /v1/cluster/init {"voters":3}       founds the cluster; see node.Node.Init
//	GET  /v1/upgrade/status                  the level of the cluster; see node.Upgrade
//	POST /v1/upgrade/finish                  raises the level, and returns the same status
//	POST /v1/integrity/verify                verifies the data of all members; see node.Verification
//	POST /v1/integrity/choose {"member":"n2"}  makes the members that differ take the data of that member
//	GET  /v1/backup                          a backup of the whole state; see node.VerifyBackup
//	GET  /v1/tables                          the names of the tables, and their fields, indexes and totals
//	GET  /v1/tables/{name}?from=…            a page of rows; pass next as from for the next page
//	GET  /v1/tables/{name}?key=…             the page that begins at a key; repeat key for each leading field of a struct
//	POST /v1/rows/list {"table":"jobs"}      the rows of a rows.Query as JSON lines, and then {"end":{"rows":N}}
//	POST /v1/acl {"args":["LIST"]}           users; see auth.Users.Command
//	GET  /livez                              200 if the process runs; needs no leader
//	GET  /readyz                             200, or 503 with the reason
//	GET  /readyz?local                       the same, regardless of the other nodes
//
// The fields of an error are:
//
//	error    the message
//	code     a code from package quorate or from the service
//	field    the invalid field of the body, such as then[0].inc.key
//	outcome  not_applied or unknown, for commands and for status 503
//	value    the data of the error; for a conflict of put or cas, the current value, which can be null
//
// A write without an Idempotency-Key whose outcome is unknown has the status 504 instead of 503, because
// 503 indicates that a retry is safe.
//
// To serve an operation or a watch on your own mux, behind your own login, declare it with Handle or HandleWatch. ReadArgs,
// CallID, WriteResult, WriteError and StatusOf are for a handler that does more than one call. RegisterStatus gives your own
// error codes a status, everywhere.
package httpapi

import (
	"bytes"
	"context"
	"crypto/tls"
	"io"
	"log/slog"
	"net/http"
	"sync"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/auth"
	"github.com/quorate/quorate/internal/base/inner"
	"github.com/quorate/quorate/internal/base/logqueue"
	"github.com/quorate/quorate/internal/base/share"
	"github.com/quorate/quorate/internal/base/syncmap"
	"github.com/quorate/quorate/internal/calls/admin"
	"github.com/quorate/quorate/internal/calls/nodeinfo"
	"github.com/quorate/quorate/internal/calls/usercode"
	"github.com/quorate/quorate/internal/sys/httpserver"
	"github.com/quorate/quorate/rows"
)

// Config configures a Server. Executor is required.
type Config struct {
	// Executor runs the calls.
	Executor quorate.Executor
	// Service defines the operations that have routes. Default: the Executor's service.
	Service *quorate.Service
	// Status returns the response of GET /v1/status, which must encode as a JSON object.
	// Without it, the route does not exist.
	Status func(context.Context) any
	// ContentHash returns a hash of the state and the index of that state. Without it, GET
	// /v1/status has no content_hash.
	ContentHash func(context.Context) (hash string, index uint64, err error)
	// Members returns the members of the cluster for GET /v1/members. RemoveMember and MakeLeader serve POST
	// /v1/members/remove and POST /v1/members/make-leader. If a function is nil, its route does not exist.
	Members                  func(context.Context) any
	RemoveMember, MakeLeader func(ctx context.Context, member string) error
	// Init serves POST /v1/cluster/init, and returns its response. voters is 0 for the default. SetVoters serves POST
	// /v1/members/set-voters. If a function is nil, its route does not exist.
	Init      func(ctx context.Context, voters int) (any, error)
	SetVoters func(ctx context.Context, voters int) error
	// UpgradeStatus returns the response of GET /v1/upgrade/status, and FinishUpgrade serves POST
	// /v1/upgrade/finish. The routes exist if both are set.
	UpgradeStatus func(context.Context) any
	FinishUpgrade func(context.Context) error
	// Verify returns the response of POST /v1/integrity/verify, which requires +@admin and has no time limit. Without it,
	// the route does not exist.
	Verify func(context.Context) (any, error)
	// ChooseCopy serves POST /v1/integrity/choose in the same way.
	ChooseCopy func(ctx context.Context, member string) error
	// Backup writes a backup of the state for GET /v1/backup. Without it, the route does not exist.
	Backup func(ctx context.Context, w io.Writer) error
	// View reads the rows for GET /v1/tables/{name}, as Node.View does. These routes require +@admin. Without it,
	// the routes for tables do not exist.
	View func(ctx context.Context, fn func(*quorate.View) error, options ...quorate.Option) error
	// Rows, if not nil, serves POST /v1/rows/get, put, delete and restore to administrators.
	Rows *rows.Editor
	// Routes holds additional routes, keyed by http.ServeMux pattern, such as "GET /metrics". Like all other
	// routes they require a login, but they require no particular rights. The context of their requests ends with
	// Shutdown, and within a second after the login has become invalid.
	Routes map[string]http.Handler
	// Page serves GET / to browsers, and the paths below /ui/, without a login: see package web. While the cluster
	// has no login, it is served on loopback only.
	Page http.Handler
	// Ready returns nil once the node can serve. If ctx ends first, it returns the reason
	// why the node cannot serve. Default: always nil.
	Ready func(context.Context) error
	// LocallyReady returns the reason why the node could not serve even if there were a leader. Default:
	// always nil.
	LocallyReady func() error
	// Hosts lists the host names that clients use for this server, without a port. A name that begins
	// with a dot matches all names that end with it. Serve refuses requests for other names, except
	// localhost, names without a dot and IP addresses: they may come from a page of another site. A server of your own that
	// uses Handler must check the names itself, or with Server.CheckHost.
	Hosts []string
	// TLS, if not nil, is used by Serve. Only health checks are answered without TLS, unless AlsoPlain is set.
	TLS       *tls.Config
	AlsoPlain bool
	// Users authenticates clients by the Authorization header. If it is nil, that header is ignored and requests
	// run as the default user. In either case an outer handler can set the user with auth.As. Set Users if the
	// Executor is a wrapper without Unwrap; otherwise the backup and member routes are open to all clients.
	Users *auth.Users
	// Log receives internal errors. Default: slog.Default().
	Log *slog.Logger

	//lint:ignore U1000 package server reaches it through inner.Of
	verbsPart
}

// verbsPart has the administrative verbs if package server sets them. They replace the functions of a Config.
type verbsPart = inner.Part[[]admin.Verb]

// Server serves one service over HTTP.
type Server struct {
	config  Config
	member  nodeinfo.FoundMember
	guard   *usercode.Guard // nil without a node
	users   *auth.Users
	handler http.Handler
	http    *httpserver.Server
	mux     *http.ServeMux
	// overtime is checkOvertime, which would otherwise be allocated for each call. It is nil if the server has no Shutdown.
	overtime func() error
	// closing ends when Shutdown is called, and with it the backups that are being sent.
	closing context.Context
	close   context.CancelFunc
	// routes lists the routes in a sentence.
	routes string
	// catalog returns the response of GET /v1/operations, and openAPI that of GET /v1/openapi.json.
	catalog, openAPI func() []byte
	// buffers holds a *bytes.Buffer for each body or response.
	buffers sync.Pool
	// memory is for bodies and responses.
	memory *share.Pool
	// upkeepMemory replaces memory in the requests for upkeep.
	upkeepMemory *share.Pool
	// feeds has the memory of watches.
	feeds *nodeinfo.Feeds
	// wrappers is Config.Log, for the faults of middleware.
	wrappers wrapperLog
	// hashes, pages and verifications limit the content hashes, the pages of tables and the verifications in progress.
	hashes, pages, verifications slots
	// lists limits the lists of rows in progress.
	lists slots
	// logQueue is the queue of Config.Log, unless the caller has one.
	logQueue *logqueue.Queue
}

// New returns a Server. Call Serve, or mount its Handler on a server of your own.
func New(config Config) *Server {
	if config.Service == nil {
		config.Service = config.Executor.Service()
	}
	var logQueue *logqueue.Queue
	config.Log, logQueue = logqueue.Wrap(config.Log)
	if config.Ready == nil {
		config.Ready = func(context.Context) error { return nil }
	}
	if config.LocallyReady == nil {
		config.LocallyReady = func() error { return nil }
	}
	s := newServer(config)
	s.logQueue = logQueue
	s.catalog = sync.OnceValue(func() []byte { return newCatalog(config.Service) })
	s.openAPI = sync.OnceValue(func() []byte { return OpenAPI(config.Service) })
	s.hashes, s.verifications, s.pages = make(slots, hashesMax), make(slots, verificationsMax), make(slots, pagesMax)
	s.lists = make(slots, listsMax)
	if s.users = config.Users; s.users == nil {
		s.users = auth.New(config.Executor, auth.Config{Log: config.Log})
	}
	s.closing, s.close = context.WithCancel(context.Background())
	s.overtime = s.checkOvertime
	s.mux, s.routes = s.newMux()
	s.handler = s.harden(http.HandlerFunc(s.route), false)
	s.http = s.newHTTPServer(s.member.Memory.Connections())
	return s
}

// newServer returns the part of a Server that serves calls and watches, which is all that declared routes need.
func newServer(config Config) *Server {
	member := nodeinfo.FindMember(config.Executor)
	return &Server{
		config:       config,
		guard:        usercode.Of(config.Executor),
		member:       member,
		closing:      context.Background(),
		buffers:      sync.Pool{New: func() any { return new(bytes.Buffer) }},
		memory:       share.NewPool(member.Memory.Calls()),
		feeds:        nodeinfo.FindFeeds(config.Executor),
		wrappers:     wrapperLog{config.Log, new(syncmap.Map)},
		upkeepMemory: share.NewPool(member.Memory.Upkeep()),
	}
}

// Handler returns the handler of all routes, for a server of your own. It limits bodies; that
// server must limit connections, and check the Host header: see CheckHost.
func (s *Server) Handler() http.Handler { return s.handler }
