package main

import (
	"context"
	"errors"
	"net"

	library "github.com/quorate/quorate"
	"github.com/quorate/quorate/bench/internal/cluster"
	"github.com/quorate/quorate/bench/internal/fill"
	"github.com/quorate/quorate/client"
	"github.com/quorate/quorate/internal/resp"
	"github.com/quorate/quorate/kv"
	"github.com/quorate/quorate/values"
)

// quorateStore gives each caller a connection with the Redis protocol, which stays with its node. A
// queue uses the Go client, because that protocol has no range read.
type quorateStore struct {
	addr   string
	client *client.Client
}

func openQuorateStore(n *cluster.Node) (store, error) {
	on, err := client.Dial(kv.Service, n.RESP)
	return quorateStore{n.RESP, on}, err
}

func (s quorateStore) close() { _ = s.client.Close() }

func (s quorateStore) fill(ctx context.Context, keys fill.Load) error {
	return fill.RESP(ctx, s.addr, keys)
}

func (s quorateStore) push(ctx context.Context, key string) error {
	_, err := library.Do(ctx, s.client, kv.Put{Key: kv.Key(key), Value: values.Bytes(value)})
	return err
}

func (s quorateStore) first(ctx context.Context, prefix string) (string, error) {
	page, err := library.Ask(ctx, s.client, kv.Scan{Prefix: kv.Key(prefix), Limit: 1})
	if err != nil || len(page.Keys) == 0 {
		return "", err
	}
	return string(page.Keys[0]), nil
}

func (s quorateStore) remove(ctx context.Context, keys []string) error {
	var all kv.MDelete
	for _, key := range keys {
		all.Keys = append(all.Keys, kv.Key(key))
	}
	_, err := library.Do(ctx, s.client, all)
	return err
}

func (s quorateStore) connect(ctx context.Context, _ int) (connection, func(), error) {
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", s.addr)
	if err != nil {
		return nil, nil, err
	}
	// The end of the run stops a call that hangs.
	stop := context.AfterFunc(ctx, func() { conn.Close() })
	on := &respConnection{conn: conn, replies: resp.NewReplyReader(conn, resp.DefaultReplyLimits())}
	return on, func() { stop(); conn.Close() }, nil
}

// respConnection makes one call at a time with the Redis protocol.
type respConnection struct {
	conn    net.Conn
	replies *resp.ReplyReader
	request []byte
}

func (c *respConnection) put(_ context.Context, key string, data []byte) error {
	_, err := c.call("SET", []byte(key), data)
	return err
}

func (c *respConnection) get(_ context.Context, key string) (string, error) {
	return c.call("GET", []byte(key))
}

func (c *respConnection) call(name string, arguments ...[]byte) (string, error) {
	c.request = resp.AppendCall(c.request[:0], name, arguments...)
	_, err := c.conn.Write(c.request)
	if err != nil {
		return "", err
	}
	reply, err := c.replies.Read()
	if err == nil && reply.IsError() {
		err = errors.New(reply.Text())
	}
	return reply.Text(), err
}
