package main

import (
	"context"
	"fmt"
	"net"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/bench/internal/bare"
	"github.com/quorate/quorate/bench/internal/cluster"
	"github.com/quorate/quorate/bench/internal/loop"
	"github.com/quorate/quorate/client"
	"github.com/quorate/quorate/internal/resp"
	"github.com/quorate/quorate/internal/sys/rawconn"
	"github.com/quorate/quorate/kv"
	"github.com/quorate/quorate/values"
)

// key is what Quorate writes and reads.
const key = "k:000000000001"

// system is a cluster, and a way to call it.
type system struct {
	name    string
	cluster *cluster.Cluster
	// open connects a caller to the leader. end closes its connection.
	open func(ctx context.Context, leader *cluster.Node, l load) (call loop.Call, end func(), err error)
	// watch is nil if the system has no watchers.
	watch watch
}

// dial returns a connection that is read and written like those of the Go client. It is closed when ctx ends, and by end.
func dial(ctx context.Context, addr string) (conn net.Conn, end func(), err error) {
	plain, err := new(net.Dialer).DialContext(ctx, "tcp", addr)
	if err != nil {
		return nil, nil, err
	}
	stop := context.AfterFunc(ctx, func() { _ = plain.Close() })
	return rawconn.Wrap(plain), func() {
		stop()
		_ = plain.Close() // every call has its answer
	}, nil
}

func openBare(ctx context.Context, leader *cluster.Node, l load) (loop.Call, func(), error) {
	conn, end, err := dial(ctx, leader.Client)
	request := bare.NewMessage(l.kind, l.largeBytes)
	return func(context.Context) error { return request.Call(conn) }, end, err
}

func openRESP(ctx context.Context, leader *cluster.Node, l load) (loop.Call, func(), error) {
	conn, end, err := dial(ctx, leader.RESP)
	if err != nil {
		return nil, nil, err
	}
	replies := resp.NewReplyReader(conn, resp.DefaultReplyLimits())
	caller := func(request []byte, want string) loop.Call {
		return func(context.Context) error {
			if _, err := conn.Write(request); err != nil {
				return err
			}
			reply, err := replies.Read()
			if err == nil && reply.Text() != want {
				err = fmt.Errorf("got %q, want %q", reply.Text(), want)
			}
			return err
		}
	}
	value := l.value()
	write := caller(resp.AppendCall(nil, "SET", []byte(key), []byte(value)), "OK")
	read := caller(resp.AppendCall(nil, "GET", []byte(key)), value)
	return choose(ctx, l.kind, write, read, end)
}

func openClient(ctx context.Context, leader *cluster.Node, l load) (loop.Call, func(), error) {
	on, err := client.Dial(kv.Service, leader.RESP)
	if err != nil {
		return nil, nil, err
	}
	value := l.value()
	put := kv.Put{Key: key, Value: values.Bytes(value)}
	write := func(ctx context.Context) error {
		_, err := quorate.Do(ctx, on, put)
		return err
	}
	read := func(ctx context.Context) error {
		got, err := quorate.Ask(ctx, on, kv.Get{Key: key})
		if err == nil && got.Text() != value {
			err = fmt.Errorf("got %q, want %q", got.Text(), value)
		}
		return err
	}
	return choose(ctx, l.kind, write, read, func() { _ = on.Close() })
}

// choose stores the key, and returns the call of a kind with end.
func choose(ctx context.Context, kind bare.Kind, write, read loop.Call, end func()) (loop.Call, func(), error) {
	if err := write(ctx); err != nil {
		end()
		return nil, nil, err
	}
	if kind == bare.Write {
		return write, end, nil
	}
	return read, end, nil
}
