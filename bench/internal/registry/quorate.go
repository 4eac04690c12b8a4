package registry

import (
	"context"
	"errors"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/client"
)

var instances = quorate.NewTable[string, Instance]("instances")

// Service is the registry on Quorate.
var Service = quorate.Define("registry", instances,
	quorate.Write[Register]("REGISTER", "Store rows."),
	quorate.Read[List]("LIST", "List rows."),
	quorate.Read[Count]("COUNT", "Count rows."),
	quorate.Watch(instances, "INSTANCES", "Follow rows."))

// Register stores a row for each key.
type Register struct {
	Keys []string
	Rows []Instance
}

// Apply implements quorate.Command.
func (r Register) Apply(tx *quorate.Tx) (bool, error) {
	for i, key := range r.Keys {
		instances.Put(tx, key, r.Rows[i])
	}
	return true, nil
}

// List reads a page of rows.
type List struct {
	From  string
	Limit int64
}

// Read implements quorate.Query.
func (l List) Read(view *quorate.View) (quorate.Page[string, Instance], error) {
	return quorate.PageOf(view, instances.Range, "", int(l.Limit), quorate.From(l.From))
}

// Count counts the keys with a prefix.
type Count struct{ Prefix string }

// Read implements quorate.Query.
func (c Count) Read(view *quorate.View) (count int64, _ error) {
	for range instances.Keys(view, quorate.Prefix(c.Prefix)) {
		count++
	}
	return count, nil
}

type quorateClient struct{ *client.Client }

// DialQuorate returns a client of nodes that run Service.
func DialQuorate(addrs []string) (Client, error) {
	on, err := client.Dial(Service, addrs...)
	return quorateClient{on}, err
}

// Put implements Client.
func (q quorateClient) Put(ctx context.Context, keys []string, rows []Instance) error {
	_, err := quorate.Do(ctx, q.Client, Register{keys, rows})
	return err
}

// List implements Client.
func (q quorateClient) List(ctx context.Context, from, _ string, limit int, each func(*Instance)) error {
	page, err := quorate.Ask(ctx, q.Client, List{from, int64(limit)})
	for i := range page.Rows {
		each(&page.Rows[i])
	}
	return err
}

// Count implements Client.
func (q quorateClient) Count(ctx context.Context, prefix string) (int64, error) {
	return quorate.Ask(ctx, q.Client, Count{prefix})
}

// Load implements Client.
func (q quorateClient) Load(ctx context.Context, prefix string, each func(*Instance)) error {
	for changes, err := range instances.Watch(ctx, q.Client, 0, quorate.Prefix(prefix)) {
		for _, change := range changes.Rows {
			each(change.Row)
		}
		if err != nil || changes.Revision != 0 {
			return err
		}
	}
	return errWatchEnded
}

var errWatchEnded = errors.New("the watch has ended")

// Watch implements Client. It continues after a temporary error, as etcd's client does.
func (q quorateClient) Watch(ctx context.Context, prefix string, ready func(), each func(*Instance)) error {
	last := errWatchEnded
	for changes, err := range instances.Watch(ctx, q.Client, 0, quorate.Prefix(prefix)) {
		switch {
		case err != nil:
			last = err
		case changes.Reset && len(changes.Rows) > 0:
			return errors.New("the watch was reset")
		case changes.Reset:
			ready()
		}
		for _, change := range changes.Rows {
			each(change.Row)
		}
	}
	return last
}
