package redis

import (
	"math/rand/v2"
	"strconv"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/respapi"
)

// keyCommands returns the commands about single keys.
func keyCommands() []respapi.Command {
	noSuchKey := mapError(quorate.CodeNotFound, errNoSuchKey)
	return []respapi.Command{
		{Name: "DEL", Call: list("MDELETE"), Reply: replyWith(integer)},
		{Name: "UNLINK", Call: list("MDELETE"), Reply: replyWith(integer)},
		{Name: "EXISTS", Call: list("EXISTS"), Reply: replyWith(integer)},
		{Name: "TOUCH", Call: list("EXISTS"), Reply: replyWith(integer)},
		{Name: "TYPE", Call: operation("TYPE"), Reply: replyWith(status)},
		{Name: "RENAME", Call: operation("RENAME"), Reply: replyWith(constant(ok()), noSuchKey)},
		{Name: "RENAMENX", Call: renameNX, Reply: replyWith(oneOrZero, noSuchKey)},
		betweenDatabases("COPY", copyKey, replyWith(oneOrZero)),
		betweenDatabases("MOVE", moveKey, replyWith(oneOrZero, errorReply{quorate.CodeNotFound, respapi.Int(0)})),
		{Name: "RANDOMKEY", Call: randomKey, Reply: replyWith(text, errorReply{quorate.CodeNotFound, null})},
		{Name: "OBJECT", Call: object, Reply: objectReply},
	}
}

// status returns a text as a simple string.
func status(v quorate.Value) respapi.Value { return respapi.Simple(v.Text()) }

// renameNX is RENAMENX key newkey.
func renameNX(args [][]byte) (quorate.Call, error) { return call("RENAME", args[0], args[1], yes) }

// randomKey is RANDOMKEY. The random number is an argument, so that the operation itself is
// deterministic.
func randomKey([][]byte) (quorate.Call, error) {
	return call("RANDOM", strconv.AppendUint(nil, rand.Uint64(), 10))
}
