package main

import (
	"context"
	"errors"
	"net"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/bench/internal/cluster"
	"github.com/quorate/quorate/client"
)

// dialNode returns a Go client that stays with one node. An ordinary client leaves a node that is busy.
func dialNode(service *quorate.Service, node *cluster.Node) (*client.Client, error) {
	return client.Open(service, client.Config{
		Addrs: []string{node.RESP},
		Dial: func(ctx context.Context, addr string) (net.Conn, error) {
			if addr != node.RESP {
				return nil, errors.New("this client uses only its first node")
			}
			return new(net.Dialer).DialContext(ctx, "tcp", addr)
		},
	})
}
