package redis

import (
	"maps"
	"strings"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/acl"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/respapi"
)

// Rights are for operations, so that they are the same in all APIs. In a rule, the name of a Redis command
// stands for the operations that it runs: -flushall also forbids POST /flush, and +incr also allows DECR.
// Each command on collections is a right of its own.

// operationsOf holds the operations of the commands that have another name than their operation.
var operationsOf = map[string][]string{
	"set": {"put", "getput"}, "setnx": {"put"}, "setex": {"put"}, "psetex": {"put"}, "getset": {"getput"}, "mset": {"mput"}, "msetnx": {"mput"},
	"strlen": {"length"}, "getrange": {"range"}, "substr": {"range"},
	"incr": {"inc"}, "incrby": {"inc"}, "decr": {"inc"}, "decrby": {"inc"}, "incrbyfloat": {"incfloat"},
	"pexpire": {"expire"}, "expireat": {"expire"}, "pexpireat": {"expire"}, "pttl": {"ttl"}, "expiretime": {"ttl"}, "pexpiretime": {"ttl"},
	"del": {"delete", "mdelete"}, "unlink": {"delete", "mdelete"}, "touch": {"exists"}, "renamenx": {"rename"}, "move": {"rename"}, "randomkey": {"random"},
	"object": {"get"}, "keys": {"scan"}, "dbsize": {"size"}, "flushall": {"flush"}, "flushdb": {"flush"}, "watch": {"version", "watch"},
	"eval_ro": {"eval"}, "evalsha": {"eval"}, "evalsha_ro": {"eval"}, "script": {"eval"}, "spublish": {"publish"},
	"subscribe": {"messages"}, "psubscribe": {"messages"}, "ssubscribe": {"messages"}, "pubsub": {"messages"},
	"unsubscribe": {"messages"}, "punsubscribe": {"messages"}, "sunsubscribe": {"messages"},
}

// aliases returns respapi.Table.Aliases.
func aliases(commands []respapi.Command) map[string][]string {
	const infoCategories = 6 // position in COMMAND INFO
	all := map[string][]string{
		"@dangerous": {"flush", string(acl.Admin)}, "@pubsub": {"publish", "messages"}, "@scripting": {"eval"}, "@string": {"cas"},
		"@stream": {"xinfo"}, // only its subcommands have categories
	}
	maps.Copy(all, operationsOf)
	for _, cmd := range commands {
		name := strings.ToLower(cmd.Name)
		if all[name] == nil {
			all[name] = []string{name}
		}
		for _, category := range cmd.Docs.Info.List()[infoCategories].List() {
			switch category := category.Text(); category {
			case "@read", "@write", "@keyspace", "@string", "@hash", "@list", "@set", "@sortedset", "@stream", "@blocking":
				all[category] = append(all[category], all[name]...)
			}
		}
	}
	return all
}

// container marks an operation that checks rights itself, as with checkRight, and needs no right of its own.
func container(op quorate.Operation) quorate.Operation {
	bridge.Operation(&op).Info().Container = true
	return op
}

// checkRight ends the transaction unless its user may run a command on collections or on all keys.
func checkRight(view *quorate.View, command []byte, writes bool) {
	if bridge.Handle(view).At().User == nil {
		return
	}
	name := strings.ToLower(word(command))
	if operations := operationsOf[name]; operations != nil {
		name = operations[0]
	}
	bridge.Handle(view).CheckOperation(name, writes)
}
