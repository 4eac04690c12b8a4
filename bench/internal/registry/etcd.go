package registry

import (
	"context"
	"encoding/json"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
)

// etcdPageRows is the size of the pages in which Load reads.
const etcdPageRows = 10_000

type etcdClient struct{ *clientv3.Client }

// DialEtcd returns a client of etcd.
func DialEtcd(addrs []string) (Client, error) {
	on, err := clientv3.New(clientv3.Config{Endpoints: addrs, Logger: zap.NewNop()})
	return etcdClient{on}, err
}

// Put implements Client.
func (e etcdClient) Put(ctx context.Context, keys []string, rows []Instance) error {
	var puts []clientv3.Op
	for i, key := range keys {
		text, err := json.Marshal(rows[i])
		if err != nil {
			return err
		}
		puts = append(puts, clientv3.OpPut(key, string(text)))
	}
	_, err := e.Txn(ctx).Then(puts...).Commit()
	return err
}

// List implements Client. It names the end of its page, because etcd would otherwise count all later keys.
func (e etcdClient) List(ctx context.Context, from, end string, limit int, each func(*Instance)) error {
	_, err := e.page(ctx, from, each, clientv3.WithRange(end), clientv3.WithLimit(int64(limit)))
	return err
}

func (e etcdClient) page(ctx context.Context, from string, each func(*Instance), options ...clientv3.OpOption) (*clientv3.GetResponse, error) {
	got, err := e.Get(ctx, from, options...)
	if err != nil {
		return nil, err
	}
	for _, pair := range got.Kvs {
		if err := decode(pair.Value, each); err != nil {
			return nil, err
		}
	}
	return got, nil
}

func decode(text []byte, each func(*Instance)) error {
	var row Instance
	if err := json.Unmarshal(text, &row); err != nil {
		return err
	}
	each(&row)
	return nil
}

// Count implements Client.
func (e etcdClient) Count(ctx context.Context, prefix string) (int64, error) {
	got, err := e.Get(ctx, prefix, clientv3.WithPrefix(), clientv3.WithCountOnly())
	if err != nil {
		return 0, err
	}
	return got.Count, nil
}

// Load implements Client. All pages are of the revision of the first.
func (e etcdClient) Load(ctx context.Context, prefix string, each func(*Instance)) error {
	var revision int64
	for from := prefix; ; {
		got, err := e.page(ctx, from, each, clientv3.WithRange(clientv3.GetPrefixRangeEnd(prefix)), clientv3.WithLimit(etcdPageRows), clientv3.WithRev(revision))
		if err != nil || !got.More {
			return err
		}
		if revision == 0 {
			revision = got.Header.Revision
		}
		from = string(got.Kvs[len(got.Kvs)-1].Key) + "\x00"
	}
}

// Watch implements Client.
func (e etcdClient) Watch(ctx context.Context, prefix string, ready func(), each func(*Instance)) error {
	for got := range e.Client.Watch(ctx, prefix, clientv3.WithPrefix(), clientv3.WithCreatedNotify()) {
		if err := got.Err(); err != nil {
			return err
		}
		if got.Created {
			ready()
		}
		for _, event := range got.Events {
			if err := decode(event.Kv.Value, each); err != nil {
				return err
			}
		}
	}
	return errWatchEnded
}
