package main

import (
	"context"
	"strconv"
	"strings"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/quorate/quorate"
)

// Clients recognize etcd's errors by their gRPC code and their text. A quorate.Error carries both from the leader.
const codePrefix = "grpc_"

// refuse converts a gRPC status, which may be nil, to the error of an operation.
func refuse(err error) error {
	if err == nil {
		return nil
	}
	s := status.Convert(err)
	return quorate.Errorf(quorate.Code(codePrefix+strconv.Itoa(int(s.Code()))), "%s", s.Message())
}

// statusOf returns the gRPC status for the error of a call. Unless the call is idempotent, an unknown outcome gets a code
// that no client retries. DeadlineExceeded would not do: clientv3 retries that.
func statusOf(err error, idempotent bool) error {
	if err == nil {
		return nil
	}
	if number, ok := strings.CutPrefix(string(quorate.CodeOf(err)), codePrefix); ok {
		code, _ := strconv.Atoi(number) // refuse wrote it
		return status.Error(codes.Code(code), err.Error())
	}
	return status.Error(codes.Code(quorate.GRPCCode(err, idempotent)), err.Error())
}

var errUnimplemented = status.Error(codes.Unimplemented, "not implemented")

// explain returns the status that a client gets for the error of a method, which may be nil.
func (a *api) explain(ctx context.Context, method string, err error) error {
	switch code := status.Code(err); {
	case code == codes.Unimplemented:
		return status.Errorf(code, "%s is not implemented: this server is an example of Quorate, and not etcd; "+
			"its own command line changes members and makes backups", method)
	case code == codes.Unavailable && requiresLeader(ctx) && a.node.Health() != nil:
		return rpctypes.ErrGRPCNoLeader
	}
	return err
}

// requiresLeader reports whether a client wants to be told of an outage, instead of waiting for its end.
func requiresLeader(ctx context.Context) bool {
	return len(metadata.ValueFromIncomingContext(ctx, rpctypes.MetadataRequireLeaderKey)) > 0
}
