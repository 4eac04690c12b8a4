package redis

import (
	"math"
	"slices"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/kv"
	"github.com/quorate/quorate/respapi"
	"github.com/quorate/quorate/values"
)

// blockingCommands returns the commands that wait until a key has something to pop. Here they only try to
// pop; the server repeats that when a key has changed.
func blockingCommands() map[string]collectionCommand {
	return map[string]collectionCommand{
		"BLPOP":      blocking(popAny(pop("blpop", true)), -1, allKeys, true),
		"BRPOP":      blocking(popAny(pop("brpop", false)), -1, allKeys, true),
		"BZPOPMIN":   blocking(popAny(zpop(false)), -1, allKeys, true),
		"BZPOPMAX":   blocking(popAny(zpop(true)), -1, allKeys, true),
		"BLMOVE":     blocking(lmove, -1, firstKey, false),
		"BRPOPLPUSH": blocking(rpoplpush, -1, firstKey, false),
		"BLMPOP":     blocking(popCommands()["LMPOP"].write, 0, countedKeys, true),
		"BZMPOP":     blocking(popCommands()["ZMPOP"].write, 0, countedKeys, true),
	}
}

// blocking returns a command that waits for one of the keys among its arguments. The timeout is the first
// or, at -1, the last argument; try gets the others. list is true if the reply is a list.
func blocking(try writeFunc, at int, keys func(args [][]byte) [][]byte, list bool) collectionCommand {
	split := func(args [][]byte) (timeout []byte, rest [][]byte) {
		if at == 0 {
			return args[0], args[1:]
		}
		last := len(args) - 1
		return args[last], args[:last]
	}
	wait := func(args [][]byte) ([][]byte, time.Duration) {
		text, rest := split(args)
		timeout, _ := readTimeout(text) // write returns the error
		return keys(rest), timeout
	}
	return collectionCommand{
		write: func(tx *quorate.Tx, args [][]byte) (quorate.Value, error) {
			timeout, rest := split(args)
			result, err := try(tx, rest)
			if quorate.CodeOf(err) == quorate.CodeInvalid {
				return result, err // Redis checks the other arguments first
			}
			if _, wrong := readTimeout(timeout); wrong != nil {
				return quorate.Value{}, refuse(wrong) // it undoes what try has written
			}
			return result, err
		},
		wait: wait,
		block: func(args [][]byte) *respapi.Blocking {
			awaited, timeout := wait(args)
			retry := func(_ quorate.Reply, run func([][]byte) quorate.Reply) (quorate.Reply, bool) {
				return skipOtherTypes(run, args, len(awaited), func(i int) [][]byte {
					alone := slices.Clone(args)
					places, _ := wait(alone)
					for j := range places {
						places[j] = awaited[i]
					}
					return alone
				})
			}
			return &respapi.Blocking{Keys: awaited, Timeout: timeout, Retry: retry}
		},
		nullList: list,
	}
}

// skipOtherTypes is respapi.Blocking.Retry. Once a command waits, a key that gets a value of another type is like a missing
// one. alone returns the arguments that name only one of the keys.
func skipOtherTypes(run func([][]byte) quorate.Reply, args [][]byte, keys int, alone func(key int) [][]byte) (_ quorate.Reply, skipped bool) {
	otherType := func(r quorate.Reply) bool {
		return quorate.CodeOf(r.Err) == quorate.CodeWrongType && !isWrongType(r.Err)
	}
	if reply := run(args); !otherType(reply) {
		return reply, false
	}
	for i := 0; keys > 1 && i < keys; i++ {
		if reply := run(alone(i)); !otherType(reply) && (reply.Err != nil || reply.Value.Kind() != values.KindNone) {
			return reply, true
		}
	}
	return quorate.Reply{}, true
}

// destinationError returns the error of a move into a key. One of the wrong type gets a Value, by which skipOtherTypes
// knows that it is not about the source.
func destinationError(from quorate.Reader, key []byte, err error) error {
	if quorate.CodeOf(err) != quorate.CodeWrongType {
		return err
	}
	wrong := quorate.Errorf(quorate.CodeWrongType, "%s", errWrongType.Text)
	wrong.Value = values.Bytes(kv.TypeOf(keyValues.Load(from, string(key))))
	return wrong
}

func allKeys(args [][]byte) [][]byte { return args }

func firstKey(args [][]byte) [][]byte { return args[:1] }

// countedKeys returns the keys after their number.
func countedKeys(args [][]byte) [][]byte {
	n, err := parseInt(args[0])
	if err != nil || n < 1 || n >= int64(len(args)) {
		return nil // the command returns the error
	}
	return args[1 : 1+n]
}

// popAny returns a command that pops from the first of its keys that exists, and returns the key too.
func popAny(pop writeFunc) writeFunc {
	return func(tx *quorate.Tx, keys [][]byte) (quorate.Value, error) {
		for _, key := range keys {
			popped, err := pop(tx, [][]byte{key})
			if err != nil {
				return quorate.Value{}, err
			}
			switch {
			case popped.Kind() == values.KindBytes:
				return values.List(values.Bytes(key), popped), nil
			case len(popped.List()) > 0:
				return values.List(values.Bytes(key), popped.List()[0], popped.List()[1]), nil
			}
		}
		return quorate.Value{}, nil
	}
}

// readTimeout parses a number of seconds. 0 is forever.
func readTimeout(arg []byte) (time.Duration, error) {
	seconds, err := parseDouble(string(arg))
	switch {
	case err != nil:
		return 0, newError("timeout is not a float or out of range")
	case seconds < 0 || seconds*1000 >= math.MaxInt64: // milliseconds overflow in Redis
		return 0, newError("timeout is negative")
	}
	return time.Duration(min(seconds, math.MaxInt64/2e9) * float64(time.Second)), nil
}
