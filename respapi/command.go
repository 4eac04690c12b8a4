package respapi

import (
	"context"
	"iter"
	"time"

	"github.com/quorate/quorate"
)

// Table holds the Redis commands of a service. They take precedence over operations of the same
// name. Operations can be called by their names without a Table.
//
// If the service includes package kv, a client can SELECT a database. The server then runs all calls of a Table
// in that database, including the calls that Run and Keys make on their Executor.
type Table struct {
	Commands []Command
	// Watch returns a query whose result changes whenever the value of the key does. WATCH runs the query,
	// and EXEC makes its result a condition. The result is 0 or an error if there is no such key. Without
	// it there is no WATCH, and no command may wait.
	Watch func(key []byte) quorate.Call
	// Messages returns a query for the messages after a Position, in their order. Its result is a list of
	// lists: position, channel, text, and whether the channel is a shard channel. Without it there is no
	// SUBSCRIBE. The commands PUBLISH and SPUBLISH of the table, which send messages, return the number of
	// clients that get them, on all nodes that answer.
	Messages func(after []byte) quorate.Call
	// Changes yields which keys were written after a revision, as quorate.Table.Watch does, until ctx ends. It
	// yields as soon as the revision of the node has advanced, even if no key was written. Without it there is
	// no CLIENT TRACKING, and each change costs a query for each key on which a client is blocked.
	// It needs Watch and Messages. The Docs of a command say which keys it reads.
	Changes func(ctx context.Context, on quorate.Executor, after uint64) iter.Seq2[Changes, error]
	// Events returns the command that sets notify-keyspace-events, or for nil the query that returns it.
	// Without it there are no keyspace notifications. It needs Changes.
	Events func(classes *string) quorate.Call
	// Aliases maps the names of commands, and of categories with their @, to the operations that they stand
	// for in the rules of a user. All are in lower case.
	Aliases map[string][]string
	// Keys counts the keys for INFO. Without it INFO has no keyspace.
	Keys func(ctx context.Context, on quorate.Executor) (keys, expiring int64, err error)
	// Scripts counts the cached scripts for INFO. It may be nil.
	Scripts func() int
}

// Command maps a Redis command to a call of the service.
type Command struct {
	// Name is in upper case.
	Name string
	// Fallback leaves the name to an operation or an earlier Command that has it, instead of hiding that.
	Fallback bool
	// Docs describes the command. Without it, the command accepts any number of arguments, and
	// COMMAND does not list it.
	Docs Docs
	// Call returns the call for the arguments, which do not include the name. Their number has been
	// checked. Use Service.Call to build the call. An error is sent as the reply, as ERR followed
	// by its text, unless it is an *Error or a *quorate.Error. The arguments must not be modified,
	// and the call may keep them.
	Call func(args [][]byte) (quorate.Call, error)
	// CallIn, if set, is used instead of Call, which must be set too. It also gets the selected database.
	CallIn func(database int, args [][]byte) (quorate.Call, error)
	// Reply converts the service's reply into the reply for the client. Default: Answer.
	Reply func(args [][]byte, reply quorate.Reply) Value
	// Run, if set, runs a command that is not a single call. It is used instead of Call and Reply,
	// except in MULTI. A command without Call cannot be queued in MULTI.
	Run func(ctx context.Context, on quorate.Executor, args [][]byte) Value
	// Wait, if set, makes the command block: while its reply is null, it runs again when one of the keys has
	// changed. After the timeout the reply is null; a timeout of 0 waits forever. In MULTI it does not wait.
	Wait func(args [][]byte) (keys [][]byte, timeout time.Duration)
	// Block, if set, is used instead of Wait. It returns nil if the command does not block with these arguments.
	Block func(args [][]byte) *Blocking
}

// Blocking says how a command waits while its reply is null.
type Blocking struct {
	// Keys and Timeout are the results of Command.Wait.
	Keys    [][]byte
	Timeout time.Duration
	// TakesNothing indicates that the command consumes nothing, so each change wakes all clients that
	// are blocked in such a command, not only the client that has waited longest.
	TakesNothing bool
	// Retry, if set, performs each attempt after the first, and is given the reply to the first attempt. run runs
	// the command with the given arguments. The result is passed to Command.Reply. skipped is true if a key holds
	// data that only other commands can consume. By default the command runs with the same arguments, and keeps
	// waiting after WRONGTYPE.
	Retry func(first quorate.Reply, run func(args [][]byte) quorate.Reply) (reply quorate.Reply, skipped bool)
}

// blocking returns how the command waits with these arguments, or nil.
func (cmd *Command) blocking(args [][]byte) *Blocking {
	switch {
	case cmd == nil:
	case cmd.Block != nil:
		return cmd.Block(args)
	case cmd.Wait != nil:
		keys, timeout := cmd.Wait(args)
		return &Blocking{Keys: keys, Timeout: timeout}
	}
	return nil
}

// Docs describes a command. NewDocs creates Docs, and ReadDocs parses the Docs of Redis commands.
type Docs struct {
	// Info is the element of COMMAND INFO, an array: name, arity, flags, position of the keys, and
	// so on.
	Info Value
	// Text is the map that COMMAND DOCS has for the command.
	Text Value
}
