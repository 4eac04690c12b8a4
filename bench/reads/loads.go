package main

import (
	"context"
	"time"
)

// load is one row of the report.
type load struct {
	name    string
	measure func(ctx context.Context, s *system, duration time.Duration) (figures, error)
}

func loads() []load {
	return []load{
		{"list 10 rows", list(10).measure},
		{"list 100 rows", list(100).measure},
		{"list 1,000 rows", list(1000).measure},
		{"count 10,000 keys", count(10_000).measure},
		{"load a cache of 100,000 rows", loadCache().measure},
		{"watch: 10 clients follow 200 writes a second", watch{watchers: 10, clients: 10, prefixes: 1, perSecond: 200}.measure},
		{"watch: 100 clients follow 100 writes a second", watch{watchers: 100, clients: 100, prefixes: 1, perSecond: 100}.measure},
		{"watch: 1,000 clients follow 2 writes a second", watch{watchers: 1000, clients: 1000, prefixes: 1, perSecond: 2}.measure},
		{"watch: 1,000 clients follow 10 writes a second", watch{watchers: 1000, clients: 1000, prefixes: 1, perSecond: 10}.measure},
		{"watch: 1,000 prefixes in 10 clients, 1,000 writes a second", watch{watchers: 1000, clients: 10, prefixes: 1000, perSecond: 1000}.measure},
		{"watch: 20 clients follow 3,000 writes a second", watch{watchers: 20, clients: 20, prefixes: 1, perSecond: 3000}.measure},
		{"watch: 1 client follows 20 writes a second, beside 64 writers", watch{watchers: 1, clients: 1, prefixes: 1, perSecond: 20, writers: 64}.measure},
		{"watch: 100 clients follow 20 writes a second, beside 64 writers", watch{watchers: 100, clients: 100, prefixes: 1, perSecond: 20, writers: 64}.measure},
	}
}
