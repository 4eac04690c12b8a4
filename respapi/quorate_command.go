package respapi

import (
	"context"
	"encoding/json"
	"errors"
	"slices"
	"strconv"
	"strings"

	"github.com/quorate/quorate/internal/base/inner"
	"github.com/quorate/quorate/internal/base/lineage"
	"github.com/quorate/quorate/internal/calls/nodeinfo"
	"github.com/quorate/quorate/internal/resp"
)

// quorateCommands returns the commands that Redis does not have.
func quorateCommands() map[string]*command {
	commands := map[string]*command{
		"QUORATE": {
			docs: NewDocs("quorate", -2, "noscript", "server", "A container for Quorate commands"),
			subcommands: map[string]*command{
				"BELONGS-TO": {
					docs:    NewDocs("quorate|belongs-to", 3, "noscript", "server", "Returns the given id if the node is in that cluster or in its recovery, and otherwise nil"),
					handler: quorateBelongsTo, noAuth: true, noMulti: true,
				},
				"EXECUTE": {
					docs:    NewDocs("quorate|execute", 4, "write", "server", "Runs calls in the binary format of Quorate's clients"),
					handler: addFrame, noMulti: true, batched: true,
				},
				"EXECUTE-WAITING": {
					docs:    NewDocs("quorate|execute-waiting", 6, "write", "server", "Runs one call in the binary format, waiting while its operation is blocked"),
					handler: executeWaitingFrame, noMulti: true,
				},
				"EXECUTE-LONG": {
					docs:    NewDocs("quorate|execute-long", 4, "readonly", "server", "Runs queries in the binary format that need more than the call timeout"),
					handler: executeLongFrame, noMulti: true,
				},
				"POLL": {
					docs:    NewDocs("quorate|poll", 6, "write", "server", "Runs one call in the binary format, and fails without effect if its operation is blocked"),
					handler: addPollFrame, noMulti: true, batched: true,
				},
				"WAIT": {
					docs:    NewDocs("quorate|wait", -4, "write", "generic", "Runs a command, waiting up to the given number of milliseconds while its operation is blocked"),
					handler: handleOptions, immediate: true, batched: true,
				},
				"SHAPES": {
					docs:    NewDocs("quorate|shapes", -3, "noscript", "server", "Declares the shapes of the arguments and results for QUORATE EXECUTE on this connection"),
					handler: quorateShapes, noMulti: true,
				},
				"CLUSTER": {docs: NewDocs("quorate|cluster", 2, "noscript", "server", "Returns the id of the node's cluster, the Redis addresses of its members, and the clusters from which it was recovered or restored"), handler: quorateCluster},
				"HEALTH":  {docs: NewDocs("quorate|health", -2, "noscript", "server", "Returns OK if the node can serve, and otherwise an error with the reason"), handler: quorateHealth},
				"STATUS":  {docs: NewDocs("quorate|status", 2, "noscript", "server", "Returns the status of the node as JSON"), handler: quorateStatus},
				"RECOVER": {
					docs:    NewDocs("quorate|recover", -3, "noscript", "server", "Plans (PLAN) or performs (YES) the recovery of a cluster after permanent loss of quorum"),
					handler: recoverCluster,
				},
				"STOPPING": {
					docs:    NewDocs("quorate|stopping", -3, "noscript", "server", "Marks the node for 10 seconds as one that will be stopped when the named voters can serve"),
					handler: markStopping,
				},
				"HELP": {docs: NewDocs("quorate|help", 2, "noscript", "server", "Show helpful text about the different subcommands"), handler: help},
			},
		},
		"ONCE": {
			docs: NewDocs("once", -3, "write", "generic", "Runs a command with an id: retries take effect once"), arity: -3,
			handler: handleOptions, immediate: true, batched: true,
		},
		"STALE": {
			docs: NewDocs("stale", -3, "readonly", "generic", "Runs a read that may be stale by up to the given number of milliseconds"), arity: -3,
			handler: handleOptions, immediate: true, batched: true,
		},
	}
	addVerbs(commands["QUORATE"].subcommands)
	return commands
}

// quorateCluster answers QUORATE CLUSTER. Clients of Quorate use it on each connection, so that
// they send no calls to a node of another cluster, and to learn the addresses of the others.
func quorateCluster(c *conn, _ [][]byte) {
	member := c.server.member
	id := member.Cluster()
	if id == "" && member.Clustered {
		reason := "the node " + resp.NotJoinedText
		if err := member.Health(); err != nil {
			reason = err.Error() + "; " + reason // it says when to run init
		}
		c.replyError(prefixAgain, reason)
		return
	}
	answer := []resp.Value{resp.BulkValue(id)}
	descent := member.Descent()
	for _, field := range slices.Concat(member.RESPAddrs(), member.Ended(), descent.Fields(), nodeinfo.SizeLimitFields(c.server.config.Service), member.Leader.Fields()) {
		answer = append(answer, resp.BulkValue(field))
	}
	c.reply(resp.ArrayValue(answer...))
}

// quorateBelongsTo answers QUORATE BELONGS-TO <cluster>. It needs no login, so that a client can check before it sends a
// password, and it tells no id that the client does not know.
func quorateBelongsTo(c *conn, args [][]byte) {
	member := c.server.member
	history := lineage.History{Ancestors: member.Descent().Ancestors, Recovered: member.Ended()}
	if id := string(args[2]); id == member.Cluster() || history.IsRecoveryOf(id) {
		c.reply(resp.BulkValue(id))
		return
	}
	c.reply(resp.Value{})
}

// quorateHealth answers QUORATE HEALTH [PROGRESS] from memory. With PROGRESS the answer is an array, by which the Go
// client compares nodes: OK or the reason, the run id of the server, the revision of the state, and the call timeout
// in milliseconds.
func quorateHealth(c *conn, args [][]byte) {
	verdict := "OK"
	err := c.server.member.Health()
	if err != nil {
		verdict = cannotServe(err)
	}
	switch {
	case len(args) == 3 && strings.EqualFold(string(args[2]), "PROGRESS"):
		revision, _ := c.server.member.AwaitRevision(c.server.base, 0) // every state has reached 0
		timeout := strconv.FormatInt(c.server.member.CallTimeout.Milliseconds(), 10)
		c.reply(resp.ArrayValue(resp.BulkValue(verdict), resp.BulkValue(c.server.runID), resp.BulkValue(strconv.FormatUint(revision, 10)), resp.BulkValue(timeout)))
	case len(args) > 2:
		c.reply(ErrorReply(syntaxError()))
	case err != nil:
		c.replyError(prefixAgain, verdict)
	default:
		c.replyOK()
	}
}

// markStopping answers QUORATE STOPPING <awaited voter> [<awaited voter> ...]. It must work without a majority, and is
// repeated every second, so it adds nothing to the audit trail.
// The preStop hook sends it. It needs +@admin, and sets stopping in the status of the node for 10 s.
func markStopping(c *conn, args [][]byte) {
	if c.server.config.MarkStopping == nil {
		c.reply(ErrorReply(errorf("this server cannot mark its node as stopping")))
		return
	}
	ctx, cancel := c.callContext(c.server.config.Timeout)
	defer cancel()
	if err := c.server.config.Users.CheckAdmin(ctx); err != nil {
		c.reply(ErrorReply(err))
		return
	}
	var awaited []string
	for _, member := range args[2:] {
		awaited = append(awaited, string(member))
	}
	c.server.config.MarkStopping(awaited...)
	c.replyOK()
}

// recoverCluster answers QUORATE RECOVER PLAN|YES [<lost member> ...] with JSON.
func recoverCluster(c *conn, args [][]byte) {
	confirmed := strings.EqualFold(string(args[2]), "yes")
	if c.server.config.Recover == nil || !confirmed && !strings.EqualFold(string(args[2]), "plan") {
		c.reply(ErrorReply(errorf("use QUORATE RECOVER PLAN or YES, on a node of a cluster")))
		return
	}
	var lost []string
	for _, member := range args[3:] {
		lost = append(lost, string(member))
	}
	ctx, cancel := c.callContext(c.server.config.Timeout)
	defer cancel()
	if confirmed {
		inner.Of(c.server.config.Users).LogAction(ctx, "recover")
	}
	found, err := c.server.config.Recover(ctx, confirmed, lost)
	text, bad := json.Marshal(found)
	if err = errors.Join(err, bad); err != nil {
		c.reply(ErrorReply(err))
		return
	}
	c.reply(resp.BulkValue(string(text)))
}

// quorateStatus answers QUORATE STATUS.
func quorateStatus(c *conn, _ [][]byte) {
	ctx, cancel := c.callContext(c.server.config.Timeout)
	defer cancel()
	text, err := c.server.statusFor(ctx)
	if err != nil {
		c.reply(ErrorReply(err))
		return
	}
	c.reply(resp.BulkValue(string(text)))
}

// status returns the status of the node as JSON, for the server's own use.
func (s *Server) status() ([]byte, error) { return s.statusFor(s.base) }

// statusFor returns the status of the node as JSON, as the user of ctx may see it.
func (s *Server) statusFor(ctx context.Context) ([]byte, error) {
	if s.config.Status == nil {
		return nil, errorf("this server does not report a status")
	}
	ctx, cancel := context.WithTimeout(ctx, s.config.Timeout)
	defer cancel()
	text, err := json.Marshal(s.config.Status(ctx))
	if err != nil {
		s.config.Log.Error("encode the status", "error", err)
		return nil, errorf("internal: the status cannot be encoded, see the log")
	}
	return text, nil
}
