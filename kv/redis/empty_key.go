package redis

import (
	"slices"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/resp"
	"github.com/quorate/quorate/respapi"
	"github.com/quorate/quorate/values"
)

// The empty key cannot be stored, and the operations of package kv refuse it. Redis commands that would not create it
// answer that it does not exist.

// settled returns the result of a Call whose reply is known.
func settled(reply respapi.Value) error { return &resp.Settled{Reply: reply} }

var missing = quorate.Reply{Err: quorate.Errorf(quorate.CodeNotFound, "the empty key does not exist")}

// repliesForMissing has the reply for a missing key of each command that does not create its key.
var repliesForMissing = map[string]quorate.Reply{
	"GET": missing, "GETDEL": missing, "GETEX": missing, "OBJECT": missing, "RENAME": missing, "RENAMENX": missing,
	"TTL": missing, "PTTL": missing, "EXPIRETIME": missing, "PEXPIRETIME": missing,
	"TYPE": {Value: values.Bytes("none")}, "GETRANGE": {Value: values.Bytes("")}, "SUBSTR": {Value: values.Bytes("")},
	"STRLEN": {}, "PERSIST": {}, "EXPIRE": {}, "PEXPIRE": {}, "EXPIREAT": {}, "PEXPIREAT": {},
}

func isEmpty(arg []byte) bool { return len(arg) == 0 }

// acceptEmptyKey changes a command on strings or keys, if it is one that only reads or deletes.
func acceptEmptyKey(cmd *respapi.Command) {
	makeCall, reply := cmd.Call, cmd.Reply
	switch cmd.Name {
	case "DEL", "UNLINK", "EXISTS", "TOUCH", "MGET":
		cmd.Call = func(keys [][]byte) (quorate.Call, error) {
			if !slices.ContainsFunc(keys, isEmpty) {
				return makeCall(keys)
			}
			if others := slices.DeleteFunc(slices.Clone(keys), isEmpty); len(others) > 0 {
				return makeCall(others)
			}
			return quorate.Call{}, settled(cmd.Reply(keys, quorate.Reply{}))
		}
		if cmd.Name == "MGET" {
			cmd.Reply = func(keys [][]byte, r quorate.Reply) respapi.Value { return reply(keys, withEmptyKeys(keys, r)) }
		}
		return
	}
	result, accepts := repliesForMissing[cmd.Name]
	if !accepts {
		return
	}
	cmd.Call = func(args [][]byte) (quorate.Call, error) {
		made, err := makeCall(args)
		if err == nil && slices.ContainsFunc(args, isEmpty) && hasEmptyKey(made) {
			return quorate.Call{}, settled(reply(args, result))
		}
		return made, err
	}
}

// hasEmptyKey reports whether the first argument of a call is empty.
func hasEmptyKey(call quorate.Call) bool {
	args := bridge.Raw(&call).Args
	return len(args) == 0 || isEmpty(args[0])
}

// withEmptyKeys returns the reply of MGET for keys, given that for those which are not empty.
func withEmptyKeys(keys [][]byte, reply quorate.Reply) quorate.Reply {
	found := reply.Value.List()
	if reply.Err != nil || len(found) == len(keys) {
		return reply
	}
	all := make([]quorate.Value, len(keys))
	for i, key := range keys {
		if !isEmpty(key) {
			all[i], found = found[0], found[1:]
		}
	}
	return quorate.Reply{Value: values.List(all...)}
}
