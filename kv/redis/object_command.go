package redis

import (
	"bytes"
	"errors"
	"math"
	"slices"
	"strings"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/redis/collection"
	"github.com/quorate/quorate/kv"
	"github.com/quorate/quorate/respapi"
	"github.com/quorate/quorate/values"
)

// object is OBJECT subcommand [key].
func object(args [][]byte) (quorate.Call, error) {
	name := word(args[0])
	arguments := 2
	switch name {
	case "HELP":
		arguments = 1
	case "ENCODING", "REFCOUNT", "IDLETIME", "FREQ":
	default:
		return quorate.Call{}, newError("unknown subcommand '" + cstring(args[0]) + "'. Try OBJECT HELP.")
	}
	if len(args) != arguments {
		return quorate.Call{}, errArity("object|" + strings.ToLower(name))
	}
	if name == "HELP" {
		// Every command is a call. This one is cheap, and its result is ignored.
		return call("LENGTH", args[0])
	}
	return call("GET", args[1])
}

func objectReply(args [][]byte, reply quorate.Reply) respapi.Value {
	of := map[string]func(quorate.Value) respapi.Value{
		"HELP":     constant(objectHelp()),
		"ENCODING": encoding,
		"REFCOUNT": refCount,
		"IDLETIME": constant(respapi.Int(0)), // reads are not recorded
		"FREQ":     constant(respapi.ErrorReply(errNoFrequency)),
	}
	if e, ok := errors.AsType[*quorate.Error](reply.Err); ok && isWrongType(e) {
		reply = quorate.Reply{Value: e.Value} // the type of a collection that is too large for GET
		of["ENCODING"] = largeEncoding
	}
	return replyWith(of[word(args[0])], errorReply{quorate.CodeNotFound, null})(args, reply)
}

var errNoFrequency = newError("An LFU maxmemory policy is not selected, access frequency not tracked. " +
	"Please note that when switching between policies at runtime LRU and LFU data will take some time to adjust.")

// embeddedMax is the longest string that Redis stores together with its header.
const embeddedMax = 44

// encoding returns the encoding that Redis would have for the value.
func encoding(v quorate.Value) respapi.Value {
	switch {
	case kv.TypeOf(v) != kv.TypeString:
		return respapi.Bulk(collectionEncoding(v))
	case v.Kind() == values.KindInt:
		return respapi.Bulk("int")
	case len(v.Text()) <= embeddedMax:
		return respapi.Bulk("embstr")
	}
	return respapi.Bulk("raw")
}

// collectionEncoding returns the encoding that Redis would have for a collection that was always as
// large as it is.
func collectionEncoding(v quorate.Value) string {
	const pairsMax, textMax = 128, 64 // of a listpack
	small := len(v.List()) <= 2*pairsMax && !slices.ContainsFunc(v.List(), func(element quorate.Value) bool {
		return len(element.Text()) > textMax
	})
	integers := func() bool {
		return !slices.ContainsFunc(everySecond(v.List(), 0), func(name quorate.Value) bool {
			return element([]byte(name.Text())).Kind() != values.KindInt
		})
	}
	const integersMax = 512
	switch t := kv.TypeOf(v); {
	case t == collection.Stream:
		return t
	case t == typeList:
		return "quicklist"
	case t == typeSet && len(v.List()) <= 2*integersMax && integers():
		return "intset"
	case t == typeSet:
		return "hashtable"
	case small:
		return "listpack"
	case t == typeZSet:
		return "skiplist"
	}
	return "hashtable"
}

// largeEncoding returns the encoding that Redis would have for a large collection of a type.
func largeEncoding(typ quorate.Value) respapi.Value {
	names := map[string]string{typeHash: "hashtable", typeList: "quicklist", typeSet: "hashtable", typeZSet: "skiplist", collection.Stream: "stream"}
	return respapi.Bulk(names[typ.Text()])
}

// refCount returns the reference count that Redis would have. It shares the integers from 0 to
// 9,999.
func refCount(v quorate.Value) respapi.Value {
	const sharedMax = 9_999
	if v.Kind() == values.KindInt && v.Int() >= 0 && v.Int() <= sharedMax {
		return respapi.Int(math.MaxInt32)
	}
	return respapi.Int(1)
}

func objectHelp() respapi.Value {
	var lines []respapi.Value
	for _, line := range []string{
		"OBJECT <subcommand> [<arg> [value] [opt] ...]. Subcommands are:",
		"ENCODING <key>",
		"    Return the kind of internal representation used in order to store the value",
		"    associated with a <key>.",
		"FREQ <key>",
		"    Return the access frequency index of the <key>. The returned integer is",
		"    proportional to the logarithm of the recent access frequency of the key.",
		"IDLETIME <key>",
		"    Return the idle time of the <key>, that is the approximated number of",
		"    seconds elapsed since the last access to the key.",
		"REFCOUNT <key>",
		"    Return the number of references of the value associated with the specified",
		"    <key>.",
		"HELP",
		"    Prints this help.",
	} {
		lines = append(lines, respapi.Simple(line))
	}
	return respapi.Array(lines...)
}

// cstringMax is the longest part of an argument in an error.
const cstringMax = 128

// cstring returns an argument for an error. As in C, a zero byte ends it.
func cstring(arg []byte) string {
	arg, _, _ = bytes.Cut(arg, []byte{0})
	return string(arg[:min(len(arg), cstringMax)])
}
