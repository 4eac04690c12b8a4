package main

import (
	"context"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/quorate/quorate/bench/internal/cluster"
	"github.com/quorate/quorate/bench/internal/fill"
)

// etcdStore has clients that the callers share. A queue uses the first.
type etcdStore struct {
	addr    string
	clients []*clientv3.Client
	end     func()
}

func openEtcdStore(n *cluster.Node) (store, error) {
	clients, end, err := openEtcd([]*cluster.Node{n})
	return etcdStore{n.Client, clients, end}, err
}

func (s etcdStore) close() { s.end() }

func (s etcdStore) fill(ctx context.Context, keys fill.Load) error {
	return fill.Etcd(ctx, s.addr, keys)
}

func (s etcdStore) push(ctx context.Context, key string) error {
	_, err := s.clients[0].Put(ctx, key, value)
	return err
}

// first does not use WithFirstKey: keys are in order anyway, and a request to sort can only cost.
func (s etcdStore) first(ctx context.Context, prefix string) (string, error) {
	got, err := s.clients[0].Get(ctx, prefix, clientv3.WithPrefix(), clientv3.WithLimit(1))
	if err != nil || len(got.Kvs) == 0 {
		return "", err
	}
	return string(got.Kvs[0].Key), nil
}

func (s etcdStore) remove(ctx context.Context, keys []string) error {
	_, err := s.clients[0].Delete(ctx, keys[0], clientv3.WithRange(keys[len(keys)-1]+"\x00"))
	return err
}

func (s etcdStore) connect(_ context.Context, caller int) (connection, func(), error) {
	return etcdConnection{s.clients[caller%len(s.clients)]}, nil, nil
}

type etcdConnection struct{ client *clientv3.Client }

func (c etcdConnection) put(ctx context.Context, key string, data []byte) error {
	_, err := c.client.Put(ctx, key, string(data))
	return err
}

func (c etcdConnection) get(ctx context.Context, key string) (string, error) {
	got, err := c.client.Get(ctx, key)
	if err != nil || len(got.Kvs) == 0 {
		return "", err
	}
	return string(got.Kvs[0].Value), nil
}
