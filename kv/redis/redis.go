// Package redis implements the Redis commands of the built-in service. It maps each command to an
// operation of package kv, and the result to a reply. Commands on hashes, lists, sets and sorted sets
// have no such operation: they are functions of this package, which the operations REDIS and REDIS_RO
// call.
//
// Behavior, replies, error texts and the order of checks match Redis 7.0; docs/reference/redis.md lists the
// differences. A command is one operation and as atomic as in Redis, except KEYS, DBSIZE and
// FLUSHALL, which need several operations to cover all keys.
//
// Values in Redis are text. Text that represents a 64-bit integer is stored as an integer, so
// that other APIs see an integer. Other text is stored as a string. Commands work with the text
// of a value, however it is stored.
package redis

import (
	"bytes"
	_ "embed"
	"errors"
	"slices"
	"strconv"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/base/invariant"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/calls/callargs"
	"github.com/quorate/quorate/internal/redis/lua"
	"github.com/quorate/quorate/internal/resp"
	"github.com/quorate/quorate/kv"
	"github.com/quorate/quorate/respapi"
	"github.com/quorate/quorate/values"
)

// captured has the docs of redis-server 7.0.15 for the commands of this package.
// This test checks and updates it:
//
//	go test -tags=long ./kv/redis -run TestDocs_AreFromRedis [-rewrite]
//
//go:embed docs.resp3
var captured []byte

// Table returns the Redis commands of Service. The scripting commands fail on a service without EVAL.
// Each Table has its own SCAN cursors.
func Table() respapi.Table {
	docs, err := respapi.ReadDocs(captured)
	invariant.Must(err == nil, "docs.resp3 is valid: %v", err)
	commands := slices.Concat(stringCommands(), numberCommands(), expiryCommands(), keyCommands(), keyspaceCommands(), scriptCommands(), messageCommands(), tableOfCollections())
	streams := streamCommands()
	for i := range commands {
		d, found := docs[commands[i].Name]
		invariant.Must(found, "docs.resp3 has %s", commands[i].Name)
		commands[i].Docs = d
		// An operation of the service with one of these names hides the command.
		_, isStream := streams[commands[i].Name]
		commands[i].Fallback = isStream || commands[i].Name == "MOVE"
		acceptEmptyKey(&commands[i])
	}
	return respapi.Table{
		Commands: commands, Watch: watch, Messages: messagesAfter, Changes: changes, Events: events,
		Keys: new(keyCounters).keys, Aliases: aliases(commands), Scripts: lua.Count,
	}
}

// watch returns a query whose result changes with each write to the key.
func watch(key []byte) quorate.Call {
	return bridge.NewCall("VERSION", [][]byte{key})
}

// call returns the call of an operation. Arguments that are left out are nil.
func call(name string, args ...[]byte) (quorate.Call, error) {
	for len(args) > 0 && args[len(args)-1] == nil {
		args = args[:len(args)-1]
	}
	return bridge.NewCall(name, args), nil
}

// operation returns the Call of a command whose arguments are those of an operation.
func operation(name string) func(args [][]byte) (quorate.Call, error) {
	return func(args [][]byte) (quorate.Call, error) { return call(name, args...) }
}

// list returns the Call of a command whose last arguments are the elements of a list.
func list(name string) func(args [][]byte) (quorate.Call, error) {
	op, known := bridge.Lookup(Service, &quorate.Call{Name: name})
	invariant.Must(known, "%s is an operation", name)
	return func(args [][]byte) (quorate.Call, error) {
		made, err := callargs.FromText(op, args)
		if err != nil {
			return quorate.Call{}, err
		}
		return call(name, made...)
	}
}

// valueArg encodes text as an argument of type quorate.Value: an integer if it is one, and else a
// string, which needs another leading zero byte if it begins with one.
func valueArg(text []byte) []byte {
	if len(text) > 0 && text[0] == 0 {
		return append([]byte{0}, text...)
	}
	return text
}

// keyAndValue encodes a key and a text of type quorate.Value. Nearly all of them stay as they are.
func keyAndValue(args [][]byte) [][]byte {
	if len(args[1]) > 0 && args[1][0] == 0 {
		return [][]byte{args[0], valueArg(args[1])}
	}
	return args
}

// yes is an option that is set.
var yes = []byte{'1'}

// on encodes an option.
func on(given bool) []byte {
	if given {
		return yes
	}
	return nil
}

// newError returns an error with the prefix ERR.
func newError(text string) error { return &respapi.Error{Prefix: "ERR", Text: text} }

// Errors of several commands.
var (
	errSyntax     = newError("syntax error")
	errNotInteger = newError("value is not an integer or out of range")
	errNoSuchKey  = newError("no such key")
	errNotFloat   = newError("value is not a valid float")
	errWrongType  = &respapi.Error{Prefix: "WRONGTYPE", Text: "Operation against a key holding the wrong kind of value"}
)

// errInvalidExpire returns the error of an invalid expire time.
func errInvalidExpire(command string) error {
	return newError("invalid expire time in '" + command + "' command")
}

// errArity returns the error of a wrong number of arguments.
func errArity(command string) error {
	return newError("wrong number of arguments for '" + command + "' command")
}

// errorReply is the reply of a command to an error code of the operation.
type errorReply struct {
	code   quorate.Code
	answer respapi.Value
}

// mapError returns the errorReply of an error that Redis words differently.
func mapError(code quorate.Code, err error) errorReply {
	return errorReply{code, respapi.ErrorReply(err)}
}

// replyWith returns the Reply of a command: the converted result, or the reply to an error.
func replyWith(of func(quorate.Value) respapi.Value, errors ...errorReply) func(args [][]byte, reply quorate.Reply) respapi.Value {
	return func(_ [][]byte, reply quorate.Reply) respapi.Value {
		if reply.Err == nil {
			return of(reply.Value)
		}
		if isWrongType(reply.Err) {
			return respapi.ErrorReply(errWrongType)
		}
		code := quorate.CodeOf(reply.Err)
		for _, e := range errors {
			if e.code == code {
				return e.answer
			}
		}
		return respapi.ErrorReply(reply.Err)
	}
}

// isWrongType reports whether an operation on strings has found a collection.
func isWrongType(err error) bool {
	e, ok := errors.AsType[*quorate.Error](err)
	return ok && e.Code == quorate.CodeWrongType && e.Value.Kind() != values.KindNone
}

// null is the null reply.
var null respapi.Value

// text returns the text of a value, null if there is none, or an error for a collection.
func text(v quorate.Value) respapi.Value {
	switch v.Kind() {
	case values.KindNone:
		return null
	case values.KindList, values.KindMap:
		return respapi.ErrorReply(errWrongType)
	}
	return respapi.Bulk(v.String())
}

// texts returns a list of texts, with null for a collection.
func texts(v quorate.Value) respapi.Value {
	list := make([]respapi.Value, len(v.List()))
	for i, element := range v.List() {
		if kv.TypeOf(element) == kv.TypeString {
			list[i] = text(element)
		}
	}
	return respapi.Array(list...)
}

// usual returns a value in its usual form.
func usual(v quorate.Value) respapi.Value { return respapi.Answer(quorate.Reply{Value: v}) }

// pairsReply returns a map as pairs, of which RESP2 makes one array, and other values as usual.
func pairsReply(v quorate.Value) respapi.Value {
	reply := usual(v)
	if v.Kind() == values.KindMap {
		return resp.PairsValue(reply.List()...)
	}
	return reply
}

// integer returns an integer.
func integer(v quorate.Value) respapi.Value { return respapi.Int(v.Int()) }

// oneOrZero returns 1 for true.
func oneOrZero(v quorate.Value) respapi.Value {
	if v.Bool() {
		return respapi.Int(1)
	}
	return respapi.Int(0)
}

// constant returns the same reply for all values.
func constant(v respapi.Value) func(quorate.Value) respapi.Value {
	return func(quorate.Value) respapi.Value { return v }
}

// ok returns the reply OK.
func ok() respapi.Value { return respapi.Simple("OK") }

// word returns an argument as the name of an option, in upper case. As in C, a zero byte ends it,
// and only ASCII letters have two cases.
func word(arg []byte) string {
	if !slices.ContainsFunc(arg, func(c byte) bool { return c < 'A' || c > 'Z' }) {
		return string(arg)
	}
	arg, _, _ = bytes.Cut(arg, []byte{0})
	return string(bytes.Map(func(r rune) rune {
		if 'a' <= r && r <= 'z' {
			return r - 'a' + 'A'
		}
		return r
	}, arg))
}

// parseInt parses an integer in its canonical decimal form.
func parseInt(arg []byte) (int64, error) {
	const digitsMax = 20
	if len(arg) > digitsMax || slices.ContainsFunc(arg, func(c byte) bool { return c != '-' && (c < '0' || c > '9') }) {
		return 0, errNotInteger // the error of ParseInt would be allocated
	}
	n, err := strconv.ParseInt(string(arg), 10, 64)
	if err != nil || string(strconv.AppendInt(make([]byte, 0, digitsMax), n, 10)) != string(arg) {
		return 0, errNotInteger
	}
	return n, nil
}
