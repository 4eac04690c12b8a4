package redis

import (
	"math"
	"strconv"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/redis/multidb"
	"github.com/quorate/quorate/kv"
	"github.com/quorate/quorate/respapi"
)

// betweenDatabases returns a command that names a second database.
func betweenDatabases(name string, callIn func(int, [][]byte) (quorate.Call, error), reply func([][]byte, quorate.Reply) respapi.Value) respapi.Command {
	return respapi.Command{Name: name, CallIn: callIn, Reply: reply, Call: func(args [][]byte) (quorate.Call, error) { return callIn(0, args) }}
}

var errSameObjects = newError("source and destination objects are the same")

// copyKey is COPY source destination [DB number] [REPLACE].
func copyKey(database int, args [][]byte) (_ quorate.Call, err error) {
	replace, target := false, database
	for i := 2; i < len(args); i++ {
		switch name := word(args[i]); {
		case name == "REPLACE":
			replace = true
		case name == "DB" && i+1 < len(args):
			i++
			if target, err = parseDatabase(args[i]); err != nil {
				return quorate.Call{}, err
			}
		default:
			return quorate.Call{}, errSyntax
		}
	}
	switch {
	case target == database && string(args[0]) == string(args[1]):
		return quorate.Call{}, errSameObjects
	case len(args[0]) == 0:
		return quorate.Call{}, settled(respapi.Int(0))
	case target == database:
		return call("COPY", args[0], args[1], on(replace)) // which every release knows
	}
	return call("COPY", args[0], args[1], on(replace), []byte(strconv.Itoa(target)))
}

// moveKey is MOVE key database.
func moveKey(database int, args [][]byte) (quorate.Call, error) {
	target, err := parseDatabase(args[1])
	switch {
	case err != nil:
		return quorate.Call{}, err
	case target == database:
		return quorate.Call{}, errSameObjects
	case len(args[0]) == 0:
		return quorate.Call{}, settled(respapi.Int(0))
	}
	return call("RENAME", args[0], args[0], yes, []byte(strconv.Itoa(target)))
}

// parseDatabase parses the number of a database.
func parseDatabase(arg []byte) (int, error) {
	n, err := parseInt(arg)
	switch {
	case err != nil:
		return 0, err
	case n < math.MinInt32 || n > math.MaxInt32:
		return 0, newError("value is out of range, value must between -2147483648 and 2147483647")
	case n < 0 || n >= kv.Databases:
		return 0, newError("DB index is out of range")
	}
	return int(n), nil
}

// selectInScript is SELECT database. It holds until the script ends.
func selectInScript(tx *quorate.Tx, args [][]byte) respapi.Value {
	if len(args) != 1 {
		return respapi.ErrorReply(errArityInScript)
	}
	database, err := parseDatabase(args[0])
	if err == nil {
		err = multidb.CheckDatabase(&tx.View, database)
	}
	if err != nil {
		return respapi.ErrorReply(err)
	}
	multidb.SelectDatabase(&tx.View, database)
	return ok()
}
