package redis

import (
	"context"
	"errors"
	"reflect"
	"strconv"
	"strings"
	"sync"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/redis/lua"
	"github.com/quorate/quorate/internal/redis/multidb"
	"github.com/quorate/quorate/internal/resp"
	"github.com/quorate/quorate/internal/types/args"
	"github.com/quorate/quorate/kv"
	"github.com/quorate/quorate/respapi"
	"github.com/quorate/quorate/values"
)

// Service is kv.Service with the operations that the commands for scripts, collections and messages need.
var Service = quorate.Define(kv.Service.Name(), kv.Service,
	runningScripts(bridge.BuiltInWrite[Eval]("EVAL", "Run a script in Lua 5.1 as one transaction. It calls Redis commands with redis.call.")),
	messages,
	bridge.BuiltInWrite[Publish]("PUBLISH", "Send a message to the clients that have subscribed to a channel with SUBSCRIBE."),
	bridge.BuiltInRead[Messages]("MESSAGES", "Return the messages published after a position. Messages are kept for 10 seconds."),
	settings,
	container(bridge.BuiltInWrite[SetEvents]("SETEVENTS", "Select the keyspace notifications that subscribers get, as CONFIG SET notify-keyspace-events does.")),
	bridge.BuiltInRead[GetEvents]("GETEVENTS", "Return the letters that select keyspace notifications."),
	container(bridge.BuiltInWrite[Write]("REDIS", "Run a Redis command on a hash, list, set, sorted set or stream, such as HSET user:7 name ann.")),
	container(bridge.BuiltInRead[Read]("REDIS_RO", "Run a Redis command that only reads a hash, list, set, sorted set or stream, such as HGETALL user:7.")))

// Eval runs a script in Lua 5.1 as one transaction, like EVAL in Redis. Its result is an integer, a
// string, none, or a list of these. A status or an error that the script returns is a map with the
// key ok or err. An error that it raises undoes all its writes.
type Eval struct {
	Script   string
	Keys     []string `doc:"KEYS in the script"`
	Args     []string `doc:"ARGV in the script"`
	ReadOnly *bool    `doc:"refuse commands that write"`
}

// runningScripts marks an operation whose first argument is a script.
func runningScripts(op quorate.Operation) quorate.Operation {
	bridge.Operation(&op).Info().Scripts = scriptCache{}
	return op
}

// Every script can be repeated in a transaction.
const _ = uint(args.RepeatedBytesMax - lua.ScriptBytesMax)

// scriptCache is the cache of package lua as a core.ScriptCache. A script's name is its SHA.
type scriptCache struct{}

func (scriptCache) Name(text []byte) (string, bool) {
	script, known := lua.FindText(text)
	if !known {
		return "", false
	}
	return script.SHA, true
}

func (scriptCache) Text(sha string) []byte {
	script, known := lua.Find(sha)
	if !known {
		return nil
	}
	return script.Source
}

// Validate compiles the script, so that compiling does not count against the transaction's time limit.
func (e Eval) Validate() error {
	if _, err := lua.Compile(e.Script); err != nil {
		return quorate.Errorf(quorate.CodeInvalid, "%s", compileError(err).Text)
	}
	return nil
}

// compileError returns the error of a script that cannot be compiled.
func compileError(err error) *respapi.Error {
	if flags, ok := errors.AsType[*lua.Error](err); ok {
		return &respapi.Error{Prefix: "ERR", Text: strings.TrimPrefix(flags.Text, "ERR ")}
	}
	return &respapi.Error{Prefix: "ERR", Text: "Error compiling script (new function): " + err.Error()}
}

// Apply implements quorate.Command.
func (e Eval) Apply(tx *quorate.Tx) (quorate.Value, error) {
	bridge.Handle(&tx.View).BeginSpan()
	defer bridge.Handle(&tx.View).EndSpan()
	script, err := lua.Compile(e.Script)
	if err != nil {
		return quorate.Value{}, e.Validate()
	}
	readOnly := e.ReadOnly != nil && *e.ReadOnly
	if readOnly && script.Flagged && script.Writes {
		return quorate.Value{}, quorate.Errorf(quorate.CodeInvalid, "Can not execute a script with write flag using *_ro command.")
	}
	readOnly = readOnly || !script.Writes
	_, at := bridge.StateOf(tx)
	defer multidb.SelectDatabase(&tx.View, at.Database) // the script may select another one
	script = script.On(at.Log, at.TimeMax, bridge.ServiceOf(&tx.View).SizeLimit())
	result, err := script.Run(e.Keys, e.Args, func(args [][]byte) respapi.Value { return callInScript(tx, args, readOnly) })
	switch {
	case errors.Is(err, lua.ErrTime):
		err = quorate.Errorf(quorate.CodeTooSlow, "%v", err)
	case errors.Is(err, lua.ErrMemory):
		err = quorate.Errorf(quorate.CodeTooLarge, "%v", err)
	}
	return result, err
}

// inScripts returns the commands that scripts can call.
var inScripts = sync.OnceValue(func() map[string]*respapi.Command {
	all := make(map[string]*respapi.Command)
	table := Table()
	for i := range table.Commands {
		all[table.Commands[i].Name] = &table.Commands[i]
	}
	return all
})

var errArityInScript = newError("Wrong number of args calling Redis command from script")

// callInScript runs a command of a script.
func callInScript(tx *quorate.Tx, args [][]byte, readOnly bool) respapi.Value {
	name := word(args[0])
	switch {
	case name == "PING" && len(args) == 1:
		return respapi.Simple("PONG")
	case (name == "PING" || name == "ECHO") && len(args) == 2:
		return respapi.Bulk(string(args[1]))
	case name == "SELECT":
		return selectInScript(tx, args[1:])
	case name == "TIME" && len(args) == 1:
		now := tx.Now().Add(-tx.ClockAhead())
		return respapi.Array(respapi.Bulk(strconv.FormatInt(now.Unix(), 10)), respapi.Bulk(strconv.Itoa(now.Nanosecond()/1000)))
	}
	cmd, ok := inScripts()[name]
	if !ok {
		return respapi.ErrorReply(respapi.NotInScripts(name))
	}
	if !validArity(cmd, len(args)) {
		return respapi.ErrorReply(errArityInScript)
	}
	if cmd.Call == nil || cmd.Wait != nil || strings.HasPrefix(name, "EVAL") {
		return respapi.ErrorReply(newError("This Redis command is not allowed from script"))
	}
	if cmd.Block != nil && cmd.Block(args[1:]) != nil {
		return respapi.ErrorReply(newError(cstring(args[0]) + " command is not allowed with BLOCK option from scripts"))
	}
	call, err := callOf(cmd, multidb.DatabaseOf(tx), args[1:])
	if err != nil {
		return respapi.ErrorReply(err)
	}
	if op, ok := bridge.Lookup(Service, &call); readOnly && ok && op.Writes() {
		return respapi.ErrorReply(newError("Write commands are not allowed from read-only scripts."))
	}
	value, err := bridge.CallInTx(tx, call)
	return cmd.Reply(args[1:], quorate.Reply{Value: value, Err: err})
}

// callOf returns the call of a command in a database.
func callOf(cmd *respapi.Command, database int, args [][]byte) (quorate.Call, error) {
	if cmd.CallIn != nil {
		return cmd.CallIn(database, args)
	}
	return cmd.Call(args)
}

// validArity reports whether a command accepts this number of arguments, including its name.
func validArity(cmd *respapi.Command, arguments int) bool {
	arity := int(cmd.Docs.Info.List()[1].Int())
	return arguments == arity || arity < 0 && arguments >= -arity
}

// scriptCommands returns the commands for scripts.
func scriptCommands() []respapi.Command {
	return []respapi.Command{
		{Name: "EVAL", Call: eval(false), Reply: scriptReply},
		{Name: "EVAL_RO", Call: eval(true), Reply: scriptReply},
		{Name: "EVALSHA", Call: evalSHA(false), Reply: scriptReply},
		{Name: "EVALSHA_RO", Call: evalSHA(true), Reply: scriptReply},
		{Name: "SCRIPT", Run: script},
	}
}

// eval returns EVAL script numkeys key … arg …, or EVAL_RO.
func eval(readOnly bool) func(args [][]byte) (quorate.Call, error) {
	return func(args [][]byte) (quorate.Call, error) {
		keys, err := parseInt(args[1])
		rest := args[2:]
		switch {
		case err != nil:
			return quorate.Call{}, err
		case keys < 0:
			return quorate.Call{}, newError("Number of keys can't be negative")
		case keys > int64(len(rest)):
			return quorate.Call{}, newError("Number of keys can't be greater than number of args")
		}
		e := Eval{Keys: stringsOf(rest[:keys]), Args: stringsOf(rest[keys:])}
		if readOnly {
			e.ReadOnly = &readOnly
		}
		return evalCall(e, args[0])
	}
}

// evalCall returns the call of e with a script. The call shares the memory of the text, because a pipeline or a transaction
// may hold thousands of calls of one long script.
func evalCall(e Eval, text []byte) (quorate.Call, error) {
	if _, compiles := lua.FindText(text); !compiles || len(text) == 0 {
		e.Script = string(text)
		call, err := Service.Call(e) // compiles the script
		if list := bridge.Raw(&call).Args; len(text) > 0 && len(list) > 0 {
			list[0] = text
		}
		return call, bridge.Service(Service).LeaveSizeToNode(bridge.Call(&call), err)
	}
	// The text is not even copied. The Executor checks the rest of the call.
	e.Script = "to be replaced"
	list, err := bridge.Service(Service).Qualified("EVAL").Encode(reflect.ValueOf(e))
	if err != nil {
		return quorate.Call{}, err
	}
	list[0] = text
	call := bridge.NewCall("EVAL", list)
	bridge.Raw(&call).Once = true // as Service.Call sets it
	return call, nil
}

// evalSHA returns EVALSHA sha1 numkeys key … arg …, or EVALSHA_RO. It is the same call as EVAL, so a retry
// with ONCE may use either. A node leaves the text out when it forwards the call.
func evalSHA(readOnly bool) func(args [][]byte) (quorate.Call, error) {
	run := eval(readOnly)
	return func(args [][]byte) (quorate.Call, error) {
		known, ok := lua.Find(string(args[0]))
		if !ok {
			return quorate.Call{}, &respapi.Error{Prefix: "NOSCRIPT", Text: "No matching script. Please use EVAL."}
		}
		return run(append([][]byte{known.Source}, args[1:]...))
	}
}

// scriptReply returns the result of a script.
func scriptReply(_ [][]byte, reply quorate.Reply) respapi.Value {
	if e, ok := errors.AsType[*quorate.Error](reply.Err); ok && e.Code == quorate.CodeFailed && !e.OutcomeUnknown {
		return scriptError(e.Message)
	}
	if reply.Err != nil {
		return respapi.ErrorReply(reply.Err)
	}
	return scriptResult(reply.Value)
}

func scriptResult(v quorate.Value) respapi.Value {
	switch v.Kind() {
	case values.KindInt:
		return respapi.Int(v.Int())
	case values.KindBytes:
		return respapi.Bulk(v.Text())
	case values.KindBool:
		return resp.BoolValue(v.Bool())
	case values.KindFloat:
		return resp.DoubleValue(v.Float())
	case values.KindList:
		return respapi.Array(scriptResults(v.List())...)
	case values.KindMap:
		if members := v.Field("map"); members.Kind() == values.KindList {
			return resp.MapValue(scriptResults(members.List())...)
		}
		if members := v.Field("set"); members.Kind() == values.KindList {
			return resp.SetValue(scriptResults(members.List())...)
		}
		if failed := v.Field("err"); failed.Kind() != values.KindNone {
			return scriptError(failed.Text())
		}
		return respapi.Simple(v.Field("ok").Text())
	}
	return null
}

func scriptResults(list []quorate.Value) []respapi.Value {
	replies := make([]respapi.Value, len(list))
	for i, element := range list {
		replies[i] = scriptResult(element)
	}
	return replies
}

// scriptError returns an error of a script, whose first word is the prefix.
func scriptError(text string) respapi.Value {
	prefix, rest, found := strings.Cut(text, " ")
	if !found {
		prefix, rest = "ERR", text
	}
	return respapi.ErrorReply(&respapi.Error{Prefix: prefix, Text: rest})
}

// script is SCRIPT LOAD, EXISTS, FLUSH, KILL or HELP. Each node knows the scripts that were sent to it.
func script(_ context.Context, _ quorate.Executor, args [][]byte) respapi.Value {
	switch name := word(args[0]); {
	case name == "LOAD" && len(args) == 2:
		loaded, err := lua.Compile(string(args[1]))
		if err != nil {
			return respapi.ErrorReply(compileError(err))
		}
		return respapi.Bulk(loaded.SHA)
	case name == "EXISTS" && len(args) > 1:
		known := make([]respapi.Value, len(args)-1)
		for i, sha := range args[1:] {
			_, ok := lua.Find(string(sha))
			known[i] = oneOrZero(values.Bool(ok))
		}
		return respapi.Array(known...)
	case name == "FLUSH" && (len(args) == 1 || len(args) == 2 && (word(args[1]) == "SYNC" || word(args[1]) == "ASYNC")):
		lua.Flush()
		return ok()
	case name == "FLUSH":
		return respapi.ErrorReply(newError("SCRIPT FLUSH only support SYNC|ASYNC option"))
	case name == "HELP" && len(args) == 1:
		return scriptHelp()
	case name == "KILL":
		return respapi.ErrorReply(&respapi.Error{Prefix: "NOTBUSY", Text: "No scripts in execution right now."})
	}
	return respapi.ErrorReply(newError("unknown subcommand '" + cstring(args[0]) + "'. Try SCRIPT HELP."))
}

func scriptHelp() respapi.Value {
	var lines []respapi.Value
	for _, line := range []string{
		"SCRIPT <subcommand> [<arg> [value] [opt] ...]. Subcommands are:",
		"EXISTS <sha1> [<sha1> ...]",
		"    Return whether this node knows the scripts.",
		"FLUSH [ASYNC|SYNC]",
		"    Make this node forget all scripts.",
		"LOAD <script>",
		"    Compile a script on this node, and return its SHA-1.",
		"HELP",
		"    Prints this help.",
	} {
		lines = append(lines, respapi.Simple(line))
	}
	return respapi.Array(lines...)
}

func stringsOf(args [][]byte) []string {
	list := make([]string, len(args))
	for i, arg := range args {
		list[i] = string(arg)
	}
	return list
}
