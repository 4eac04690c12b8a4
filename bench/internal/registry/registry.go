// Package registry is a service registry on Quorate and on etcd: rows that clients list, count and watch. Both clients
// return Go structs, so etcd's client decodes JSON.
package registry

import (
	"context"
	"fmt"
	"time"
)

// Instance is a row: about 230 bytes as JSON.
type Instance struct {
	Service string
	Host    string
	Port    int64
	Weight  int64
	Healthy bool
	Tags    []string
	Started time.Time
	// Number is the argument of InstanceOf, by which a reader checks what it gets.
	Number int64
}

// InstanceOf returns the row with a number.
func InstanceOf(number int) Instance {
	return Instance{
		Service: fmt.Sprint("checkout-", number/100),
		Host:    fmt.Sprintf("host-%06d.eu-west.example.com", number),
		Port:    8000 + int64(number%100),
		Weight:  100,
		Healthy: true,
		Tags:    []string{"zone=eu-west-1b", "version=2.14.3", "canary=false"},
		Started: time.Unix(1_790_000_000+int64(number), 0).UTC(),
		Number:  int64(number),
	}
}

// Client is one client of a system, with the addresses of all nodes. Its reads are linearizable.
type Client interface {
	// Put stores rows in one transaction.
	Put(ctx context.Context, keys []string, rows []Instance) error
	// List calls each for a page of rows from a key on. The caller knows the key before which the page ends.
	List(ctx context.Context, from, end string, limit int, each func(*Instance)) error
	// Count returns the number of keys with a prefix.
	Count(ctx context.Context, prefix string) (int64, error)
	// Load calls each for all rows with a prefix, as a cache does when it starts.
	Load(ctx context.Context, prefix string, each func(*Instance)) error
	// Watch calls ready once it follows a prefix that has no rows yet, and then each for every changed row. It returns
	// when ctx ends or the watch fails.
	Watch(ctx context.Context, prefix string, ready func(), each func(*Instance)) error
	Close() error
}
