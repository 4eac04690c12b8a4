// Command etcd serves etcd's v3 API from a Quorate service. It is an example of a protocol of your own: it uses only the
// public API, and promises no compatibility with etcd or between its own versions. README.md has a guide to the files.
package main

import (
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/protobuf/proto"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/cli"
	"github.com/quorate/quorate/lease"
	"github.com/quorate/quorate/server"
	"github.com/quorate/quorate/values"
)

// With these adapters, etcd's own messages are the argument and the result of a command. They must precede Define.
var (
	_ = values.Register("TxnRequest as protobuf", marshal[*pb.TxnRequest], unmarshal[pb.TxnRequest])
	_ = values.Register("TxnResponse as protobuf", marshal[*pb.TxnResponse], unmarshal[pb.TxnResponse])
)

func marshal[M proto.Message](message M) ([]byte, error) { return proto.Marshal(message) }

func unmarshal[M any](data []byte) (*M, error) {
	message := new(M)
	return message, proto.Unmarshal(data, any(message).(proto.Message))
}

var service = quorate.Define("qetcd",
	quorate.SizeLimit(2<<20), // etcd accepts requests of 1.5 MiB

	heads, history, marks,
	quorate.Write[Txn]("ETCD.TXN", "Run an etcd transaction."),
	quorate.OnRestore("revision", skipRevisions),

	garbage,
	quorate.Write[Compact]("ETCD.COMPACT", "Give up the history before a revision."),
	quorate.Trigger("sweep", sweep),

	lease.Service, leases, leaseOfSession, keysOfLease, endedLeases,
	quorate.Write[Grant]("ETCD.GRANT", "Create a lease."),
	quorate.Write[Revoke]("ETCD.REVOKE", "End a lease."),
	quorate.Read[Revoked]("ETCD.REVOKED", "Return the revision. The call is blocked while an ended lease has keys."),
	lease.OnEnd("keys", endLease),
	quorate.Trigger("expire", deleteLeftKeys),
)

func main() {
	cli.Main(service,
		cli.Listener(server.Listener{Name: "etcd", Addr: "127.0.0.1:23790", Protocols: []string{"h2"}, Serve: serveGRPC}),
		cli.Listener(server.Listener{Name: "gateway", Serve: serveJSON}))
}
