package main

import (
	"context"
	"errors"
	"strconv"
	"strings"

	"google.golang.org/grpc/codes"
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
// that no client retries.
func statusOf(err error, idempotent bool) error {
	if err == nil {
		return nil
	}
	if number, ok := strings.CutPrefix(string(quorate.CodeOf(err)), codePrefix); ok {
		code, _ := strconv.Atoi(number) // refuse wrote it
		return status.Error(codes.Code(code), err.Error())
	}
	if errors.Is(err, context.Canceled) || errors.Is(err, context.DeadlineExceeded) && quorate.OutcomeUnknown(err) {
		return status.FromContextError(err).Err()
	}
	return status.Error(codes.Code(quorate.GRPCCode(err, idempotent)), err.Error())
}

var errUnimplemented = status.Error(codes.Unimplemented, "not implemented")

// explain replaces the message of an Unimplemented status.
func explain(method string, err error) error {
	if status.Code(err) != codes.Unimplemented {
		return err
	}
	return status.Errorf(codes.Unimplemented, "%s is not implemented: this server is an example of Quorate, and not etcd; "+
		"its own command line changes members and makes backups", method)
}
