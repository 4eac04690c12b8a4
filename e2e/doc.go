// Package e2e tests a cluster of three nodes with the Redis clients that users have: go-redis, rueidis,
// redis-cli and redis-benchmark, each with its default options and on every node.
//
// It is a module of its own, so that users of Quorate do not depend on these libraries. It knows only
// the binary, which it builds from the parent directory, and the Go client. The expected replies are those of Redis 7.0:
// the tests run against redis-server first. Tests of a program that is not installed are skipped.
// The programs of docs/reference/redis-locks.md and docs/reference/redis.md need redis-py (python3-redis on Debian) and `npm ci` in the folder node.
// The tests of the dashboard need that too, and chromium. Those of docs/build/languages.md run with `.ci/run languages jedis`.
//
//	cd e2e && go test ./...                    a few minutes
//	cd e2e && go test -tags=long,soak ./...    longer: more kills, and redis-benchmark with its own numbers
package e2e
