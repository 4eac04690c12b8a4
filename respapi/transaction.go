package respapi

import (
	"bytes"
	"context"
	"hash/maphash"
	"slices"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/base/invariant"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/calls/callargs"
	"github.com/quorate/quorate/internal/calls/callreply"
	"github.com/quorate/quorate/internal/core"
	"github.com/quorate/quorate/internal/resp"
	"github.com/quorate/quorate/internal/types/args"
)

// Limits of one transaction, at the default size limit.
const (
	// queueBytesMax bounds the arguments between MULTI and EXEC. More do not fit one call.
	queueBytesMax = quorate.ArgsBytesMax
	// queueCallsMax bounds the commands: each is encoded with its name and the number of its
	// arguments.
	queueCallsMax = callargs.CountMax / 4
	// queueArgsMax bounds the arguments of all commands including names, because empty ones cost
	// memory too. Each is encoded beside the name and the count of its command, so fewer than these
	// fit one call.
	queueArgsMax = 2 * callargs.CountMax
	// watchedMax bounds the keys of WATCH. With 4 KiB each they take 4 MiB.
	watchedMax = 1024
)

// Memory of queued commands beside their bytes.
const (
	// argumentBytes is the size of a slice header.
	argumentBytes = 24
	// commandBytes is the size of a queued, with space for as many again, and the rounding of two
	// small allocations.
	commandBytes = 2*40 + 2*16
	// queueMemoryMax bounds the memory of a queue, with an eighth for the rounding of large
	// allocations.
	queueMemoryMax = 8 << 20
)

const _ = uint(queueMemoryMax*8/9 - queueBytesMax - queueArgsMax*argumentBytes - queueCallsMax*commandBytes)

// queue holds the commands between MULTI and EXEC.
type queue struct {
	calls []queued
	// args and bytes count the arguments of all calls.
	args   int
	bytes  int
	broken bool // EXEC will refuse to run
	// database is what conn.database will be after the queued SELECT commands.
	database int
	// scripts has the texts of the queued EVAL commands, by their hashes. Equal texts count once, and share their memory.
	scripts map[uint64][]byte
}

// queued is one command of a queue.
type queued struct {
	cmd      *command
	args     [][]byte // with the names
	database int
}

// watch is a watched key and its value at the time of WATCH.
type watch struct {
	key  string // from keyInDatabase
	seen callargs.Condition
}

// transactionCommands returns MULTI and the commands that belong to it.
func transactionCommands(config Config) map[string]*command {
	all := map[string]*command{
		"MULTI":   {handler: multi, immediate: true},
		"EXEC":    {handler: func(c *conn, _ [][]byte) { c.exec("") }, immediate: true},
		"DISCARD": {handler: discard, immediate: true},
	}
	if config.Table.Watch != nil {
		all["WATCH"] = &command{handler: watchKeys, immediate: true}
		all["UNWATCH"] = &command{handler: func(c *conn, _ [][]byte) {
			c.unwatch()
			c.replyOK()
		}}
	}
	return all
}

func multi(c *conn, _ [][]byte) {
	if c.queue != nil {
		c.reply(ErrorReply(errorf("MULTI calls can not be nested")))
		return
	}
	c.queue = &queue{database: c.database}
	c.updateInfo()
	c.replyOK()
}

func discard(c *conn, _ [][]byte) {
	if c.queue == nil {
		c.reply(ErrorReply(errorf("DISCARD without MULTI")))
		return
	}
	c.endTransaction()
	c.replyOK()
}

// updateInfo updates what CLIENT LIST shows.
func (c *conn) updateInfo() {
	queued := -1
	if c.queue != nil {
		queued = len(c.queue.calls)
	}
	c.info.setTransaction(queued, len(c.watched))
}

// endTransaction clears the state of MULTI and WATCH.
func (c *conn) endTransaction() {
	c.queue = nil
	c.unwatch()
}

// unwatch clears the state of WATCH. It is not called between MULTI and EXEC.
func (c *conn) unwatch() {
	c.watched = nil
	c.held.Shrink(c.transactionBytes)
	c.transactionBytes = 0
	c.updateInfo()
}

// holdTransaction takes memory for what MULTI or WATCH keeps, and returns false if there is none.
func (c *conn) holdTransaction(size int, args ...[]byte) bool {
	for _, arg := range args {
		size += argumentBytes + len(arg)
	}
	if !c.held.Grow(size) {
		return false
	}
	c.transactionBytes += size
	return true
}

// enqueue adds a command to the queue.
func (c *conn) enqueue(cmd *command, args [][]byte) {
	q := c.queue
	q.args += len(args)
	script, repeated := q.repeatedScript(cmd, args)
	if repeated {
		args = slices.Concat(args[:1], [][]byte{nil}, args[2:]) // it neither counts nor is copied
	}
	for _, arg := range args {
		q.bytes += len(arg)
	}
	if !c.holdTransaction(commandBytes, args...) {
		q.broken, q.calls = true, nil
		c.reply(ErrorReply(callreply.ErrNoMemory))
		return
	}
	if limit := bridge.Scaled(c.server.config.Service, queueBytesMax); q.bytes > limit || q.args > queueArgsMax || len(q.calls) == queueCallsMax {
		advice := ""
		if q.args <= queueArgsMax && len(q.calls) < queueCallsMax { // the counts do not grow with the size limit
			advice = core.SizeAdviceFor(c.server.config.Service.SizeLimit())
		}
		q.broken, q.calls = true, nil
		c.reply(ErrorReply(errorf("the transaction exceeds the limit of %d bytes, %d arguments or %d commands%s", limit, queueArgsMax, queueCallsMax, advice)))
		return
	}
	if cmd.name == "select" {
		q.database, _ = c.selection(args[1], q.database) // EXEC returns the error
	}
	if !q.broken {
		kept := copyArgs(args)
		if repeated {
			kept[1] = script
		} else if cmd.hasScript(args) {
			q.addScript(kept[1])
		}
		q.calls = append(q.calls, queued{cmd, kept, q.database})
	}
	c.updateInfo()
	c.replySimple("QUEUED")
}

// scriptSeed hashes the texts of queued scripts. After a collision, a text only counts again.
var scriptSeed = maphash.MakeSeed()

// hasScript reports whether the first argument after the name is a script that a transaction can repeat.
func (cmd *command) hasScript(words [][]byte) bool {
	return cmd.takesScript && len(words) > 1 && len(words[1]) <= args.RepeatedBytesMax
}

func (q *queue) addScript(text []byte) {
	if q.scripts == nil {
		q.scripts = make(map[uint64][]byte)
	}
	q.scripts[maphash.Bytes(scriptSeed, text)] = text
}

// repeatedScript returns the script of a command if an earlier command of the queue has the same text.
func (q *queue) repeatedScript(cmd *command, args [][]byte) (text []byte, repeated bool) {
	if !cmd.hasScript(args) {
		return nil, false
	}
	text, found := q.scripts[maphash.Bytes(scriptSeed, args[1])]
	return text, found && bytes.Equal(text, args[1])
}

// copyArgs copies arguments, which share memory with their whole pipeline. An empty argument stays
// different from nil.
func copyArgs(args [][]byte) [][]byte {
	size := 0
	for _, arg := range args {
		size += len(arg)
	}
	kept, bytes := make([][]byte, len(args)), make([]byte, 0, size)
	for i, arg := range args {
		begin := len(bytes)
		bytes = append(bytes, arg...)
		kept[i] = bytes[begin:len(bytes):len(bytes)]
	}
	return kept
}

// watchKeys answers WATCH: it reads the keys now, and EXEC makes the results conditions.
func watchKeys(c *conn, args [][]byte) {
	if c.queue != nil {
		c.reply(ErrorReply(errorf("WATCH inside MULTI is not allowed")))
		return
	}
	known := make(map[string]bool)
	for _, w := range c.watched {
		known[w.key] = true
	}
	var added []watch
	var calls []quorate.Call
	for _, arg := range args[1:] {
		key := string(keyInDatabase(c.database, arg))
		if known[key] {
			continue // the first WATCH counts
		}
		known[key] = true
		call := c.server.watchCall(key)
		calls = append(calls, call)
		added = append(added, watch{key, callargs.Condition{Call: callargs.InTxn(call)}})
	}
	if len(c.watched)+len(added) > watchedMax {
		c.reply(ErrorReply(errorf("cannot watch more than %d keys", watchedMax)))
		return
	}
	if !c.holdTransaction(0, args[1:]...) {
		c.reply(ErrorReply(callreply.ErrNoMemory))
		return
	}
	var seen []watch
	for i, reply := range c.execute(calls) {
		if empty := len(added[i].key) == 1; empty && quorate.CodeOf(reply.Err) == quorate.CodeInvalid {
			continue // nothing can be stored under it
		}
		if reply.Err != nil && !dependsOnState(quorate.CodeOf(reply.Err)) {
			c.reply(ErrorReply(notApplied(reply.Err)))
			return
		}
		added[i].seen.Equals, added[i].seen.Fails = reply.Value, string(quorate.CodeOf(reply.Err))
		seen = append(seen, added[i])
	}
	c.watched = append(c.watched, seen...)
	c.updateInfo()
	c.replyOK()
}

// dependsOnState reports whether an error is caused by the value of the key, and stays the same as
// long as that does.
func dependsOnState(code quorate.Code) bool {
	switch code {
	case quorate.CodeNotFound, quorate.CodeWrongType, quorate.CodeConflict, quorate.CodeOverflow, quorate.CodeFailed:
		return true
	}
	return false
}

// exec answers EXEC: all queued commands are one call. Commands about the connection and the server
// are not part of it, and are answered after it.
func (c *conn) exec(id quorate.CallID) {
	q, watched := c.queue, c.watched
	if q == nil {
		c.reply(ErrorReply(errorf("EXEC without MULTI")))
		return
	}
	c.endTransaction()
	switch {
	case (id != "" || !q.broken && (len(watched) > 0 || q.needsMajority())) && c.sendsAway():
		c.reply(ErrorReply(q.redirect(c)))
		return
	case q.broken:
		aborted := &Error{Prefix: "EXECABORT", Text: "Transaction discarded because of previous errors."}
		if reply, found := c.recall(guessCall("TXN", nil, aborted), id); found {
			c.reply(Answer(reply))
		} else {
			c.reply(ErrorReply(aborted))
		}
		return
	case id != "" && len(watched) > 0:
		// A retry would find the keys changed by the first attempt, and would ask for something
		// else with the same id.
		c.reply(ErrorReply(errorf("ONCE cannot be combined with WATCH")))
		return
	}
	ones, txn := c.server.transaction(q.calls, watched)
	finishCount := c.server.countReceivers(ones)
	result, revision, err := c.runTransaction(txn, id)
	c.awaitCount(finishCount)
	if id != "" && (len(txn.Then) == 0 || quorate.CodeOf(err) == quorate.CodeIDReused) {
		// The first attempt may have had the commands that were left out now.
		if reply, found := c.recallTransaction(ones, id); found {
			result, revision, err = readTransaction(reply)
		}
	}
	switch {
	case err != nil:
		c.reply(ErrorReply(err))
		return
	case !result.Held:
		c.reply(resp.NullArrayValue())
		return
	}
	sent := 0
	for i := range ones {
		if ones[i].cmd != nil && ones[i].refused == nil {
			sent++
		}
	}
	invariant.Must(len(result.Results) == sent, "a transaction returns one result for each call")
	c.replyEach(q.calls, ones, result.Results, revision)
}

// needsMajority reports whether one of the commands does.
func (q *queue) needsMajority() bool {
	return slices.ContainsFunc(q.calls, func(call queued) bool { return call.cmd.needsMajority() })
}

// redirect returns the error for EXEC on a node that sends its clients away. It has the slot of the first command.
func (q *queue) redirect(c *conn) error {
	if len(q.calls) == 0 {
		return c.redirect(c.server.commands["EXEC"], make([][]byte, 1))
	}
	return c.redirect(q.calls[0].cmd, q.calls[0].args)
}

// transaction makes one call of the queued commands. It leaves out those with invalid arguments and
// those of this package.
func (s *Server) transaction(calls []queued, watched []watch) ([]pendingCall, callargs.Txn) {
	txn := callargs.Txn{Each: true}
	for _, w := range watched {
		txn.If = append(txn.If, w.seen)
	}
	ones := make([]pendingCall, len(calls))
	for i, call := range calls {
		if !call.cmd.replicated() {
			continue
		}
		one := &ones[i]
		one.cmd, one.args, one.database = call.cmd, call.args[1:], call.database
		if s.prepare(one); one.refused == nil {
			_, one.refused = bridge.Check(s.config.Service, s.guard.Validate(s.config.Service, []quorate.Call{one.call}, nil)[0])
		}
		if one.refused == nil {
			txn.Then = append(txn.Then, callargs.InTxn(one.call))
		}
	}
	return ones, txn
}

// replicated reports whether the command is part of the call that EXEC makes.
func (cmd *command) replicated() bool {
	return cmd.operation != nil || cmd.table != nil
}

// runTransaction runs the call, unless it is empty, and also returns its revision.
func (c *conn) runTransaction(txn callargs.Txn, id quorate.CallID) (callargs.TxnResult, uint64, error) {
	if len(txn.If)+len(txn.Then) == 0 {
		return callargs.TxnResult{Held: true}, 0, nil
	}
	ctx, cancel := context.WithTimeout(c.server.health.calls(), c.server.config.Timeout)
	defer cancel()
	call, err := callargs.FittingTxnCall(c.server.config.Service, txn)
	if err != nil {
		return callargs.TxnResult{}, 0, err
	}
	call.ID = id
	var reply quorate.Reply
	c.out.whileExecuting(func() { reply = c.executeUntil(ctx, []quorate.Call{call})[0] })
	return readTransaction(reply)
}

// readTransaction returns the result and the revision in the reply to a transaction.
func readTransaction(reply quorate.Reply) (callargs.TxnResult, uint64, error) {
	if reply.Err != nil {
		return callargs.TxnResult{}, 0, reply.Err
	}
	result, err := callargs.ReadTxn(reply.Value)
	return result, reply.Revision, err
}

// replyEach sends the replies of the transaction with a revision.
func (c *conn) replyEach(calls []queued, ones []pendingCall, results []quorate.Reply, revision uint64) {
	c.out.beginExec(len(calls), c.replyMode.muted())
	defer c.out.endExec()
	for i, call := range calls {
		errors := c.errors
		switch {
		case !call.cmd.replicated():
			call.cmd.handler(c, call.args)
		case ones[i].refused != nil:
			c.reply(ErrorReply(ones[i].refused))
		default:
			if value := ones[i].answer(results[0]); !c.replyMode.muted() {
				c.appendReply(value)
			}
			if c.tracker.wants(call.cmd) {
				c.tracker.replied(&ones[i], revision, true)
			}
			results = results[1:]
		}
		call.cmd.stats.ran(0, c.errors > errors) // EXEC has the time of all
	}
}
